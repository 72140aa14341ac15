package forecast

import (
	"cmp"
	"maps"
	"slices"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/journey"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/stage"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/catalog"
	"github.com/periplus-mesh/periplus/internal/xds"
)

// Impact says what other policies would do: which proxies are sent something, which requests go elsewhere, and who is cut off.
func Impact(p *Present, after *mesh.Snapshot) *pb.Impact {
	out := new(pb.Impact)
	changedProxies(p, after, out)
	concerned := Concerned(p.Snapshot, after)
	touched := func(host mesh.Host) bool { return concerned == nil || slices.Contains(concerned, host.String()) }
	then, entrances := journey.NewWorld(after, p.Proxies), entrancesOf(p.Snapshot)
	moves, asked := map[string]*pb.MovedTraffic{}, map[string]float64{}
	for _, d := range p.Demands {
		if !touched(d.To.Service) && !slices.ContainsFunc(entrances[d.To.Service], touched) {
			continue
		}
		for caller, part := range callers(p.World, d.Source) {
			host, was, is := both(p.World, then, caller, d.To, entrances[d.To.Service])
			rate := part * d.Rate
			if asked[host] += rate; moves[host] == nil {
				moves[host] = &pb.MovedTraffic{Service: host}
			}
			moves[host].RequestsPerSecond += rate * moved(was, is, func(e *mesh.Endpoint) any { return e })
			moves[host].AcrossRegions += rate * moved(was, is, func(e *mesh.Endpoint) any { return e.Locality.Region })
			cutOff(out, d.Source, host, rate, was, is)
		}
	}
	for _, host := range slices.Sorted(maps.Keys(moves)) {
		if m := moves[host]; m.RequestsPerSecond > trickle {
			m.Share, m.AcrossRegions = m.RequestsPerSecond/asked[host], m.AcrossRegions/asked[host]
			out.Moves = append(out.Moves, m)
		}
	}
	return out
}

var typeNames = map[xds.Type]string{xds.Cluster: "CDS", xds.Endpoints: "EDS", xds.Listener: "LDS", xds.Route: "RDS", xds.VirtualHost: "RDS"}

// changedProxies asks each proxy's catalog what it would send.
func changedProxies(p *Present, after *mesh.Snapshot, out *pb.Impact) {
	groups := map[string]*pb.ChangedProxies{}
	for _, proxy := range p.Proxies {
		if out.Proxies++; proxy.Identity == "" {
			out.Unknown++
			continue
		}
		var types []string
		of := stage.ForProxy(catalog.Of(proxy.Whole()), proxy.View.Cluster, proxy.ID)
		for kind, name := range of.Changed(p.Snapshot, after) {
			if slices.Contains(types, typeNames[kind]) {
				continue
			}
			was, _ := of.Get(p.Snapshot, kind, name)
			if is, _ := of.Get(after, kind, name); is.Version != was.Version {
				types = append(types, typeNames[kind])
			}
		}
		if len(types) == 0 {
			continue
		}
		service := cmp.Or(proxy.Service, string(proxy.View.Role))
		if out.Changed++; groups[service] == nil {
			groups[service] = &pb.ChangedProxies{Service: service}
		}
		g := groups[service]
		g.Ids, g.Types = append(g.Ids, proxy.ID), slices.Compact(slices.Sorted(slices.Values(append(g.Types, types...))))
	}
	for _, service := range slices.Sorted(maps.Keys(groups)) {
		out.Groups = append(out.Groups, groups[service])
	}
}

// entrancesOf are, for each service, the other hosts whose routes lead to it.
func entrancesOf(s *mesh.Snapshot) map[mesh.Host][]mesh.Host {
	out := map[mesh.Host][]mesh.Host{}
	for _, object := range s.Scan(string(mesh.KindPolicy) + "/") {
		p := object.(*mesh.Policy)
		touches := p.Touches()
		if spec, ok := p.Spec.(*mesh.VirtualService); ok {
			touches.Routes = spec.Hosts // also those at gateways
		}
		for _, to := range touches.LeadsTo {
			for _, host := range touches.Routes {
				if host != to && !slices.Contains(out[to], host) {
					out[to] = append(out[to], host)
				}
			}
		}
	}
	return out
}

// both follows, now and then, a request that ends at a destination. Reports say where routes led and not what was asked for, so
// it is GET / to the first host whose routes lead there. If there is none, the routes are taken to stay as they are.
func both(now, then *journey.World, caller *journey.Proxy, to translate.Request, entrances []mesh.Host) (host string, was, is *journey.Journey) {
	for _, entrance := range append(slices.Clip(entrances), to.Service) {
		r := journey.Request{To: translate.Request{Service: entrance, Port: to.Port}}
		if caller.View.Role == translate.Ingress {
			r.To.Port = 0
		}
		was = now.Follow(caller, r)
		if slices.ContainsFunc(was.Parts, func(p journey.Part) bool { return p.To == to }) {
			if entrance.Wildcard() {
				entrance = to.Service
			}
			return entrance.String(), was, then.Follow(caller, r)
		}
	}
	return to.Service.String(), now.Straight(caller, journey.Request{To: to}), then.Straight(caller, journey.Request{To: to})
}

// moved is the share of the requests that arrives at other places than it did.
func moved(was, is *journey.Journey, place func(*mesh.Endpoint) any) (share float64) {
	gain := map[any]float64{}
	for sign, j := range map[float64]*journey.Journey{-1: was, 1: is} {
		for _, part := range j.Parts {
			for _, a := range part.Arrivals {
				gain[place(a.Endpoint)] += sign * part.Share * a.Share
			}
		}
	}
	for _, more := range gain {
		if more > journey.Nothing {
			share += more
		}
	}
	return share
}

// cutOff notes a caller of whose requests more would end badly than do.
func cutOff(out *pb.Impact, from Source, host string, rate float64, was, is *journey.Journey) {
	old, before := was.Worst()
	end, after := is.Worst()
	if old.Depends && !end.Depends {
		before = 0 // GET / was refused, and what the caller really asks for was not
	}
	if after-before <= journey.Nothing {
		return
	}
	at := slices.IndexFunc(out.Unreachable, func(u *pb.Unreachable) bool {
		return u.Caller == from.called() && u.Service == host && u.Reason == end.Reason
	})
	if at < 0 {
		at = len(out.Unreachable)
		out.Unreachable = append(out.Unreachable, &pb.Unreachable{
			Caller: from.called(), Service: host, Status: uint32(end.Status), Reason: end.Reason, DependsOnRequest: end.Depends,
		})
	}
	u := out.Unreachable[at]
	u.Clusters, u.RequestsPerSecond = addSorted(u.Clusters, string(from.Cluster.ID)), u.RequestsPerSecond+rate*(after-before)
}
