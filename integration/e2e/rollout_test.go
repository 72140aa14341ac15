package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/integration/browser"
	"github.com/periplus-mesh/periplus/internal/cli"
)

// rollOut begins a rollout by the command. Its latency is not judged, because the machine has other work.
func rollOut(t *testing.T, documents, waves string) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"policy.yaml": documents, "waves.yaml": "limits: {latency: 10000}\n" + waves} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Cleanup(func() {
		running.client.Rollouts.AbortRollout(context.Background(), connect.NewRequest(new(pb.AbortRolloutRequest)))
	})
	within(t, 10*time.Second, "the rollout begins", func() error { // a controller that has just started has no reports
		if _, stderr, code := run(t, "policy", "apply", "-f", dir+"/policy.yaml", "--rollout", "--waves", dir+"/waves.yaml", "--wait=false"); code != 0 {
			return errors.New(stderr)
		}
		return nil
	})
}

// until follows the newest rollout, and has a look at each state of it.
func until(t *testing.T, reached func(*pb.Rollout) bool) (r *pb.Rollout) {
	t.Helper()
	within(t, time.Minute, "the rollout goes on", func() error {
		response, err := running.client.Rollouts.GetRollout(t.Context(), connect.NewRequest(new(pb.GetRolloutRequest)))
		if err != nil {
			return err
		}
		if r = response.Msg; !reached(r) && r.GetState() == "running" {
			time.Sleep(200 * time.Millisecond)
			return fmt.Errorf("%v", r)
		}
		return nil
	})
	return r
}

func TestABadPolicyNeverReachesTheSecondWave(t *testing.T) {
	for _, c := range []struct {
		waves string
		want  *regexp.Regexp
	}{
		{"waves: [{percent: 10}, {percent: 50}]", regexp.MustCompile(`^\[catalog-\S+]$`)},
		{"waves: [{regions: [us-east]}]", regexp.MustCompile(`^\[catalog-us-east-a catalog-us-east-b]$`)},
	} {
		rollOut(t, document("AuthorizationPolicy", "callers", typo), c.waves)
		var had []string
		r := until(t, func(*pb.Rollout) bool {
			had = append(had, running.having(t, "storfront")...)
			return false
		})
		slices.Sort(had)
		if had = slices.Compact(had); r.GetState() != "halted" || r.GetWave() != 0 || !c.want.MatchString(fmt.Sprint(had)) {
			t.Errorf("%s: %v had the policy: %v", c.waves, had, r)
		}
		if out, _, code := run(t, "policy", "rollout", "status"); code != cli.ExitTrouble || !regexp.MustCompile(`\d+ of \d+ requests to catalog.shop were refused`).MatchString(out) {
			t.Errorf("exit code %d: %s", code, out)
		}
		within(t, 5*time.Second, "it is taken back", func() error {
			if left := running.having(t, "storfront"); len(left) > 0 {
				return fmt.Errorf("%v have it", left)
			}
			return nil
		})
	}
	t.Run("page", func(t *testing.T) {
		p := browser.Start(t).Page(t)
		p.Open(running.plan.DashboardURL(1) + "#/policies")
		p.Says("Taken back in wave 1", "were refused", "never had it", "storfront")
		p.Legible("rollout")
	})
}

// The first wave sends to a new subset behind the gateways of a region that is not in it.
func TestARolloutOutlivesItsLeader(t *testing.T) {
	visitors := startLoadAt(t, running.outbound("visitor-eu-west-a"), "inventory.shop", 20)
	rollOut(t, document("DestinationRule", "waves", inventorySubsets)+"---\n"+
		document("VirtualService", "waves", "  {hosts: [inventory], http: [{match: [{port: 80}], route: [{destination: {host: inventory, subset: far}}]}]}"),
		"watch: 6s\nwaves: [{regions: [eu-west]}, {clusters: [ap-south]}]")
	second := until(t, func(r *pb.Rollout) bool { return r.GetWave() == 1 && r.GetWaves()[1].GetWatchedMs() > 1000 })
	if got := running.having(t, "|far|"); len(got) != 16 || strings.Contains(fmt.Sprint(got), "us-east") {
		t.Errorf("in the second wave %v have it: %v", got, second)
	}
	leader, err := running.leader(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	running.act(t, "kill", leader)
	r := until(t, func(*pb.Rollout) bool { return false })
	if r.GetState() != "done" || r.GetWaves()[1].GetBeganMs() != second.GetWaves()[1].GetBeganMs() {
		t.Fatalf("%v", r)
	}
	for i, end := range []int64{r.GetWaves()[1].GetBeganMs(), r.GetWaves()[2].GetBeganMs(), r.GetEndedMs()} {
		if w := r.GetWaves()[i]; end-w.GetBeganMs() < 6000 || w.GetRequests() == 0 {
			t.Errorf("wave %d was not watched: %v", i+1, r)
		}
	}
	results := visitors.stop()
	noneFailed(t, results)
	near(t, last(results, time.Second), zone, map[string]float64{"us-east-a": 1})
	for _, revision := range []uint64{r.GetRevision() + 3, r.GetRevision() + 2} {
		if out, stderr, _ := run(t, "policy", "revert", fmt.Sprint(revision)); !strings.Contains(out, "shop/waves deleted") {
			t.Error(out, stderr)
		}
	}
}

func TestDiffAndRevert(t *testing.T) {
	const rule = "  host: inventory\n  trafficPolicy: {loadBalancer: {simple: %s}}"
	var revisions []string
	for _, balancer := range []string{"RANDOM", "ROUND_ROBIN"} {
		running.withPolicy(t, "DestinationRule", "undone", fmt.Sprintf(rule, balancer))
		name, _, _ := run(t, "policy", "history", "--limit", "1", "-o", "name")
		revisions = append(revisions, strings.TrimSpace(name))
	}
	for _, step := range []struct {
		command, says string
		code          int
	}{
		{"diff " + revisions[1], "\n-  trafficPolicy: {loadBalancer: {simple: RANDOM}}\n+  trafficPolicy", 0},
		{"revert " + revisions[0], "changed the policy afterwards", cli.ExitData},
		{"revert " + revisions[1], "configured", 0},
		{"get dr undone -o yaml", "RANDOM", 0},
		{"revert --force " + revisions[0], "deleted", 0},
		{"revert 999999", "no revision 999999", cli.ExitData},
		{"rollout abort", "no rollout runs", cli.ExitData},
	} {
		if out, stderr, code := run(t, strings.Fields("policy "+step.command)...); code != step.code || !strings.Contains(out+stderr, step.says) {
			t.Errorf("%s: exit code %d: %s%s", step.command, code, out, stderr)
		}
	}
}
