package journey

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/policy"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/translatetest"
)

const shop = `cluster a na
cluster b nb
service catalog.shop a http:80:http exported
service catalog.shop b http:80:http exported
service db.shop a db:5432:tcp
endpoint db.shop a d1 10.0.0.9:15007 na eu/1 sa=db
endpoint catalog.shop a a1 10.0.0.1:15006 na eu/1 sa=catalog version=v1
endpoint catalog.shop b b2 10.1.0.2:15006 nb us/1 sa=catalog version=v2
endpoint catalog.shop b b3 10.1.0.3:15006 nb us/1 sa=catalog version=v3
gateway b gb nb 10.1.0.100:15443 us/1
`

var catalogPort = translate.Request{Service: mesh.ServiceName{Namespace: "shop", Name: "catalog"}, Port: 80}

func parsed(t *testing.T, kind mesh.PolicyKind, spec string) *mesh.Policy {
	all, _, err := policy.Read(policy.Input{File: "p", Namespace: "shop", Data: fmt.Appendf(nil, "{apiVersion: %s/v1, kind: %s, metadata: {name: p}, spec: %s}", mesh.TypeOfPolicy(kind).Group, kind, spec)})
	if err != nil {
		t.Fatal(err)
	}
	return &mesh.Policy{Kind: kind, Namespace: "shop", Name: "p", Spec: all[0].Spec}
}

func follow(t *testing.T, r Request, objects ...mesh.Object) *Journey {
	var script translatetest.Script
	if err := script.Run(shop); err != nil {
		t.Fatal(err)
	}
	w := NewWorld(mesh.Empty.With(mesh.Delta{Upserts: append(script.Objects(), objects...)}), nil)
	return w.Follow(w.Callers(w.Snapshot.Cluster("a"), "1", "web.shop")[0], r)
}

func TestFollow(t *testing.T) {
	const to = "route: [{destination: {host: catalog}}]"
	db := translate.Request{Service: mesh.ServiceName{Namespace: "shop", Name: "db"}, Port: 5432}
	for _, c := range []struct {
		to   translate.Request
		kind mesh.PolicyKind
		spec string
		want []string
	}{
		{catalogPort, mesh.KindVirtualService, "{hosts: [catalog], http: [{name: testers, match: [{uri: {prefix: /a}, headers: {x: {exact: z}}}], " + to + "}, {" + to + "}]}",
			[]string{`skipped: route "testers" needs header x "z"` + "\nroute: a route takes every request\n", "reaches the application"}},
		{catalogPort, mesh.KindVirtualService, "{hosts: [catalog], http: [{fault: {abort: {httpStatus: 500, percentage: {value: 50}}}, route: [{weight: 80, destination: {host: catalog}}, {weight: 20, destination: {host: x}}]}]}",
			[]string{"50 % of such requests get 500", "10 % of such requests get 503, because the route leads to x.shop"}},
		{catalogPort, mesh.KindAuthorizationPolicy, "{selector: {matchLabels: {version: v2}}}", []string{"reaches the application", "a1: \ngb: 403 in part"}},
		{catalogPort, mesh.KindAuthorizationPolicy, "{rules: [{from: [{source: {principals: [cluster.local/ns/shop/sa/web]}}]}]}", []string{"a1: \ngb: 403\n"}},
		{db, mesh.KindAuthorizationPolicy, "{action: DENY, rules: [{to: [{operation: {paths: [/admin]}}]}]}", []string{"The connection is closed, because rules[0] of AuthorizationPolicy shop/p denies it."}},
		{db, mesh.KindDestinationRule, "{host: db}", []string{"reaches the application"}},
	} {
		j := follow(t, Request{To: c.to, Path: "/a"}, parsed(t, c.kind, c.spec)).Encode()
		got := j.Verdict + "\n"
		for _, s := range j.Steps {
			got += s.Kind + ": " + s.Text + "\n"
		}
		for _, level := range j.Legs[0].Levels {
			got += level.Endpoints[0].Name + ": " + level.Endpoints[0].Answer + "\n"
		}
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s:\n%swant %q", c.spec, got, want)
			}
		}
	}
}

// While a rollout changes what a subset means, each client gets what its own version says, also behind a gateway that has the other.
func TestSubsetsDuringARollout(t *testing.T) {
	rule := func(version string) *mesh.Policy {
		return parsed(t, mesh.KindDestinationRule, "{host: catalog, subsets: [{name: s, labels: {version: "+version+"}}]}")
	}
	to := catalogPort
	to.Subset = "s"
	for reached, want := range map[mesh.ClusterID]string{"a": "b3", "b": "b2"} {
		j := follow(t, Request{To: to}, rule("v2"), &mesh.Stage{Policies: []*mesh.Policy{rule("v3")}, Replaced: []*mesh.Policy{rule("v2")}, Clusters: []mesh.ClusterID{reached}})
		if got := j.Parts[0].Arrivals; len(got) != 1 || got[0].Endpoint.Name != want {
			t.Errorf("the wave is %s: want %s: %v", reached, want, j.Encode())
		}
	}
}

// In any mesh every request ends somehow, and once.
func TestSharesSumToOne(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := mesh.Empty.With(translatetest.Start(t)).With(translatetest.Delta(t))
		view := translatetest.View(t, translatetest.AnyCluster(t))
		if view.Role == translate.Gateway {
			view.Role = translate.Sidecar
		}
		w, from := NewWorld(s, nil), &Proxy{Identity: "spiffe://a.mesh/ns/shop/sa/web", Address: anywhere, View: view}
		for host := range translate.Hosts(s) {
			for to := range view.Requests(s, host) {
				j, sum := w.Follow(from, Request{To: to}).Encode(), 0.0
				for _, o := range j.Outcomes {
					sum += o.Share
				}
				if !(math.Abs(sum-1) < 1e-6) {
					t.Fatalf("%v", j)
				}
			}
		}
	})
}
