package journey

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/spiffe/go-spiffe/v2/spiffeid"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
)

// Proxy is a sidecar or gateway that is connected to its agent, or one that is assumed.
type Proxy struct {
	ID       string // of its node; "": it is assumed
	Service  string // as it names its workload: storefront.shop
	Identity string // SPIFFE ID; "": its agent does not tell what it is, and View has its cluster and zone alone
	Address  string // that it listens on
	// View lacks the address, so that the replicas of a workload have equal ones.
	View translate.View
}

// Whole is the view that the proxy's configuration is made for.
func (p *Proxy) Whole() translate.View {
	v, declared := p.View, p.View.Declared()
	declared.Bind = p.Address
	v.Workload = declared.JSON()
	return v
}

// Proxies are those of a cluster's load report.
func Proxies(c *mesh.Cluster, report *pb.LoadReport) (out []*Proxy) {
	for _, state := range report.GetProxies() {
		p := &Proxy{ID: state.GetId(), Service: state.GetService(), Address: state.GetAddress(), View: translate.View{
			Cluster: c.ID, Role: translate.Role(state.GetRole()), Locality: mesh.Locality{Region: c.Region, Zone: state.GetZone()},
		}}
		if at := int(state.GetWorkload()); at > 0 && at <= len(report.GetWorkloads()) {
			w := report.GetWorkloads()[at-1]
			l := w.GetLocality()
			p.Identity, p.View.Namespace = w.GetIdentity(), namespaceOf(w.GetIdentity())
			p.View.Network, p.View.Workload = mesh.Network(w.GetNetwork()), w.GetMetadata()
			p.View.Locality = mesh.Locality{Region: l.GetRegion(), Zone: l.GetZone(), Subzone: l.GetSubzone()}
		}
		out = append(out, p)
	}
	slices.SortFunc(out, func(a, b *Proxy) int { return cmp.Compare(a.ID, b.ID) })
	return out
}

// namespaceOf a workload's SPIFFE ID; "" of anything else.
func namespaceOf(identity string) string {
	id, _ := spiffeid.FromString(identity)
	w, _ := mesh.ParseWorkloadIdentity(id)
	return w.Namespace
}

// World is a mesh with its proxies. It remembers what it has worked out, and is not safe for concurrent use.
type World struct {
	Snapshot *mesh.Snapshot
	Proxies  []*Proxy

	named     map[name][]*Proxy // by their services
	endpoints map[mesh.ServiceName]map[name]*mesh.Endpoint
	legs      map[legKey]Leg
	doors     map[doorKey]*door
}

// name is one within a cluster.
type name struct {
	cluster mesh.ClusterID
	name    string
}

// NewWorld makes a World.
func NewWorld(s *mesh.Snapshot, proxies []*Proxy) *World {
	w := &World{
		Snapshot: s, Proxies: proxies, named: map[name][]*Proxy{}, endpoints: map[mesh.ServiceName]map[name]*mesh.Endpoint{},
		legs: map[legKey]Leg{}, doors: map[doorKey]*door{},
	}
	for _, p := range proxies {
		if key := (name{p.View.Cluster, p.Service}); p.Identity != "" && p.View.Role != translate.Gateway {
			w.named[key] = append(w.named[key], p)
		}
	}
	return w
}

func (w *World) seenBy(p *Proxy) *mesh.Snapshot { return w.Snapshot.SeenBy(p.View.Cluster, p.ID) }

// Callers are the proxies of a service in a zone. If none is known there, one is assumed.
func (w *World) Callers(c *mesh.Cluster, zone, service string) (out []*Proxy) {
	for _, p := range w.named[name{c.ID, service}] {
		if p.View.Locality.Zone == zone {
			out = append(out, p)
		}
	}
	if len(out) == 0 {
		out = append(out, w.assumed(c, zone, service))
	}
	return out
}

// assumed is a proxy of a service: like one in another zone, else as its endpoints suggest, else with an account of its name.
func (w *World) assumed(c *mesh.Cluster, zone, service string) *Proxy {
	place := mesh.Locality{Region: c.Region, Zone: zone}
	if others := w.named[name{c.ID, service}]; len(others) > 0 {
		p := *others[0]
		p.View.Locality = place
		return &p
	}
	own, err := mesh.ParseServiceName(service)
	if err != nil {
		own = mesh.ServiceName{Namespace: "default", Name: "default"}
	}
	p := &Proxy{Service: service, Identity: c.TrustDomain.IDString() + "/ns/" + own.Namespace + "/sa/" + own.Name, View: translate.View{
		Role: translate.Sidecar, Cluster: c.ID, Network: c.Networks[0].Name, Namespace: own.Namespace, Locality: place,
	}}
	for slice := range w.Snapshot.Endpoints(own) {
		if slice.Cluster == c.ID && len(slice.Endpoints) > 0 && !slice.Endpoints[0].Identity.IsZero() {
			e := &slice.Endpoints[0]
			p.Identity, p.View.Network, p.View.Workload = e.Identity.String(), e.Network, translate.Workload{Labels: e.Labels}.JSON()
		}
	}
	return p
}

// Caller is whom people mean by a service, by the id or name of a proxy, or by a SPIFFE ID.
func (w *World) Caller(c *mesh.Cluster, zone, who string) (*Proxy, error) {
	for _, p := range w.Proxies {
		switch {
		case p.View.Cluster != c.ID || p.Identity == "" || p.View.Role == translate.Gateway:
		case p.ID == who, strings.HasSuffix(p.ID, "~"+who), p.Identity == who && p.View.Locality.Zone == zone:
			return p, nil
		}
	}
	if namespace := namespaceOf(who); namespace != "" {
		if !strings.HasPrefix(who, c.TrustDomain.IDString()+"/") {
			return nil, fmt.Errorf("caller %q: workloads of cluster %q have the trust domain %s", who, c.ID, c.TrustDomain.Name())
		}
		p := (&World{Snapshot: mesh.Empty}).assumed(c, zone, who[strings.LastIndexByte(who, '/')+1:]+"."+namespace)
		p.Identity, p.View.Namespace = who, namespace
		return p, nil
	}
	if len(w.named[name{c.ID, who}]) == 0 {
		service, err := mesh.ParseServiceName(who)
		if err != nil {
			return nil, fmt.Errorf("caller %q: want NAME.NAMESPACE, a SPIFFE ID, or a proxy that 'periplus proxy-status --cluster %s' shows", who, c.ID)
		}
		who = service.String()
	}
	return w.Callers(c, zone, who)[0], nil
}

func (w *World) endpoint(service mesh.ServiceName, placed *translate.Placed) *mesh.Endpoint {
	if w.endpoints[service] == nil {
		w.endpoints[service] = map[name]*mesh.Endpoint{}
		for slice := range w.Snapshot.Endpoints(service) {
			for i := range slice.Endpoints {
				w.endpoints[service][name{slice.Cluster, slice.Endpoints[i].Name}] = &slice.Endpoints[i]
			}
		}
	}
	return w.endpoints[service][name{placed.Cluster, placed.Name}]
}
