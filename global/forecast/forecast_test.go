package forecast

import (
	"fmt"
	"math"
	"strings"
	"testing"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/policy"
	"github.com/periplus-mesh/periplus/internal/translate/translatetest"
)

// present has two regions. In each, visitors ask web 10 times a second, and web asks db twice for each request.
func present(t testing.TB) *Present {
	var script translatetest.Script
	reports := map[mesh.ClusterID][]*pb.LoadReport{}
	for i, region := range []string{"eu", "us"} {
		err := script.Run(strings.NewReplacer("R", region, "N", fmt.Sprint(i)).Replace(`cluster R R
			service web.shop R http:80:http exported
			service db.shop R http:80:http exported
			endpoint web.shop R web-R 10.N.0.1:15006 R R/1 sa=web app=web
			endpoint db.shop R db-R 10.N.0.2:15006 R R/1 sa=db app=db periplus.io/capacity=50
			gateway R gate-R R 10.N.0.9:15443 R/1`))
		if err != nil {
			t.Fatal(err)
		}
		reports[mesh.ClusterID(region)] = []*pb.LoadReport{{WindowMs: 2000, Rows: []*pb.LoadRow{
			{Caller: "visitor.shop", SourceZone: "1", Service: &pb.ServiceName{Namespace: "shop", Name: "web"}, Requests: 20},
			{Caller: "web.shop", SourceZone: "1", Service: &pb.ServiceName{Namespace: "shop", Name: "db"}, Port: 80, Requests: 40},
		}}}
	}
	for _, object := range script.Objects() {
		if c, ok := object.(*mesh.Cluster); ok {
			c.Region = string(c.ID)
		}
	}
	return Observe(mesh.Empty.With(mesh.Delta{Upserts: script.Objects()}), reports)
}

func TestSimulate(t *testing.T) {
	for _, c := range []struct {
		without string
		load    float64
		want    string
	}{
		{"", 0, "unchanged eu>eu 20 us>us 20 moved 0 full 0.4 []"},
		{"region=eu", 1, "holds eu>eu 0 us>us 40 moved 20 full 0.8 []"},
		{"endpoint=web-eu", 1.2, "tight eu>eu 0 us>us 48 moved 24 full 0.96 []"},
		{"service=db.shop@eu", 1.5, "overloaded eu>eu 0 eu>us 30 us>us 30 moved 30 full 1.2 []"},
		{"service=db.shop@eu gateway=gate-us", 1, "fails eu> 20 eu>eu 0 us>us 20 moved 0 full 0.4 [web.shop in eu]"},
		{"region=eu-wset", 1, "no endpoint or gateway has that region"},
		{"eu", 1, "want KIND=NAME"},
		{"", math.NaN(), "want a factor"},
	} {
		out, err := Simulate(present(t), &pb.SimulateRequest{Without: strings.Fields(c.without), Load: c.load, Service: "db.shop"})
		got := fmt.Sprint(err)
		for _, s := range out.GetServices() {
			got = s.State
			for _, f := range s.Flows {
				got += fmt.Sprintf(" %s>%s %.3g", f.From, f.To, f.After)
			}
			got += fmt.Sprintf(" moved %.3g full %.3g %v", s.Moved, fullest(s).Used, s.Hurt)
		}
		if !strings.Contains(got, c.want) {
			t.Errorf("without %q: %s, want %s", c.without, got, c.want)
		}
	}
}

func TestImpact(t *testing.T) {
	for _, c := range []struct {
		kind       mesh.PolicyKind
		spec, want string
	}{
		{mesh.KindDestinationRule, "{host: db, trafficPolicy: {loadBalancer: {simple: RANDOM}}}", ""},
		{mesh.KindDestinationRule, "{host: db, trafficPolicy: {loadBalancer: {localityLbSetting: {distribute: [{from: 'eu/*', to: {'eu/*': 60, 'us/*': 40}}]}}}}", "db.shop moves 0.2, 0.2 across"},
		{mesh.KindVirtualService, "{hosts: [db], http: [{route: [{destination: {host: db, subset: v9}}]}]}", "web.shop to db.shop [eu us] 40/s 503 false"},
		{mesh.KindAuthorizationPolicy, "{rules: [{from: [{source: {principals: ['*/sa/web']}}]}]}", "visitor.shop to web.shop [eu us] 20/s 403 false"},
		{mesh.KindAuthorizationPolicy, "{selector: {matchLabels: {app: db}}, rules: [{to: [{operation: {paths: [/q]}}]}]}", "web.shop to db.shop [eu us] 40/s 403 true"},
	} {
		all, _, err := policy.Read(policy.Input{File: "p", Namespace: "shop", Data: fmt.Appendf(nil, "{apiVersion: %s/v1, kind: %s, metadata: {name: p}, spec: %s}", mesh.TypeOfPolicy(c.kind).Group, c.kind, c.spec)})
		if err != nil {
			t.Fatal(err)
		}
		p, got := present(t), ""
		impact := Impact(p, p.Snapshot.With(mesh.Delta{Upserts: []mesh.Object{&mesh.Policy{Kind: c.kind, Namespace: "shop", Name: "p", Spec: all[0].Spec}}}))
		for _, m := range impact.Moves {
			got += fmt.Sprintf("%s moves %.3g, %.3g across", m.Service, m.Share, m.AcrossRegions)
		}
		for _, u := range impact.Unreachable {
			got += fmt.Sprintf("%s to %s %v %.3g/s %d %v", u.Caller, u.Service, u.Clusters, u.RequestsPerSecond, u.Status, u.DependsOnRequest)
		}
		if got != c.want {
			t.Errorf("%s: %q, want %q", c.spec, got, c.want)
		}
	}
}
