package catalog

import (
	"iter"
	"slices"
	"strings"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/internal/xds"
)

// Catalog is what a client may see. Safe for concurrent use.
type Catalog struct {
	workload translate.Workload
	// The view, and the parts of it that resources depend on.
	own, shared, routes part
	// common and commonRoutes are shared and routes of whoever is in a namespace that a resource does not depend on.
	common, commonRoutes part
	// released are routes for a sidecar of release 90dea64, which refuses all of them for a field that it does not know.
	released part
	// split are the routes of a client that takes virtual hosts as resources; zero: it takes all as one.
	split xds.Resource
}

// Of is the catalog of a client with view v.
func Of(v translate.View) *Catalog {
	shared := v
	shared.Workload = ""
	common := shared
	common.Namespace = ""
	c := &Catalog{
		workload: v.Declared(), own: partOf(v), shared: partOf(shared), routes: partOf(routeView(v)),
		common: partOf(common), commonRoutes: partOf(routeView(common)),
	}
	if v.Role == translate.Sidecar && !c.workload.VirtualHosts && !c.workload.Envoy {
		old := routeView(v)
		old.Workload = "{}" // as good as none, but others' resources
		c.released = partOf(old)
	}
	if c.workload.VirtualHosts && v.Role == translate.Sidecar {
		c.split = xds.NewResource(xds.Route, envoy.RouteName, envoy.SplitRoutes())
	}
	return c
}

// routeView is the part of a view that its routes depend on.
func routeView(v translate.View) translate.View {
	return translate.View{Cluster: v.Cluster, Namespace: v.Namespace, Role: v.Role}
}

// Get implements [xds.Catalog].
func (c *Catalog) Get(s *mesh.Snapshot, t xds.Type, name string) (xds.Resource, bool) {
	if t == xds.Route && c.split.Name != "" {
		return c.split, name == c.split.Name
	}
	part := c.part(s, t, name)
	memory := part.memory(s)
	if kept := memory.of(t).get(name); kept != nil {
		return kept.resource(t, name, func() []byte { return c.builder(s, part.view(), t, name)() }), true
	}
	build := c.builder(s, part.view(), t, name)
	if build == nil {
		return xds.Resource{}, false
	}
	return memory.of(t).add(name).resource(t, name, build), true
}

// part is what of the view a resource depends on. Most depend on no policy of the client's namespace, so that the clients of
// all namespaces share them.
func (c *Catalog) part(s *mesh.Snapshot, t xds.Type, name string) part {
	namespace := c.own.view().Namespace
	switch {
	case c.role() == translate.Ingress && (t == xds.Route || t == xds.Listener), t == xds.Route && !subjects(s).byClient.empty():
		return c.own
	case t == xds.Route && c.released != part{}:
		return c.released
	case t == xds.Route, t == xds.Listener && c.role().Proxyless():
		return c.routes
	case t == xds.Listener && c.intercepts():
		if host, _, ok := envoy.ParseDialledName(name); ok && !subjects(s).byClient.has(host) {
			return c.routes
		}
	case t == xds.VirtualHost:
		r, _ := envoy.ParseVirtualHostName(name)
		if subjects(s).byClient.has(r.Service) {
			return c.own
		}
		if r.Service.Namespace == namespace || subjects(s).of[namespace].has(r.Service) {
			return c.routes // in the own namespace a service has a short name, too
		}
		return c.commonRoutes
	case t == xds.Endpoints, t == xds.Cluster && !strings.HasPrefix(name, "inbound|") && !leadsAsDialled(name):
		if about := subjects(s).of[namespace]; !about.empty() {
			if r, _ := c.shared.view().ParseRequestName(name); about.has(r.Service) {
				return c.shared
			}
		}
		return c.common
	}
	return c.own
}

// builder finds who makes a resource for v, a part of the view; nil: it does not exist.
func (c *Catalog) builder(s *mesh.Snapshot, v translate.View, t xds.Type, name string) func() []byte {
	if c.role().Proxyless() {
		return c.grpcBuilder(s, v, t, name)
	}
	switch t {
	case xds.Cluster:
		if c.intercepts() && leadsAsDialled(name) {
			return c.interceptedCluster(s, name)
		}
		if in := c.inbound(name); in != nil {
			return func() []byte { return xds.Marshal(envoy.InboundCluster(*in)) }
		}
		if r, ok := request(s, v, name); ok {
			return func() []byte { return xds.Marshal(envoy.Cluster(s, v, r)) }
		}
	case xds.Endpoints:
		if r, ok := request(s, v, name); ok && !r.Service.Outside() {
			return func() []byte { return envoy.LoadAssignment(s, v, r) }
		}
	case xds.Route:
		if c.role() == translate.Sidecar && name == envoy.RouteName {
			return func() []byte { return envoy.WholeRoutes(c.virtualHosts(s)) }
		}
		if c.role() == translate.Ingress && slices.Contains(envoy.IngressRouteNames(s, v), name) {
			return func() []byte { return xds.Marshal(envoy.IngressRoutes(s, v, name)) }
		}
	case xds.VirtualHost:
		r, ok := envoy.ParseVirtualHostName(name)
		if port, exists := v.Port(s, r); ok && exists && port.Protocol != mesh.TCP && c.role() == translate.Sidecar {
			return func() []byte { return xds.Marshal(envoy.VirtualHost(s, v, r)) }
		}
	case xds.Listener:
		return c.listener(s, name)
	}
	return nil
}

func (c *Catalog) role() translate.Role { return c.own.view().Role }

func request(s *mesh.Snapshot, v translate.View, name string) (translate.Request, bool) {
	r, ok := v.ParseRequestName(name)
	return r, ok && v.Exists(s, r)
}

func (c *Catalog) inbound(name string) *translate.Inbound {
	if c.role() != translate.Sidecar {
		return nil
	}
	i := slices.IndexFunc(c.workload.Inbound, func(in translate.Inbound) bool { return envoy.InboundName(in.EndpointPort) == name })
	if i < 0 {
		return nil
	}
	return &c.workload.Inbound[i]
}

// Names implements [xds.Catalog].
func (c *Catalog) Names(s *mesh.Snapshot, t xds.Type) iter.Seq[string] {
	if names, ok := c.grpcNames(s, t); ok {
		return names
	}
	switch t {
	case xds.Cluster:
		names := c.requests(s)
		if outside := c.outside(s, xds.Cluster); len(outside) > 0 {
			names = slices.Concat(names, outside)
		}
		if c.role() == translate.Sidecar && len(c.workload.Inbound) > 0 {
			names = slices.Concat(c.inboundNames(), names)
		}
		if c.intercepts() {
			names = slices.Concat(c.interceptedNames(s, t), names)
		}
		return slices.Values(names)
	case xds.Endpoints:
		return slices.Values(c.requests(s))
	case xds.Route:
		if c.role() == translate.Sidecar {
			return slices.Values([]string{envoy.RouteName})
		}
		if c.role() == translate.Ingress {
			return slices.Values(envoy.IngressRouteNames(s, c.own.view()))
		}
	case xds.VirtualHost:
		if c.role() == translate.Sidecar {
			return slices.Values(c.hostNames(s))
		}
	case xds.Listener:
		return slices.Values(c.listenerNames(s))
	}
	return slices.Values[[]string](nil)
}

// requests are the names of all clusters and endpoints; the caller must not write them.
func (c *Catalog) requests(s *mesh.Snapshot) []string {
	if subjects(s).of[c.own.view().Namespace].empty() {
		return c.common.memory(s).requests(s)
	}
	return c.shared.memory(s).requests(s)
}

// virtualHosts are all of them, marshalled.
func (c *Catalog) virtualHosts(s *mesh.Snapshot) [][]byte {
	names := c.hostNames(s)
	hosts := make([][]byte, 0, len(names))
	for _, name := range names {
		host, _ := c.Get(s, xds.VirtualHost, name)
		body := host.Body()
		if r, _ := envoy.ParseVirtualHostName(name); c.released != (part{}) && c.own.view().Routed(s, r.Service) {
			body = envoy.Released(body)
		}
		hosts = append(hosts, body)
	}
	return hosts
}

// hostNames are the names of all virtual hosts; the caller must not write them.
func (c *Catalog) hostNames(s *mesh.Snapshot) []string {
	names := c.commonRoutes.memory(s).virtualHosts(s)
	if outside := c.outside(s, xds.VirtualHost); len(outside) > 0 {
		names = slices.Concat(names, outside)
	}
	return names
}

// outside are the names of clusters or virtual hosts for hosts outside of the mesh. Which there are depends on the client's
// namespace; they have no endpoints as resources.
func (c *Catalog) outside(s *mesh.Snapshot, t xds.Type) (names []string) {
	v := c.own.view()
	for host := range translate.Outside(s) {
		for r := range v.Requests(s, host) {
			port, _ := v.Port(s, r)
			switch {
			case t == xds.Cluster:
				names = append(names, v.RequestName(r))
			case r.Subset == "" && port.Protocol != mesh.TCP:
				names = append(names, envoy.VirtualHostName(r))
			}
		}
	}
	return names
}

func (c *Catalog) inboundNames() []string {
	var names []string
	for _, in := range c.workload.Inbound {
		names = append(names, envoy.InboundName(in.EndpointPort))
	}
	return names
}
