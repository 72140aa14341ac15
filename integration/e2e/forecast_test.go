package e2e

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/periplus/uptest"
)

// What simulate says of a loss is, within 2 points, what the proxies do when the loss comes.
func TestSimulateForetellsALoss(t *testing.T) {
	lost := []string{"storefront-eu-west-a", "storefront-eu-west-b", "storefront-ap-south-a", "gateway-ap-south-b"}
	want := map[string]float64{}
	within(t, 15*time.Second, "the visitors' requests are reported", func() error {
		response, err := running.client.Forecast.Simulate(t.Context(), connect.NewRequest(&pb.SimulateRequest{
			Service: "storefront.shop", Without: []string{"service=storefront.shop@eu-west", "endpoint=" + lost[2], "gateway=" + lost[3]},
		}))
		if err != nil || len(response.Msg.GetServices()) == 0 {
			return fmt.Errorf("%v, %v", response, err)
		}
		flows, sum := response.Msg.GetServices()[0].GetFlows(), 0.0
		flows = slices.DeleteFunc(flows, func(f *pb.SimulatedFlow) bool { return f.GetFrom() != "eu-west" || f.GetAfter() == 0 })
		for _, f := range flows {
			sum += f.GetAfter()
		}
		for _, f := range flows {
			want[f.GetTo()] = f.GetAfter() / sum
		}
		if len(want) != 2 {
			return fmt.Errorf("%v", flows)
		}
		return nil
	})
	running.act(t, "kill", lost...)
	running.settle()
	client := uptest.NewClient(running.outbound("visitor-eu-west-a"))
	defer client.CloseIdleConnections()
	results := make([]result, 10_000) // 2 points are four standard deviations of so many
	var workers sync.WaitGroup
	for part := range slices.Chunk(results, len(results)/8) {
		workers.Go(func() {
			for i := range part {
				part[i].hop, part[i].err = uptest.Ask(t.Context(), client, "storefront.shop", "/")
			}
		})
	}
	workers.Wait()
	t.Logf("foretold: %v", want)
	noneFailed(t, results)
	near(t, results, region, want)
}

// A dry run names exactly the sidecars that are sent something when the policy is applied, and who is cut off.
func TestDryRunNamesTheProxiesThatChange(t *testing.T) {
	var impact *pb.Impact
	within(t, 20*time.Second, "all proxies and their requests are reported", func() error {
		response, err := running.client.Policies.ApplyPolicy(t.Context(), connect.NewRequest(&pb.ApplyPolicyRequest{DryRun: true, Documents: []byte(document("AuthorizationPolicy", "callers", typo))}))
		if err != nil {
			return err
		}
		impact = response.Msg.GetImpact()
		if impact.GetChanged() != 6 || !slices.ContainsFunc(impact.GetUnreachable(), func(u *pb.Unreachable) bool { return u.GetCaller() == "storefront.shop" && u.GetStatus() == 403 }) {
			return fmt.Errorf("%v", impact)
		}
		return nil
	})
	running.withPolicy(t, "AuthorizationPolicy", "callers", typo)
	var said []string
	for _, id := range impact.GetGroups()[0].GetIds() {
		said = append(said, id[strings.LastIndexByte(id, '~')+1:])
	}
	within(t, 5*time.Second, fmt.Sprint(said, " have the policy"), func() error {
		if got := running.having(t, "storfront"); !slices.Equal(got, said) {
			return fmt.Errorf("%v have", got)
		}
		return nil
	})
}

// having are the sidecars whose configuration has a text in it, sorted.
func (m *mesh) having(t *testing.T, text string) (names []string) {
	for _, p := range m.plan.Processes {
		if len(p.Args) > 0 && p.Args[0] == "proxy" && strings.Contains(read(t, m.admin(p.Name)+"/config_dump"), text) {
			names = append(names, p.Name)
		}
	}
	slices.Sort(names)
	return names
}
