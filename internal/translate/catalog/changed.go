package catalog

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"weak"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/internal/xds"
)

// Changed yields at least what may differ between two snapshots. The cost grows with the difference: an endpoint
// that comes or goes costs a look at its own service.
func (c *Catalog) Changed(old, now *mesh.Snapshot) iter.Seq2[xds.Type, string] {
	return func(yield func(xds.Type, string) bool) {
		if old == now {
			return
		}
		affected := affectedBetween(c.shared, old, now)
		affectedBetween(c.common, old, now) // what it does not name goes over into the newer snapshot
		for _, a := range affected.resources {
			if !yield(a.kind, a.name) {
				return
			}
		}
		for _, name := range c.changedListeners(affected) {
			if !yield(xds.Listener, name) {
				return
			}
		}
		for r := range c.changedIngress(affected.step, old, now) {
			if !yield(r.kind, r.name) {
				return
			}
		}
		for r := range c.changedIntercepted(affected.step, old, now) {
			if !yield(r.kind, r.name) {
				return
			}
		}
		for r := range c.relabelledRoutes(affected.step, now) {
			if !yield(r.kind, r.name) {
				return
			}
		}
	}
}

// relabelledRoutes are those that depend on the client's labels, if these may have changed.
func (c *Catalog) relabelledRoutes(s *step, now *mesh.Snapshot) iter.Seq[resourceName] {
	return func(yield func(resourceName) bool) {
		hosts := &subjects(now).byClient
		if hosts.empty() || c.role() == translate.Gateway || c.role() == translate.Ingress || !c.relabelled(s) {
			return
		}
		for host := range hosts.in(now) {
			for _, port := range c.own.view().Ports(now, host) {
				name := resourceName{xds.VirtualHost, envoy.VirtualHostName(translate.Request{Service: host, Port: port.Port})}
				if port.Protocol == mesh.TCP {
					name = resourceName{xds.Listener, envoy.TCPListener(port.Port)}
				}
				if !yield(name) {
					return
				}
			}
		}
		yield(resourceName{xds.Route, envoy.RouteName})
	}
}

// changedIngress are the listeners and routes of a gateway at the edge. It has few, and they depend on most policies and on the ports
// of what they lead to.
func (c *Catalog) changedIngress(s *step, old, now *mesh.Snapshot) iter.Seq[resourceName] {
	return func(yield func(resourceName) bool) {
		if c.role() != translate.Ingress || !s.policies && !s.definitions && len(s.domains) == 0 {
			return
		}
		for _, at := range [...]*mesh.Snapshot{old, now} {
			for _, kind := range [...]xds.Type{xds.Listener, xds.Route} {
				for name := range c.Names(at, kind) {
					if !yield(resourceName{kind, name}) {
						return
					}
				}
			}
		}
	}
}

// changedListeners are the only names that depend on the workload.
func (c *Catalog) changedListeners(a *affected) []string {
	var names []string
	if c.role() != translate.Sidecar {
		return nil
	}
	if c.workload.TCPOutbound {
		for _, port := range a.tcpPorts {
			names = append(names, envoy.TCPListener(port))
		}
	}
	if c.rulesRead(a.step) {
		for i := range c.workload.Inbound {
			names = append(names, envoy.InboundListener(c.workload.Inbound[i]))
		}
	}
	return names
}

// affected is what of a view's resources a step between snapshots can change.
type affected struct {
	resources []resourceName
	tcpPorts  []uint16
	step      *step
}

type resourceName struct {
	kind xds.Type
	name string
}

// stepKey finds what is known of a step in the memory of the newer snapshot. The pointer is weak: a snapshot must
// not keep its predecessors alive.
type stepKey struct {
	old weak.Pointer[mesh.Snapshot]
	of  part
}

func affectedBetween(p part, old, now *mesh.Snapshot) *affected {
	return now.Memo(stepKey{weak.Make(old), p}, func() any {
		step := stepBetween(old, now)
		a := step.affects(p.view(), old, now)
		p.memory(now).inherit(p.memory(old), a.resources, !step.definitions)
		routes := partOf(routeView(p.view()))
		routes.memory(now).inherit(routes.memory(old), a.resources, !step.definitions)
		return a
	}).(*affected)
}

// affects finds what the step can change for a view, by name.
func (s *step) affects(v translate.View, old, now *mesh.Snapshot) *affected {
	out := &affected{step: s}
	seen := map[resourceName]bool{}
	add := func(kind xds.Type, name string) {
		if r := (resourceName{kind, name}); !seen[r] {
			seen[r] = true
			out.resources = append(out.resources, r)
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(s.services), compareService) {
		touch := s.services[name]
		addService(v, now, name, touch, add)
		if touch.definition {
			addService(v, old, name, touch, add)
			out.tcpPorts = append(out.tcpPorts, v.TCPPorts(old, name)...)
			out.tcpPorts = append(out.tcpPorts, v.TCPPorts(now, name)...)
		}
	}
	for name := range s.routed {
		out.tcpPorts = slices.Concat(out.tcpPorts, v.TCPPorts(old, name), v.TCPPorts(now, name))
	}
	s.addClusters(v, old, add)
	s.addClusters(v, now, add)
	if s.routes && v.Role == translate.Sidecar {
		add(xds.Route, envoy.RouteName)
		s.addVirtualHosts(v, old, now, add)
	}
	if s.routes && v.Role.Proxyless() {
		s.addGRPCTargets(v, old, now, add)
	}
	slices.Sort(out.tcpPorts)
	out.tcpPorts = slices.Compact(out.tcpPorts)
	return out
}

func compareService(a, b mesh.ServiceName) int { return strings.Compare(a.Host(), b.Host()) }

func addService(v translate.View, s *mesh.Snapshot, name mesh.ServiceName, t touch, add func(xds.Type, string)) {
	for r := range v.Requests(s, name) {
		name := v.RequestName(r)
		if t.clusters || t.definition {
			add(xds.Cluster, name)
		}
		add(xds.Endpoints, name)
	}
}

// addVirtualHosts adds those of services that are defined or routed otherwise, and of those with a VirtualService that
// leads to one that is defined otherwise.
func (s *step) addVirtualHosts(v translate.View, old, now *mesh.Snapshot, add func(xds.Type, string)) {
	for _, name := range slices.SortedFunc(maps.Keys(s.routed), compareService) {
		for _, at := range [...]*mesh.Snapshot{old, now} {
			for _, port := range envoy.HTTPPorts(at, v, name) {
				add(xds.VirtualHost, envoy.VirtualHostName(translate.Request{Service: name, Port: port.Port}))
			}
		}
	}
}

// addClusters adds the endpoints of every service of a cluster whose gateways or state changed; if it is the client's
// own and its networks changed, of every service.
func (s *step) addClusters(v translate.View, at *mesh.Snapshot, add func(xds.Type, string)) {
	if len(s.clusters) == 0 {
		return
	}
	for name := range at.ServiceNames() {
		hit := s.networks[v.Cluster]
		for c := range s.clusters {
			hit = hit || at.Service(name, c) != nil
		}
		if hit {
			addService(v, at, name, touch{clusters: s.named || len(s.networks) > 0}, add)
		}
	}
}
