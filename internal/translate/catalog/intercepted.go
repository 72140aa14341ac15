package catalog

import (
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/internal/xds"
)

// intercepts tells whether the client is a sidecar to which its application's connections are redirected. Such a sidecar has the
// listeners of this file in place of the others, and some clusters more.
func (c *Catalog) intercepts() bool {
	return c.workload.InterceptPort != 0 && c.role() == translate.Sidecar
}

func (c *Catalog) dialled(s *mesh.Snapshot, host mesh.Host) []translate.Dialled {
	bind, _ := netip.ParseAddr(c.workload.Bind)
	return c.own.view().Dialled(s, host, bind)
}

// doors are the listeners that are bound.
func (c *Catalog) doors() []string {
	names := []string{envoy.VirtualOutbound}
	if c.workload.IPv6 {
		names = append(names, envoy.VirtualOutbound6)
	}
	if len(c.workload.Inbound) > 0 {
		names = append(names, envoy.VirtualInbound)
	}
	return names
}

// interceptedOf are the listeners and clusters that exist because of a host.
func (c *Catalog) interceptedOf(s *mesh.Snapshot, host mesh.Host) []resourceName {
	var listeners, clusters []resourceName
	for _, d := range c.dialled(s, host) {
		listeners = append(listeners, resourceName{xds.Listener, envoy.DialledName(d)})
		if !d.Direct {
			continue
		}
		if direct := (resourceName{xds.Cluster, envoy.DirectPrefix + d.OutboundName()}); !slices.Contains(clusters, direct) {
			clusters = append(clusters, direct)
		}
	}
	return append(clusters, listeners...)
}

// interceptedNames are those of listeners or of clusters.
func (c *Catalog) interceptedNames(s *mesh.Snapshot, t xds.Type) []string {
	names := []string{envoy.Passthrough}
	if t == xds.Listener {
		names = c.doors()
	}
	for host := range translate.Hosts(s) {
		for _, r := range c.interceptedOf(s, host) {
			if r.kind == t {
				names = append(names, r.name)
			}
		}
	}
	return names
}

func (c *Catalog) interceptedListener(s *mesh.Snapshot, name string) func() []byte {
	switch door := slices.Contains(c.doors(), name); {
	case door && name == envoy.VirtualInbound:
		return func() []byte { return xds.Marshal(envoy.RedirectedInbound(s, c.own.view(), c.workload)) }
	case door:
		return func() []byte { return xds.Marshal(envoy.RedirectedOutbound(c.workload, name)) }
	}
	if host, at, ok := envoy.ParseDialledName(name); ok {
		for _, d := range c.dialled(s, host) {
			if d.At == at {
				return func() []byte { return xds.Marshal(envoy.DialledListener(s, c.own.view(), d)) }
			}
		}
	}
	return nil
}

// leadsAsDialled tells the clusters that lead where the application dialled.
func leadsAsDialled(name string) bool {
	return name == envoy.Passthrough || strings.HasPrefix(name, envoy.DirectPrefix)
}

func (c *Catalog) interceptedCluster(s *mesh.Snapshot, name string) func() []byte {
	if name == envoy.Passthrough {
		return func() []byte { return xds.Marshal(envoy.PassthroughCluster()) }
	}
	r, ok := c.own.view().ParseRequestName(strings.TrimPrefix(name, envoy.DirectPrefix))
	if !ok || !slices.Contains(c.interceptedOf(s, r.Service), resourceName{xds.Cluster, name}) {
		return nil
	}
	return func() []byte { return xds.Marshal(envoy.DirectCluster(s, c.own.view(), r)) }
}

// changedIntercepted costs nothing for an endpoint that comes or goes, unless its service is headless.
func (c *Catalog) changedIntercepted(s *step, old, now *mesh.Snapshot) iter.Seq[resourceName] {
	return func(yield func(resourceName) bool) {
		if !c.intercepts() || c.rulesRead(s) && !yield(resourceName{xds.Listener, envoy.VirtualInbound}) {
			return
		}
		hosts := slices.Collect(maps.Keys(s.routed))
		for host := range s.services {
			if own := now.Service(host, c.own.view().Cluster); own != nil && own.Headless {
				hosts = append(hosts, host)
			}
		}
		if s.definitions {
			hosts = slices.AppendSeq(slices.AppendSeq(hosts, maps.Keys(translate.Displaced(old))), maps.Keys(translate.Displaced(now)))
		}
		if c.relabelled(s) {
			hosts = slices.AppendSeq(hosts, subjects(now).byClient.in(now))
		}
		for _, host := range hosts {
			for _, r := range append(c.interceptedOf(old, host), c.interceptedOf(now, host)...) {
				if !yield(r) {
					return
				}
			}
		}
	}
}
