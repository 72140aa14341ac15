package forecast

import (
	"maps"
	"math"

	"github.com/periplus-mesh/periplus/global/journey"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
)

// spread is where demands arrive, in requests a second.
type spread struct {
	services map[mesh.ServiceName]*arrived
	at       map[Source]float64 // what each service answers in each zone
}

// arrived is that of one service.
type arrived struct {
	flows     map[[2]string]float64 // from one region to another, or to ""
	endpoints map[*mesh.Endpoint]float64
	hurt      []string
}

func spreadOf(w *journey.World, demands []Demand) *spread {
	s := &spread{services: map[mesh.ServiceName]*arrived{}, at: map[Source]float64{}}
	for _, d := range demands {
		a, service := s.of(d.To.Service), d.To.Service.String()
		for caller, part := range callers(w, d.Source) {
			leg, rate := w.Leg(caller, d.To), part*d.Rate
			for _, at := range leg.Arrivals {
				if n := rate * at.Share; n > 0 {
					a.flows[[2]string{d.Cluster.Region, at.Endpoint.Locality.Region}] += n
					a.endpoints[at.Endpoint] += n
					s.at[Source{service, w.Snapshot.Cluster(at.Cluster), at.Endpoint.Locality.Zone}] += n
				}
			}
			if lost := rate * leg.Lost(); lost > 0 {
				a.flows[[2]string{d.Cluster.Region, ""}] += lost
				a.hurt = addSorted(a.hurt, d.called()+" in "+d.Cluster.Region)
			}
		}
	}
	return s
}

func (s *spread) of(service mesh.ServiceName) *arrived {
	if s.services[service] == nil {
		s.services[service] = &arrived{flows: map[[2]string]float64{}, endpoints: map[*mesh.Endpoint]float64{}}
	}
	return s.services[service]
}

// maxDepth is how far down a chain of calls a change is followed.
const maxDepth = 16

// settled is the spread in another world once the calls of each service have moved with the requests that cause them.
func settled(w *journey.World, demands []Demand, before *spread) *spread {
	after := spreadOf(w, demands)
	same := func(a, b float64) bool { return math.Abs(a-b) <= 1e-4*a }
	for last, depth := before, 0; depth < maxDepth && !maps.EqualFunc(last.at, after.at, same); depth++ {
		last, after = after, spreadOf(w, induced(demands, before, after))
	}
	return after
}

// induced are the demands once services answer elsewhere: a service calls others in proportion to what it answers. A caller that
// nobody asks, such as an ingress gateway, goes on as it does, because its users do not go away with a region.
func induced(demands []Demand, before, after *spread) (out []Demand) {
	answered, calls := map[string]float64{}, map[string]map[translate.Request]float64{}
	for source, rate := range before.at {
		answered[source.Service] += rate
	}
	for _, d := range demands {
		if had := before.at[d.Source]; had > 0 {
			if calls[d.Service] == nil {
				calls[d.Service] = map[translate.Request]float64{}
			}
			calls[d.Service][d.To] += d.Rate
			d.Rate *= min(after.at[d.Source]/had, 1)
		}
		out = append(out, d)
	}
	for source, rate := range after.at {
		if more := rate - before.at[source]; more > journey.Nothing {
			for to, all := range calls[source.Service] {
				out = append(out, Demand{source, to, all * more / answered[source.Service]})
			}
		}
	}
	return out
}

// leadingTo are the demands for a service, for its callers, and so on.
func leadingTo(demands []Demand, service string) (out []Demand) {
	of := map[string][]Demand{}
	for _, d := range demands {
		of[d.To.Service.String()] = append(of[d.To.Service.String()], d)
	}
	take := func(service string) {
		out = append(out, of[service]...)
		delete(of, service)
	}
	take(service)
	for i := 0; i < len(out); i++ {
		take(out[i].Service)
	}
	return out
}
