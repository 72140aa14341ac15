package policies

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spiffe/go-spiffe/v2/spiffeid"

	"github.com/periplus-mesh/periplus/internal/limits"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/catalog"
	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/internal/translate/envoy/rbac"
	"github.com/periplus-mesh/periplus/internal/xds"
	"github.com/periplus-mesh/periplus/proxy/config/builder"
)

// trial tells whether sidecars can follow a policy: it is translated and read with the sidecars' own decoder. Without the
// trial a policy could be accepted here and refused there, where nobody looks.
//
// The mesh of the trial has what the policy names and nothing else, so that a refusal is about this policy, also if its
// services are still to come. What several policies are only together, such as the rules of one workload, is tried in the
// state that they make (see together).
func trial(after *mesh.Snapshot, p *mesh.Policy) error {
	service := mesh.ServiceName{Namespace: p.Namespace, Name: "trial"}
	services := map[mesh.ServiceName]bool{service: true}
	touches := p.Touches()
	for _, host := range slices.Concat(touches.Defines, touches.Routes, touches.LeadsTo) {
		services[oneOf(host, p.Namespace)] = true
	}
	cluster := &mesh.Cluster{ID: "trial", TrustDomain: spiffeid.RequireTrustDomainFromString("trial.mesh")}
	own := *p
	own.Clusters, own.Origin = nil, ""
	if spec, ok := p.Spec.(*mesh.VirtualService); ok && len(spec.Hosts) == 0 { // its routes are tried without those that delegate to it
		routed := *spec
		routed.Hosts = []mesh.Host{service}
		own.Spec = &routed
	}
	d := mesh.Delta{Upserts: []mesh.Object{cluster, &own}}
	outside := &mesh.ServiceEntry{Ports: []mesh.EntryPort{{Name: "http", Number: 80, Protocol: mesh.HTTP}}}
	for name := range services {
		if name.Outside() {
			outside.Hosts = append(outside.Hosts, name)
			continue
		}
		d.Upserts = append(d.Upserts, &mesh.Service{Name: name, Cluster: cluster.ID, Exported: true, Ports: portsOf(after, name)})
	}
	if p.Kind != mesh.KindServiceEntry {
		d.Upserts = append(d.Upserts, &mesh.Policy{Kind: mesh.KindServiceEntry, Namespace: p.Namespace, Name: "trial", Spec: outside})
	}
	view := translate.View{Cluster: cluster.ID, Namespace: p.Namespace, Role: translate.Sidecar}
	switch spec := p.Spec.(type) {
	case *mesh.AuthorizationPolicy:
		return serverTakes(mesh.Empty.With(d), view, service, spec.Selector)
	case *mesh.Ingress:
		return edgeTakes(mesh.Empty.With(d), view, spec.Selector)
	case *mesh.KubernetesGateway:
		return edgeTakes(mesh.Empty.With(d), view, spec.Labels)
	case *mesh.HTTPRouteSpec:
		d.Upserts = append(d.Upserts, entrance(spec.Attachment)...)
		if err := edgeTakes(mesh.Empty.With(d), view, nil); err != nil {
			return err
		}
	case *mesh.VirtualService:
		if len(spec.Gateways) > 0 {
			d.Upserts = append(d.Upserts, entrances(spec)...)
			if err := edgeTakes(mesh.Empty.With(d), view, nil); err != nil {
				return err
			}
		}
	}
	return clientTakes(mesh.Empty.With(d), view, translate.Workload{VirtualHosts: true, Bind: "127.0.0.1", TCPOutbound: true})
}

// oneOf is a service that a wildcard for services includes; any other host is itself.
func oneOf(host mesh.Host, namespace string) mesh.Host {
	if !host.OfServices() {
		return host
	}
	if of, ok := strings.CutSuffix(host.Name, "."+mesh.ClusterDomain); ok {
		namespace = strings.TrimPrefix(of, "*.")
	}
	return mesh.Host{Namespace: namespace, Name: "trial"}
}

// entrances are Gateways that let in whatever a VirtualService has routes for.
func entrances(v *mesh.VirtualService) (out []mesh.Object) {
	all := []mesh.IngressHost{{Host: mesh.AnyHost}}
	spec := &mesh.Ingress{Servers: []mesh.IngressServer{
		{Port: 80, Protocol: mesh.IngressHTTP, Hosts: all}, {Port: 443, Protocol: mesh.IngressTCP, Hosts: all, TLS: &mesh.IngressTLS{Passthrough: true}},
		{Port: 9000, Protocol: mesh.IngressTCP, Hosts: all},
	}}
	for _, gateway := range v.Gateways {
		if namespace, name, ok := strings.Cut(gateway, "/"); ok {
			out = append(out, &mesh.Policy{Kind: mesh.KindIngress, Namespace: namespace, Name: name, Spec: spec})
		}
	}
	return out
}

// entrance is each Gateway that a route of the Gateway API is for, open to it.
func entrance(a mesh.Attachment) (out []mesh.Object) {
	for _, parent := range a.Parents {
		if _, ok := parent.Service(); ok {
			continue
		}
		listener := mesh.Listener{Name: cmp.Or(parent.Section, "http"), Host: mesh.AnyHost, Port: cmp.Or(parent.Port, 80), Protocol: "HTTP", From: mesh.Namespaces{All: true}}
		out = append(out, &mesh.Policy{Kind: mesh.KindKubernetesGateway, Namespace: parent.Namespace, Name: parent.Name, Spec: &mesh.KubernetesGateway{
			Class: "periplus", Listeners: []mesh.Listener{listener},
		}})
	}
	return out
}

// edgeTakes tells whether a gateway at the edge takes what it gets.
func edgeTakes(s *mesh.Snapshot, view translate.View, labels map[string]string) error {
	view.Role = translate.Ingress
	return clientTakes(s, view, translate.Workload{Ingress: true, Bind: "127.0.0.1", Labels: labels})
}

// portsOf are the ports that any cluster gives a service, or a port of each kind if there is none.
func portsOf(s *mesh.Snapshot, name mesh.ServiceName) []mesh.ServicePort {
	for service := range s.Services(name) {
		return service.Ports
	}
	return []mesh.ServicePort{{Name: "http", Port: 80, Protocol: mesh.HTTP}, {Name: "tcp", Port: 9000, Protocol: mesh.TCP}}
}

// together tries the authorization of the workloads that changed policies select, as all policies make it: each may be within
// the limits of a sidecar and all of them past it, and then the workload would be closed.
func together(after *mesh.Snapshot, changed []*mesh.Policy) (*mesh.Policy, error) {
	changed = slices.DeleteFunc(slices.Clone(changed), func(p *mesh.Policy) bool { return p.Kind != mesh.KindAuthorizationPolicy })
	if len(changed) == 0 {
		return nil, nil
	}
	tried := map[string]bool{}
	for _, object := range after.Scan(string(mesh.KindEndpoints) + "/") {
		slice := object.(*mesh.EndpointSlice)
		for i := range slice.Endpoints {
			labels := slice.Endpoints[i].Labels
			key := fmt.Sprint(slice.Cluster, slice.Service.Namespace, labels)
			if tried[key] {
				continue
			}
			tried[key] = true
			at := slices.IndexFunc(changed, func(p *mesh.Policy) bool { return selects(p, slice, labels) })
			if at < 0 {
				continue
			}
			server := translate.View{Cluster: slice.Cluster, Namespace: slice.Service.Namespace, Role: translate.Sidecar}
			if err := serverTakes(after, server, slice.Service, labels); err != nil {
				return changed[at], fmt.Errorf("with the other policies of %s, %w", slice.Service, err)
			}
		}
	}
	return nil, nil
}

func selects(p *mesh.Policy, slice *mesh.EndpointSlice, labels map[string]string) bool {
	spec, ok := p.Spec.(*mesh.AuthorizationPolicy)
	return ok && (p.Namespace == mesh.RootNamespace || p.Namespace == slice.Service.Namespace) && p.AppliesTo(slice.Cluster) &&
		translate.Matches(spec.Selector, labels)
}

// clientTakes tells whether a proxy takes the clusters and routes that a client of the view gets.
func clientTakes(s *mesh.Snapshot, client translate.View, w translate.Workload) error {
	client.Workload = w.JSON()
	of := catalog.Of(client)
	for _, kind := range []xds.Type{xds.Cluster, xds.VirtualHost, xds.Route, xds.Listener} {
		for name := range of.Names(s, kind) {
			if err := check(s, of, kind, name); err != nil {
				return err
			}
		}
	}
	return nil
}

// serverTakes tells whether the sidecar of a workload takes its listeners, one for HTTP and one for TCP.
func serverTakes(s *mesh.Snapshot, server translate.View, service mesh.ServiceName, labels map[string]string) error {
	w := translate.Workload{Bind: "127.0.0.1", Labels: maps.Clone(labels)}
	for i, protocol := range []mesh.Protocol{mesh.HTTP, mesh.TCP} {
		w.Inbound = append(w.Inbound, translate.Inbound{
			Service: service.String(), PortName: string(protocol), ServicePort: uint16(80 + i), Protocol: protocol,
			EndpointPort: uint16(15006 + i), App: fmt.Sprint("127.0.0.1:", 8080+i),
		})
	}
	server.Workload = w.JSON()
	of := catalog.Of(server)
	for _, in := range w.Inbound {
		if rbac.Of(s, server, w, in).Exceeded {
			return fmt.Errorf("the rules of a workload have more than %d MiB or %d conditions that deny", limits.RuleBytes>>20, limits.DenyFilters*limits.Conditions)
		}
		if err := check(s, of, xds.Listener, envoy.InboundListener(in)); err != nil {
			return err
		}
	}
	return nil
}

func check(s *mesh.Snapshot, of *catalog.Catalog, kind xds.Type, name string) error {
	resource, ok := of.Get(s, kind, name)
	if !ok {
		return nil
	}
	return builder.Check(kind, name, resource.Body())
}

// tried tries every policy that a change puts into force, and returns the first that sidecars refuse.
func (c *change) tried() (*mesh.Policy, error) {
	after := c.after()
	var changed []*mesh.Policy
	for _, object := range c.delta.Upserts {
		p := object.(*mesh.Policy)
		if err := trial(after, p); err != nil {
			return p, err
		}
		changed = append(changed, p)
	}
	return together(after, changed)
}
