package policies

import (
	"context"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/rollout"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
)

const (
	lookEvery  = 500 * time.Millisecond
	proposeFor = 5 * time.Second
)

// Run watches rollouts until ctx is done, and moves them on while this replica leads.
func (s *Service) Run(ctx context.Context) error {
	ticker := time.NewTicker(lookEvery)
	defer ticker.Stop()
	var staged *mesh.Stage
	var watch *rollout.Watch
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		snapshot, _ := s.c.State.Latest()
		reports, now := s.c.Reports(), time.Now()
		if snapshot.Stage() != staged {
			if staged, watch = snapshot.Stage(), nil; s.running(snapshot) != nil {
				watch = rollout.NewWatch(rollout.Unmarshal(staged.Rollout), reports, now)
			}
		}
		if watch == nil {
			continue
		}
		r, decision := watch.Look(snapshot, reports, now)
		if s.watched.Store(r); decision != rollout.Wait && s.c.Leads() {
			s.move(ctx, snapshot, proto.CloneOf(r), decision)
		}
	}
}

// move proposes a rollout's next step. Its guards let it happen once, whoever else believes to lead; a step that fails is decided
// again at the next look.
func (s *Service) move(ctx context.Context, snapshot *mesh.Snapshot, r *pb.Rollout, decision rollout.Decision) {
	var part *pb.CommandPart
	switch {
	case decision == rollout.Halt:
		part = ended(snapshot, r, rollout.Halted, r.Author)
	case int(r.Wave) == len(r.Waves)-1:
		part = ended(snapshot, r, rollout.Done, r.Author)
	default:
		c := newChange(snapshot, r.Author)
		c.guard(mesh.StageKey)
		r.Wave++
		part = c.part
		part.Upserts = append(part.Upserts, meshpb.Encode(rollout.Begin(snapshot, snapshot.Stage(), r, s.c.Reports(), c.at)))
	}
	ctx, cancel := context.WithTimeout(ctx, proposeFor)
	defer cancel()
	result, err := s.c.Proposer.Propose(ctx, &pb.Command{Parts: []*pb.CommandPart{part}})
	if err != nil {
		s.c.Log.Warn("rollout cannot move", "revision", r.Revision, "err", err)
	} else if slices.Contains(result.GetApplied(), true) {
		s.c.Log.Info("rollout moved", "audit", true, "revision", r.Revision, "state", r.State, "wave", r.Wave+1, "reason", r.Reason)
	}
}
