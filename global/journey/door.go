package journey

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/proxy/authz"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/config/downstream"
	"github.com/periplus-mesh/periplus/proxy/config/field"
	"github.com/periplus-mesh/periplus/proxy/filter/rbac"
	"github.com/periplus-mesh/periplus/proxy/http1/message"
	"github.com/periplus-mesh/periplus/proxy/route"
)

// door is what a proxy asks of who comes to one of its ports.
type door struct {
	s          *mesh.Snapshot
	rules      []*config.RBAC
	tcp        bool
	normalizes bool
	strict     bool // it takes the mesh's mutual TLS alone
}

type doorKey struct {
	endpoint *mesh.Endpoint
	port     uint16
}

func doorOf(s *mesh.Snapshot, c *config.FilterChain) *door {
	if c.HTTP == nil {
		return &door{s: s, rules: c.RBAC, tcp: true}
	}
	return &door{s: s, rules: rbac.Rules(c.HTTP), normalizes: c.HTTP.NormalizePath}
}

// door is that of an endpoint's sidecar. An endpoint without an identity has no sidecar, and lets everybody in.
func (w *World) door(service mesh.ServiceName, a *Arrival) *door {
	key := doorKey{a.Endpoint, a.Port}
	if a.Endpoint.Identity.IsZero() {
		return new(door)
	}
	if w.doors[key] == nil {
		server, in := w.server(service, a)
		s, v := w.seenBy(server), server.Whole()
		declared := v.Declared()
		l := downstream.Listener(field.New(), envoy.Inbound(s, v, declared, in))
		w.doors[key] = doorOf(s, l.Chains[0]) // all have the same rules
		w.doors[key].strict = v.Peers(s, declared, in) == mesh.Strict
	}
	return w.doors[key]
}

// server is the sidecar of an endpoint: as its agent reports it, or else as the endpoint suggests.
func (w *World) server(service mesh.ServiceName, a *Arrival) (*Proxy, translate.Inbound) {
	e, address := a.Endpoint, a.Endpoint.Address.String()
	for _, p := range w.named[name{a.Cluster, service.String()}] {
		if p.Address != address && !strings.HasSuffix(p.ID, "~"+e.Name) {
			continue
		}
		for _, in := range p.View.Declared().Inbound {
			if in.EndpointPort == a.Port {
				return p, in
			}
		}
	}
	in := translate.Inbound{Service: service.String(), EndpointPort: a.Port, Protocol: mesh.HTTP}
	for _, port := range w.Snapshot.Service(service, a.Cluster).Ports {
		if e.Ports[port.Name] == a.Port {
			in.PortName, in.ServicePort, in.Protocol = port.Name, port.Port, port.Protocol
		}
	}
	return &Proxy{Address: address, View: translate.View{
		Role: translate.Sidecar, Cluster: a.Cluster, Network: e.Network, Namespace: namespaceOf(e.Identity.String()),
		Workload: translate.Workload{Labels: e.Labels, Inbound: []translate.Inbound{in}}.JSON(),
	}}, in
}

// admit says how a request ends at the door; nil is a connection.
func (d *door) admit(peer *authz.Peer, q *route.Request) End {
	if d.strict && !peer.TLS {
		return End{Kind: Failed, Status: http.StatusServiceUnavailable, Reason: "a DestinationRule asks for ordinary TLS, and the endpoint takes the mesh's mutual TLS alone"}
	}
	refusal := End{Kind: Denied, Status: http.StatusForbidden}
	if d.tcp || q == nil {
		q, refusal.Status = nil, 0
	} else if d.normalizes {
		normal := *q
		var ok bool
		if normal.Path, _, ok = message.Normalize(nil, q.Path); !ok {
			return End{Kind: Denied, Status: http.StatusBadRequest, Reason: "a rule looks at paths, and this path has no normal form", Depends: true}
		}
		q = &normal
	}
	permit, rule := authz.Request(d.rules, peer, q)
	if permit.Granted() {
		if rule = authz.Allowing(d.rules, peer, q); rule == "" {
			return End{Kind: Delivered, Reason: "no AuthorizationPolicy forbids it"}
		}
		text, revision := d.rule(rule)
		return End{Kind: Delivered, Reason: text + " allows it", Revision: revision}
	}
	barred, _ := authz.Barred(d.rules, peer)
	if refusal.Depends = !barred && q != nil; rule == "" {
		refusal.Reason, refusal.Revision = d.noneAllows()
		return refusal
	}
	refusal.Reason, refusal.Revision = d.rule(rule)
	refusal.Reason += " denies it"
	return refusal
}

// ruleName is what rules are called in a proxy's configuration.
var ruleName = regexp.MustCompile(`^ns\[(.*)]-policy\[(.*)]-rule\[(\d+)]`)

func (d *door) policy(rule string) (p *mesh.Policy, index string) {
	if parts := ruleName.FindStringSubmatch(rule); parts != nil {
		return d.s.PolicyNamed(mesh.KindAuthorizationPolicy, parts[1], parts[2], ""), parts[3]
	}
	return nil, ""
}

func (d *door) rule(name string) (text string, revision uint64) {
	p, index := d.policy(name)
	if p == nil {
		return "rule " + name, 0
	}
	return fmt.Sprintf("rules[%s] of AuthorizationPolicy %s/%s", index, p.Namespace, p.Name), p.Revision
}

// noneAllows names the policies that might have; the revision is that of the newest.
func (d *door) noneAllows() (text string, revision uint64) {
	var names []string
	for _, rules := range d.rules {
		for _, rule := range rules.Policies {
			if p, _ := d.policy(rule.Name); p != nil && rules.Action == config.RBACAllow {
				names, revision = append(names, p.Namespace+"/"+p.Name), max(revision, p.Revision)
			}
		}
	}
	if len(names) == 0 {
		return "an ALLOW policy selects the workload and has no rule for this port", 0
	}
	return "no rule of AuthorizationPolicy " + strings.Join(slices.Compact(names), ", ") + " allows it", revision
}
