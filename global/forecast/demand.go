// Package forecast says what would become of the requests of this moment in another mesh: one that has lost something
// ([Simulate]), or has other policies ([Impact]).
//
//	load reports -> Demands -> package journey, on the mesh as it is and as it would be -> the difference
//
// Both sides are computed in the same way, so that what the model does not know of proxies is no difference. Pure.
package forecast

import (
	"cmp"
	"iter"
	"slices"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/journey"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
	"github.com/periplus-mesh/periplus/internal/translate"
)

// Demand is what the proxies of one service in one zone send to one destination.
type Demand struct {
	Source
	To   translate.Request
	Rate float64 // requests a second
}

// Source is a service in a zone.
type Source struct {
	Service string
	Cluster *mesh.Cluster
	Zone    string
}

// Present is the mesh of a moment with what its agents report.
type Present struct {
	*journey.World
	Demands []Demand // the greatest first
	Unheard []string // clusters
}

// Observe adds up the latest load reports of each cluster, of which the last is the newest.
func Observe(s *mesh.Snapshot, reports map[mesh.ClusterID][]*pb.LoadReport) *Present {
	var proxies []*journey.Proxy
	p := new(Present)
	for c := range s.Clusters() {
		own := reports[c.ID]
		if len(own) == 0 {
			p.Unheard = append(p.Unheard, string(c.ID))
			continue
		}
		proxies = append(proxies, journey.Proxies(c, own[len(own)-1])...)
		p.Demands = append(p.Demands, demands(s, c, own)...)
	}
	slices.SortStableFunc(p.Demands, func(a, b Demand) int { return cmp.Compare(b.Rate, a.Rate) })
	p.World = journey.NewWorld(s, proxies)
	return p
}

func demands(s *mesh.Snapshot, c *mesh.Cluster, reports []*pb.LoadReport) (out []Demand) {
	seconds, places := 0.0, map[Demand]int{}
	for _, report := range reports {
		seconds += float64(report.GetWindowMs()) / 1000
	}
	view := translate.View{Role: translate.Sidecar, Cluster: c.ID}
	for _, report := range reports {
		for _, row := range report.GetRows() {
			d := Demand{
				Source: Source{row.GetCaller(), c, row.GetSourceZone()},
				To:     translate.Request{Service: meshpb.DecodeServiceName(row.GetService()), Port: uint16(row.GetPort()), Subset: row.GetSubset()},
			}
			at, known := places[d]
			if !known {
				at = len(out)
				places[d], out = at, append(out, d)
			}
			out[at].Rate += float64(row.GetRequests()) / max(seconds, 1)
		}
	}
	for i := range out {
		if ports := view.Ports(s, out[i].To.Service); len(ports) == 0 {
			out[i].Rate = 0 // no service of the mesh
		} else if out[i].To.Port == 0 {
			out[i].To.Port = ports[0].Port
		}
	}
	return slices.DeleteFunc(out, func(d Demand) bool { return d.Rate == 0 })
}

// callers yields one proxy of each kind that a source has, with the share of its proxies that are of that kind.
func callers(w *journey.World, from Source) iter.Seq2[*journey.Proxy, float64] {
	return func(yield func(*journey.Proxy, float64) bool) {
		all := w.Callers(from.Cluster, from.Zone, from.Service)
		for total := len(all); len(all) > 0; {
			first, n := all[0], len(all)
			all = slices.DeleteFunc(all, func(p *journey.Proxy) bool { return p.View == first.View && p.Identity == first.Identity })
			if !yield(first, float64(n-len(all))/float64(total)) {
				return
			}
		}
	}
}

func (s Source) called() string { return cmp.Or(s.Service, "a caller without a name") }

// addSorted adds a text to a sorted set.
func addSorted(set []string, text string) []string {
	if at, found := slices.BinarySearch(set, text); !found {
		return slices.Insert(set, at, text)
	}
	return set
}
