package survey

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/observe"
	"github.com/periplus-mesh/periplus/internal/judge"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// frozenAfter is the silence of an agent that keeps its stream: it reports every two seconds, and replicas tell each other every second.
const frozenAfter = 3500 * time.Millisecond

// clusters are what the judgement knows of each.
func (s *Survey) clusters(snapshot *mesh.Snapshot, view map[mesh.ClusterID]observe.Seen, now time.Time) (out []judge.Cluster) {
	for c := range snapshot.Clusters() {
		seen, heard := view[c.ID]
		cluster := judge.Cluster{ID: string(c.ID), Region: c.Region, Drained: c.State == mesh.ClusterDrained, Heard: heard}
		if heard && (!seen.Connected || seen.Age > frozenAfter) {
			cluster.Silence = seen.Age
		}
		if gateways := s.memory.stocks[place{cluster: c.ID}]; gateways != nil {
			cluster.Gateways, cluster.WantGateways = gateways.healthy(), gateways.want(now)
		}
		if cluster.WantGateways == 0 && needsGateway(snapshot, c) {
			cluster.WantGateways = 1
		}
		for _, p := range seen.Load.GetProxies() {
			if why, refuses := refusing(p); refuses && seen.Connected {
				if cluster.Refusing++; cluster.Refused == "" {
					cluster.Refused = why
				}
			}
		}
		if ends := seen.Load.GetCredentialExpiresAtMs(); ends > 0 {
			cluster.CredentialEnds = time.UnixMilli(ends)
		}
		out = append(out, cluster)
	}
	return out
}

func refusing(p *pb.ProxyState) (why string, ok bool) {
	for name, state := range p.GetTypes() {
		if state == "ERROR" {
			first, _, _ := strings.Cut(p.GetReasons()[name], "\n")
			why, ok = max(why, first), true
		}
	}
	return cmp.Or(why, "no reason is told"), ok
}

// needsGateway tells whether others cannot reach what a cluster exports without one.
func needsGateway(s *mesh.Snapshot, c *mesh.Cluster) bool {
	needs := s.Memo("survey gateways", func() any {
		out := map[mesh.ClusterID]bool{}
		for name := range s.ServiceNames() {
			for service := range s.Services(name) {
				if service.Exported && !out[service.Cluster] && len(present(s, place{name, service.Cluster})) > 0 {
					out[service.Cluster] = apartFromOthers(s, service.Cluster)
				}
			}
		}
		return out
	}).(map[mesh.ClusterID]bool)
	return needs[c.ID]
}

// apartFromOthers tells whether a cluster shares no network with some other one.
func apartFromOthers(s *mesh.Snapshot, id mesh.ClusterID) bool {
	own := s.Cluster(id)
	if own == nil {
		return false
	}
	for other := range s.Clusters() {
		shared := slices.ContainsFunc(other.Networks, func(n mesh.NetworkRange) bool {
			return slices.ContainsFunc(own.Networks, func(o mesh.NetworkRange) bool { return o.Name == n.Name })
		})
		if other.ID != id && !shared {
			return true
		}
	}
	return false
}

// known is what was found of the services of a snapshot. It holds for a while, because time alone changes it slowly.
type known struct {
	of       *mesh.Snapshot
	at       time.Time
	services []judge.Service
}

const knownFor = 5 * time.Second

func (s *Survey) servicesNow(snapshot *mesh.Snapshot, now time.Time) []judge.Service {
	if s.known.of != snapshot || now.Sub(s.known.at) >= knownFor {
		s.known = known{snapshot, now, s.services(snapshot, now)}
	}
	return s.known.services
}

// services are what each region has of each, or had lately.
func (s *Survey) services(snapshot *mesh.Snapshot, now time.Time) (out []judge.Service) {
	type key struct{ service, region string }
	all := map[key]*judge.Presence{}
	drained := map[key]bool{} // false as soon as one cluster is not
	at := func(service mesh.ServiceName, c *mesh.Cluster) *judge.Presence {
		k := key{service.String(), c.Region}
		if all[k] == nil {
			all[k], drained[k] = &judge.Presence{Region: c.Region}, true
		}
		drained[k] = drained[k] && c.State == mesh.ClusterDrained
		return all[k]
	}
	for p, stock := range s.memory.stocks {
		if c := snapshot.Cluster(p.cluster); c != nil && !p.service.IsZero() {
			presence := at(p.service, c)
			presence.Want += stock.want(now)
			if c.State != mesh.ClusterDrained {
				presence.Healthy += stock.healthy()
			}
		}
	}
	for name := range snapshot.ServiceNames() {
		for service := range snapshot.Services(name) {
			if c := snapshot.Cluster(service.Cluster); c != nil {
				at(name, c) // it may be defined where it never ran, as one file for all clusters does
			}
		}
	}
	byName := map[string]*judge.Service{}
	for k, presence := range all {
		if byName[k.service] == nil {
			byName[k.service] = &judge.Service{Name: k.service}
		}
		presence.Drained = drained[k]
		byName[k.service].In = append(byName[k.service].In, *presence)
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		service := byName[name]
		slices.SortFunc(service.In, func(a, b judge.Presence) int { return cmp.Compare(a.Region, b.Region) })
		out = append(out, *service)
	}
	return out
}

// flows are the traffic with what is usual.
func (s *Survey) flows(t traffic) (out []judge.Flow) {
	for key, sum := range t.pairs {
		f := judge.Flow{
			Service: key.service, From: key.from, To: key.to, Requests: sum.requests, Failed: sum.errors, Callers: slices.Sorted(maps.Keys(sum.callers)),
		}
		if usual := s.usual[pair{key.service, key.from, ""}]; usual.p50 > 0 {
			f.Slower = max(0, time.Duration((sum.quantile(0.5)-usual.p50)*float64(time.Millisecond)))
		}
		out = append(out, f)
	}
	slices.SortFunc(out, func(a, b judge.Flow) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.From, b.From), cmp.Compare(a.To, b.To))
	})
	return out
}

func (s *Survey) plane(now time.Time) (out judge.Plane) {
	if heard := s.config.Replicas.LeaderHeard(); heard.IsZero() || now.Sub(heard) > leaderless {
		out.Leaderless = max(now.Sub(heard), leaderless)
	}
	for _, m := range s.config.Replicas.Members() {
		if !m.Voter {
			continue
		}
		out.Members++
		if age, _, ok := s.config.Board.Replica(m.ID, now); m.ID != s.config.ID && (!ok && now.Sub(s.began) > observe.ConnectedFor || ok && age > lostAfter) {
			out.Lost = append(out.Lost, m.ID)
		}
	}
	return out
}

// How long a leader or another replica may be silent: they speak every second at least, and an election takes less than two.
const (
	leaderless = 2 * time.Second
	lostAfter  = 3 * time.Second
)
