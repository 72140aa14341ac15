package forecast

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/journey"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// states of a service, the worst first.
var states = []string{"fails", "overloaded", "tight", "holds", "unchanged"}

const (
	tight   = 0.9 // of the capacity
	maxLoad = 1000
	trickle = 1e-6 // requests a second that come of rounding
)

// Simulate says who takes the requests without some things and under another load. Its errors are the request's.
func Simulate(p *Present, r *pb.SimulateRequest) (*pb.Simulation, error) {
	load := cmp.Or(r.GetLoad(), 1)
	if math.IsNaN(load) || load < 0 || load > maxLoad {
		return nil, fmt.Errorf("load %v: want a factor above 0, at most %d", load, maxLoad)
	}
	left, err := without(p.Snapshot, r.GetWithout())
	if err != nil {
		return nil, err
	}
	demands := p.Demands
	if r.GetService() != "" {
		demands = leadingTo(demands, r.GetService())
	}
	before := spreadOf(p.World, demands)
	after := settled(journey.NewWorld(left, p.Proxies), demands, before)
	out := &pb.Simulation{Unheard: p.Unheard}
	for name, was := range before.services {
		if r.GetService() == "" || r.GetService() == name.String() {
			out.Services = append(out.Services, compare(left, name, was, after.of(name), load))
		}
	}
	slices.SortFunc(out.Services, func(a, b *pb.SimulatedService) int {
		return cmp.Or(slices.Index(states, a.State)-slices.Index(states, b.State), cmp.Compare(a.Service, b.Service))
	})
	out.Verdict = verdict(out.Services)
	return out, nil
}

func compare(left *mesh.Snapshot, name mesh.ServiceName, before, after *arrived, load float64) *pb.SimulatedService {
	out := &pb.SimulatedService{Service: name.String(), Hurt: after.hurt}
	regions := map[string]*pb.SimulatedRegion{}
	region := func(name string) *pb.SimulatedRegion {
		if regions[name] == nil {
			regions[name] = &pb.SimulatedRegion{Region: name}
		}
		return regions[name]
	}
	pairs := maps.Clone(before.flows)
	maps.Copy(pairs, after.flows)
	for _, pair := range slices.SortedFunc(maps.Keys(pairs), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		f := &pb.SimulatedFlow{From: pair[0], To: pair[1], Before: before.flows[pair], After: load * after.flows[pair]}
		out.Flows, out.Asked = append(out.Flows, f), out.Asked+f.After
		if f.To == "" {
			out.Failed += f.After
			continue
		}
		region(f.To).Before += f.Before
		region(f.To).After += f.After
	}
	for slice := range left.Endpoints(name) {
		for i := range slice.Endpoints {
			if e := &slice.Endpoints[i]; e.Health == mesh.Healthy {
				r := region(e.Locality.Region)
				if r.Endpoints++; e.Capacity() > 0 {
					r.Used = max(r.Used, load*after.endpoints[e]/e.Capacity())
				}
			}
		}
	}
	changed := len(before.endpoints) != len(after.endpoints)
	for _, name := range slices.Sorted(maps.Keys(regions)) {
		r := regions[name]
		out.Regions, changed = append(out.Regions, r), changed || math.Abs(r.After-r.Before) > trickle
		if more := r.After - load*r.Before; more > trickle {
			out.Moved += more
		}
	}
	used := fullest(out).GetUsed()
	out.State = states[slices.Index([]bool{out.Failed > trickle, used > 1+journey.Nothing, used > tight, changed, true}, true)]
	return out
}

// fullest is nil for a service that is nowhere.
func fullest(s *pb.SimulatedService) (out *pb.SimulatedRegion) {
	for _, r := range s.Regions {
		if out == nil || r.Used > out.Used {
			out = r
		}
	}
	return out
}

func verdict(all []*pb.SimulatedService) string {
	if len(all) == 0 {
		return "No requests are reported, so nothing can be said."
	}
	worst := all[0]
	if worst.State == "fails" {
		return fmt.Sprintf("%s of the requests to %s would fail, because no endpoint is left for them.", journey.Percent(worst.Failed/worst.Asked), worst.Service)
	}
	full := slices.MaxFunc(all, func(a, b *pb.SimulatedService) int { return cmp.Compare(fullest(a).GetUsed(), fullest(b).GetUsed()) })
	switch r := fullest(full); {
	case worst.State == "overloaded":
		return fmt.Sprintf("%s would be overloaded in %s, at %.0f %% of its capacity.", full.Service, r.Region, 100*r.Used)
	case r.GetUsed() == 0:
		return "Every request would find an endpoint. How full they would be is not known, because none has the label " + mesh.CapacityLabel + "."
	default:
		return fmt.Sprintf("Every request would find an endpoint. The fullest would be %s in %s, at %.0f %% of its capacity.", full.Service, r.Region, 100*r.Used)
	}
}
