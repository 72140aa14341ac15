package e2e

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/integration/browser"
	"github.com/periplus-mesh/periplus/internal/cli"
)

// sentence is how soon the status must say what is wrong.
const sentence = 5 * time.Second

// troubles are what the status says, a sentence each, by what stays the same of each. What is as planned is left out.
func (m *mesh) troubles(t *testing.T) map[string]string {
	t.Helper()
	response, err := m.client.Status.GetStatus(t.Context(), connect.NewRequest(new(pb.GetStatusRequest)))
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]string{}
	for _, trouble := range response.Msg.GetTroubles() {
		if trouble.GetLevel() < 3 {
			out[trouble.GetId()] = trouble.GetWhat() + ". " + trouble.GetHurts()
		}
	}
	return out
}

// says waits until the status has a sentence, and until it says nothing if that is "". What was wrong before does not count.
func (m *mesh) says(t *testing.T, limit time.Duration, want string, before map[string]string) {
	t.Helper()
	took := within(t, limit, fmt.Sprintf("the status says %q", want), func() error {
		got := m.troubles(t)
		maps.DeleteFunc(got, func(id, _ string) bool { return before[id] != "" })
		for _, sentence := range got {
			if want != "" && strings.Contains(sentence, want) {
				return nil
			}
		}
		if want == "" && len(got) == 0 {
			return nil
		}
		return fmt.Errorf("the status is %q", got)
	})
	t.Logf("%q after %v", want, took.Round(100*time.Millisecond))
}

func killed(names ...string) func(*testing.T) {
	return func(t *testing.T) { running.act(t, "kill", names...) }
}

func frozen(name string) func(*testing.T) {
	return func(t *testing.T) {
		running.act(t, "pause", name)
		t.Cleanup(func() { running.control.Act(context.Background(), "resume", name) })
	}
}

func applied(kind, spec string) func(*testing.T) {
	return func(t *testing.T) { running.withPolicy(t, kind, "slip", spec) }
}

// region are the sidecars and gateways of a region, but for those of its visitors.
func (m *mesh) region(name string) (out []string) {
	for _, kind := range []string{"storefront", "catalog", "inventory", "gateway"} {
		out = append(out, kind+"-"+name+"-a", kind+"-"+name+"-b")
	}
	return out
}

// typo lets in an account that nobody has.
const typo = `  {selector: {matchLabels: {app: catalog}}, rules: [{from: [{source: {principals: ["*/ns/shop/sa/storfront"]}}]}]}`

// faults are mended at the end of their test. The first controller lives through all of them, because it is the one that is asked.
var faults = []struct {
	name, what, hurts string
	broken            func(*testing.T)
}{
	{"endpoint", "Only 1 of 2 endpoints of inventory.shop in us-east works", "", killed("inventory-us-east-a")},
	{"frozen endpoint", "Only 1 of 2 endpoints of inventory.shop in us-east works", "", frozen("inventory-us-east-a")},
	{"service", "catalog.shop is down in eu-west", ". Its callers there are", killed("catalog-eu-west-a", "catalog-eu-west-b")},
	{"gateway", "Only 1 of 2 gateways of us-east works", "", killed("gateway-us-east-a")},
	{"gateways", "eu-west is cut off from the other clusters", ". None of its 2 gateways works", killed("gateway-eu-west-a", "gateway-eu-west-b")},
	{"region", "All 3 services of ap-south are down", "", func(t *testing.T) { running.act(t, "kill", running.region("ap-south")...) }},
	{"typo", "catalog.shop refuses ", "", applied("AuthorizationPolicy", typo)},
	{"no route", "catalog.shop has no route for ", "", applied("VirtualService", "  {hosts: [catalog], http: [{match: [{uri: {exact: /x}}], route: [{destination: {host: catalog}}]}]}")},
	{"misspelt destination", "to catalogue.shop fails", "", applied("VirtualService", "  {hosts: [catalog], http: [{route: [{destination: {host: catalogue}}]}]}")},
	{"agent", "Nothing is heard from us-east", "", killed("agent-us-east")},
	{"frozen agent", "Nothing is heard from ap-south", "", frozen("agent-ap-south")},
	{"controller", "Controller controller-us-east is not heard", ". 2 of 3 are left", killed("controller-us-east")},
	{"all controllers but one", "No controller leads", "", killed("controller-us-east", "controller-ap-south")},
}

// What breaks is said in a sentence within seconds, and no more once it is mended: by the API, by 'check', and on a page that stays open.
func TestStatusSaysWhatIsWrong(t *testing.T) {
	before := running.troubles(t) // endpoints that other tests started and killed are missed for a while
	var page *browser.Page
	if browser.Installed() {
		page = browser.Start(t).Page(t)
		page.Open(running.plan.DashboardURL(0))
		page.Says("What changed")
		defer page.Quiet()
	}
	for _, f := range faults {
		t.Run(f.name, func(t *testing.T) {
			f.broken(t)
			running.says(t, sentence, f.what+f.hurts, before)
			if out, _, code := run(t, "check"); code != cli.ExitTrouble || !strings.Contains(out, f.what) {
				t.Errorf("check exits with %d:\n%s", code, out)
			}
			if page != nil {
				if page.In(t).Says(f.what); f.name == "service" || f.name == "agent" {
					page.In(t).Legible("now-lost-" + f.name)
				}
			}
		})
		running.says(t, 4*sentence, "", before) // what was refused stands in the reports of the last seconds
	}
}
