package e2e

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/cmd/periplus/uptest"
)

// dice draws policies and requests from few words, so that they meet often.
type dice struct{ *rand.Rand }

func (d dice) of(all ...string) string { return all[d.IntN(len(all))] }

func (d dice) route() string {
	match := d.of("uri: {prefix: /a}", "uri: {exact: /b}", "uri: {regex: '/[ab]/c'}", "uri: {prefix: /A}, ignoreUriCase: true", "method: {exact: POST}",
		"headers: {x-team: {exact: red}}", "withoutHeaders: {x-team: {prefix: r}}", "queryParams: {q: {exact: '1'}}", "sourceLabels: {app: visitor}", "port: 80")
	to := func(destination string) string { return "route: [{destination: {" + destination + "}}]" }
	return fmt.Sprintf("{match: [{%s}], %s}", match, d.of(
		to("host: inventory, port: {number: 80}"), to("host: inventory, subset: v1"), to("host: inventory, subset: v2"), to("host: inventory, subset: far"),
		to("host: inventory, subset: far")+", rewrite: {uri: /b}", to("host: inventory")+", rewrite: {authority: other}",
		to("host: inventory")+", corsPolicy: {allowOrigins: [{exact: 'https://shop'}]}",
		d.of(to("host: inventory, subset: empty"), to("host: inventory, subset: none"), to("host: nobody")),
		d.of("redirect: {uri: /new}", "directResponse: {status: 418}", to("host: inventory")+", fault: {abort: {httpStatus: 429, percentage: {value: 100}}}"),
	))
}

func (d dice) rule() string {
	return d.of("{from: [{source: {principals: ['*/ns/shop/sa/visitor']}}]}", "{from: [{source: {principals: [cluster.local/ns/shop/sa/catalog]}}]}",
		"{to: [{operation: {methods: [GET]}}]}", "{to: [{operation: {paths: ['/a*']}}]}", "{to: [{operation: {notPaths: [/b], methods: [POST]}}]}",
		"{to: [{operation: {hosts: [other]}}]}", "{to: [{operation: {ports: ['80'], paths: [/b]}}]}")
}

const inventorySubsets = `  host: inventory
  subsets:
  - {name: v1, labels: {version: v1}}
  - {name: v2, labels: {version: v2}}
  - {name: empty, labels: {version: v3}}
  - {name: far, labels: {version: v1}, trafficPolicy: {loadBalancer: {localityLbSetting: {distribute: [{from: "eu-west/*", to: {"us-east/*": 100}}]}}}}`

// For generated policies and requests, explain says what the real sidecars and gateways do: the status, and the zone that answers.
func TestExplainSaysWhatSidecarsDo(t *testing.T) {
	running.withPolicy(t, "DestinationRule", "generated", inventorySubsets)
	seen := map[string]int{}
	for seed := range uint64(50) {
		d := dice{rand.New(rand.NewPCG(seed, 1))}
		running.withPolicy(t, "VirtualService", "generated", fmt.Sprintf("  {hosts: [inventory], http: [%s, %s, %s, %s]}", d.route(), d.route(), d.route(), d.route()))
		running.withPolicy(t, "AuthorizationPolicy", "generated", fmt.Sprintf("  {selector: {matchLabels: {app: inventory%s}}, action: %s, rules: [%s, %s]}",
			d.of("", ", version: v1"), d.of("ALLOW", "DENY"), d.rule(), d.rule()))
		var requests []*pb.ExplainRequest
		for range 20 {
			requests = append(requests, &pb.ExplainRequest{
				FromCluster: "eu-west", Caller: d.of("visitor-eu-west-a", "catalog-eu-west-b"), Service: "inventory.shop", Port: 80,
				Method: d.of("GET", "POST", "OPTIONS"), Path: d.of("/", "/a", "/a/c", "/b", "/b?q=1", "/x/../a", "/a%2Fc"),
				Headers: []string{d.of("x-team: red", "X-Team: blue", "origin: https://shop"), "access-control-request-method: PUT"},
			})
		}
		within(t, 10*time.Second, fmt.Sprint("seed ", seed), func() error { // the policies are on their way
			for _, r := range requests {
				said, got := explained(t, r), happened(t, r)
				if said != got {
					return fmt.Errorf("%v: explain says %q, and it gets %q", r, said, got)
				}
				seen[got]++
			}
			return nil
		})
	}
	for _, want := range []string{"eu-west-a", "eu-west-b", "us-east-a", "200", "301", "400", "403", "404", "418", "429", "503"} {
		if seen[want] == 0 {
			t.Errorf("no request got %s: %v", want, seen)
		}
	}
}

// explained is the status that a proxy answers, or else the zone whose application does.
func explained(t *testing.T, r *pb.ExplainRequest) string {
	response, err := running.client.Mesh.Explain(t.Context(), connect.NewRequest(r))
	if err != nil {
		return err.Error()
	}
	j := response.Msg.GetJourney()
	switch {
	case len(j.GetOutcomes()) != 1:
		return j.GetVerdict()
	case j.GetOutcomes()[0].GetKind() != "delivered":
		return fmt.Sprint(j.GetOutcomes()[0].GetStatus())
	}
	return j.GetLegs()[0].GetLevels()[0].GetEndpoints()[0].GetLocality().GetZone() // of gateways the first, which is in the zone of v1
}

func happened(t *testing.T, r *pb.ExplainRequest) string {
	request, err := http.NewRequestWithContext(t.Context(), r.GetMethod(), "http://"+running.outbound(r.GetCaller())+r.GetPath(), nil)
	if err != nil {
		t.Fatal(err)
	}
	request.Host, request.Close = r.GetService(), true
	for _, line := range r.GetHeaders() {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Add(name, value)
	}
	response, err := new(http.Transport).RoundTrip(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	var hop uptest.Hop
	if json.NewDecoder(response.Body).Decode(&hop) == nil {
		return hop.Zone
	}
	return fmt.Sprint(response.StatusCode)
}

func TestExplainCallsNothingHealthyThatRefuses(t *testing.T) {
	running.withPolicy(t, "AuthorizationPolicy", "callers", typo)
	out, _, _ := run(t, "explain", "--from", "eu-west/eu-west-a", "--as", "storefront.shop", "http://catalog.shop:80/items?a")
	if regexp.MustCompile(` healthy( of|  )`).MatchString(out) || !strings.Contains(out, "GET catalog.shop/items?a") ||
		!strings.Contains(out, "100.0%  denied, 403: no rule of AuthorizationPolicy shop/callers allows it") {
		t.Error(out)
	}
	if out, _, _ = run(t, "explain", "--from", "eu-west", "--as", "ingress.shop", "shop.example.com"); !strings.Contains(out, "100.0% go to storefront.shop") {
		t.Error(out)
	}
}
