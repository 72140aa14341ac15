package policies

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/forecast"
	"github.com/periplus-mesh/periplus/global/rollout"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
)

// Rollouts is what a replica names among the kinds of policies that it knows, to say that it can keep a [mesh.Stage].
const Rollouts = "Rollout"

// StartRollout stages the documents that differ from what is in force, and begins the first wave.
func (s *Service) StartRollout(ctx context.Context, r *connect.Request[pb.StartRolloutRequest]) (*connect.Response[pb.StartRolloutResponse], error) {
	author, err := s.c.Author(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	if old := s.c.Lacking(Rollouts); len(old) > 0 {
		return nil, precondition("the controllers %s are not heard, or know no rollouts: upgrade them first", strings.Join(old, ", "))
	}
	given := r.Msg.GetApply()
	parsed, skipped, err := read(given.GetFile(), given.GetNamespace(), given.GetDocuments())
	if err != nil {
		return nil, err
	}
	var whole *change
	out := new(pb.StartRolloutResponse)
	err = s.commit(ctx, given.GetDryRun(), func(snapshot *mesh.Snapshot) (part *pb.CommandPart, err error) {
		if staged := snapshot.Stage(); staged != nil {
			return nil, errRunning(staged, "one runs at a time")
		}
		out.Rollout = nil
		if whole, err = s.applied(snapshot, author, parsed); err != nil || len(whole.delta.Upserts) == 0 {
			return whole.part, err
		}
		out.Rollout, part, err = s.staged(whole, r.Msg)
		return part, err
	})
	if err != nil {
		return nil, err
	}
	out.Applied = s.response(whole, parsed, skipped, given.GetDryRun())
	return connect.NewResponse(out), nil
}

// staged is the beginning of a rollout that ends in a change.
func (s *Service) staged(whole *change, request *pb.StartRolloutRequest) (*pb.Rollout, *pb.CommandPart, error) {
	c, first, after := newChange(whole.snapshot, whole.author), new(mesh.Stage), whole.after()
	var versions []*mesh.Policy
	var names []string
	for _, object := range whole.delta.Upserts {
		old, _ := c.snapshot.Get(object.Key())
		p := object.(*mesh.Policy).Replacing(old)
		c.revise(p, begin)
		first.Policies, versions, names = append(first.Policies, p), append(versions, p), append(names, called(p))
		if old, ok := old.(*mesh.Policy); ok {
			if versions = append(versions, old); old.Kind == mesh.KindDestinationRule {
				first.Replaced = append(first.Replaced, old)
			}
		}
	}
	order := rollout.Order{
		File: cmp.Or(request.GetWavesFile(), "waves"), Waves: request.GetWaves(), Watch: time.Duration(request.GetWatchMs()) * time.Millisecond,
		Services: forecast.Concerned(c.snapshot, after),
	}
	for cluster := range c.snapshot.Clusters() {
		if slices.ContainsFunc(versions, func(p *mesh.Policy) bool { return p.AppliesTo(cluster.ID) }) {
			order.Clusters = append(order.Clusters, cluster)
		}
	}
	reports := s.c.Reports()
	r, err := rollout.Plan(order, reports)
	if err != nil {
		return nil, nil, connect.NewError(connect.CodeInvalidArgument, err)
	}
	r.Revision, r.Author, r.Policies = c.revisions[0].Revision, c.author, names
	c.part.Upserts = append(c.part.Upserts, meshpb.Encode(rollout.Begin(c.snapshot, first, r, reports, c.at)))
	r.Baseline = nil
	return r, c.part, nil
}

// ended is the command that ends the rollout of a snapshot in a state. It has only what every release can apply, and is guarded as
// any change of policies is: by the number of the next revision.
func ended(snapshot *mesh.Snapshot, r *pb.Rollout, state, author string) *pb.CommandPart {
	c := newChange(snapshot, author)
	r.State, r.EndedMs, r.Baseline = state, c.at.UnixMilli(), nil
	staged := snapshot.Stage().Policies
	for i, p := range staged {
		if i == len(staged)-1 {
			c.rollout = rollout.Marshal(r)
		}
		next := *p
		if state == rollout.Done {
			c.apply(&next)
		} else {
			next.Source = nil // the revision that it began with has the document
			c.revise(&next, halt)
		}
	}
	c.part.Deletes = append(c.part.Deletes, string(mesh.StageKey))
	c.cut()
	return c.part
}

// AbortRollout takes the rollout that runs back from every wave.
func (s *Service) AbortRollout(ctx context.Context, _ *connect.Request[pb.AbortRolloutRequest]) (*connect.Response[pb.Rollout], error) {
	author, err := s.c.Author(ctx)
	if err != nil {
		return nil, connect.NewError(connect.CodePermissionDenied, err)
	}
	var r *pb.Rollout
	err = s.commit(ctx, false, func(snapshot *mesh.Snapshot) (*pb.CommandPart, error) {
		if r = s.running(snapshot); r == nil {
			return newChange(snapshot, author).part, nil
		}
		r.Reason = author + " aborted it"
		return ended(snapshot, r, rollout.Aborted, author), nil
	})
	if err == nil && r == nil {
		err = precondition("no rollout runs; 'periplus policy revert' takes back one that is done")
	}
	if err != nil {
		return nil, err
	}
	return connect.NewResponse(r), nil
}

// GetRollout tells of the rollout that runs, or of one in the history.
func (s *Service) GetRollout(_ context.Context, request *connect.Request[pb.GetRolloutRequest]) (*connect.Response[pb.Rollout], error) {
	snapshot, _ := s.c.State.Latest()
	want := request.Msg.GetRevision()
	among := func(r *pb.Rollout, first uint64) bool {
		return want == 0 || want >= first && want < first+uint64(len(r.Policies))
	}
	if r := s.running(snapshot); r != nil && among(r, r.Revision) {
		return connect.NewResponse(r), nil
	}
	for last := range newestFirst(snapshot, nil) {
		if r := rollout.Unmarshal(last.Rollout); r != nil && (among(r, r.Revision) || among(r, last.Revision+1-uint64(len(r.Policies)))) {
			return connect.NewResponse(r), nil
		}
	}
	return nil, connect.NewError(connect.CodeNotFound, errors.New("the history has no such rollout"))
}

// running is a copy of the rollout that runs, with what this replica has seen of its wave; nil: none runs.
func (s *Service) running(snapshot *mesh.Snapshot) *pb.Rollout {
	if snapshot.Stage() == nil {
		return nil
	}
	r := rollout.Unmarshal(snapshot.Stage().Rollout)
	if r == nil {
		return nil
	}
	if seen := s.watched.Load(); seen.GetRevision() == r.Revision && seen.GetWave() == r.Wave {
		r = proto.CloneOf(seen)
	}
	r.Baseline = nil
	return r
}

// unstaged refuses to change a policy that is being rolled out, because the end of the rollout would undo the change.
func unstaged(snapshot *mesh.Snapshot, key mesh.Key) error {
	if staged := snapshot.Stage(); staged != nil {
		if at := slices.IndexFunc(staged.Policies, func(p *mesh.Policy) bool { return p.Key() == key }); at >= 0 {
			return errRunning(staged, "it changes "+called(staged.Policies[at]))
		}
	}
	return nil
}

func errRunning(staged *mesh.Stage, why string) error {
	r := rollout.Unmarshal(staged.Rollout)
	return precondition("rollout %d of %s runs, and %s: wait for it with 'periplus policy rollout status', or end it with 'periplus policy rollout abort'",
		r.GetRevision(), r.GetAuthor(), why)
}

func precondition(format string, args ...any) error {
	return connect.NewError(connect.CodeFailedPrecondition, fmt.Errorf(format, args...))
}

func called(p *mesh.Policy) string { return fmt.Sprintf("%s %s/%s", p.Kind, p.Namespace, p.Name) }
