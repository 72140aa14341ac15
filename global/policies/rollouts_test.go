package policies

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/rollout"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// rolling has begun to roll a rule out over three clusters.
func rolling(t *testing.T) (*Service, func() *mesh.Snapshot) {
	s, state := newService()
	reports := rollout.Reports{}
	for _, id := range []mesh.ClusterID{"a", "b", "c"} {
		state.Update(mesh.Delta{Upserts: []mesh.Object{&mesh.Cluster{ID: id, Region: string(id)}}})
		reports[id] = []*pb.LoadReport{{Proxies: []*pb.ProxyState{{Id: "p"}}}}
	}
	s.c.Reports = func() rollout.Reports { return reports }
	if err := start(t, s, "catalog"); err != nil {
		t.Fatal(err)
	}
	return s, func() *mesh.Snapshot { snapshot, _ := state.Latest(); return snapshot }
}

func start(t *testing.T, s *Service, name string) error {
	_, err := s.StartRollout(t.Context(), connect.NewRequest(&pb.StartRolloutRequest{Apply: &pb.ApplyPolicyRequest{Documents: fmt.Appendf(nil, rule, name, "RANDOM")}}))
	return err
}

// A replica that led once proposes what it decided from a state that has passed.
func TestEachStepOfARolloutHappensOnce(t *testing.T) {
	s, latest := rolling(t)
	var passed []*mesh.Snapshot
	for wave := range 3 {
		if got := latest().Stage().Clusters; len(got) != wave+1 || latest().PolicyNamed(mesh.KindDestinationRule, "shop", "catalog", "") != nil {
			t.Fatalf("wave %d has %v, or the rule is in force", wave, got)
		}
		passed = append(passed, latest())
		for _, from := range slices.Backward(passed) {
			s.move(t.Context(), from, s.running(from), rollout.Pass)
		}
	}
	s.move(t.Context(), passed[2], s.running(passed[2]), rollout.Halt)
	if last := head(latest()); last.Revision != 2 || last.Operation != apply || latest().Stage() != nil || Verify(latest()) != nil {
		t.Errorf("%+v", last)
	}
}

func TestWhatIsRolledOutIsNotChangedMeanwhile(t *testing.T) {
	s, latest := rolling(t)
	_, applied := apply1(t, s, fmt.Sprintf(rule, "catalog", "ROUND_ROBIN"))
	_, deleted := s.DeletePolicy(t.Context(), connect.NewRequest(&pb.DeletePolicyRequest{Kind: "dr", Namespace: "shop", Name: "catalog"}))
	for _, err := range []error{applied, deleted, start(t, s, "other")} {
		if connect.CodeOf(err) != connect.CodeFailedPrecondition {
			t.Error(err)
		}
	}
	if _, err := apply1(t, s, fmt.Sprintf(rule, "other", "RANDOM")); err != nil {
		t.Error(err)
	}
	if _, err := s.AbortRollout(t.Context(), nil); err != nil || latest().SeenBy("a", "p").PolicyNamed(mesh.KindDestinationRule, "shop", "catalog", "") != nil {
		t.Errorf("not taken back: %v", err)
	}
	for revision, found := range []bool{true, true, false, true, false} {
		if r, err := s.GetRollout(t.Context(), connect.NewRequest(&pb.GetRolloutRequest{Revision: uint64(revision)})); found != (err == nil && r.Msg.State == rollout.Aborted) {
			t.Errorf("revision %d: %v", revision, err)
		}
	}
	s.c.Lacking = func(kind string) []string { return map[string][]string{Rollouts: {"old"}}[kind] }
	if err := start(t, s, "catalog"); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("beside an older controller: %v", err)
	}
}
