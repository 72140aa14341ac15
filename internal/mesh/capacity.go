package mesh

import (
	"math"
	"strconv"
)

// CapacityLabel says of an endpoint how many requests a second it can take. It limits nothing: people are told how full it is.
const CapacityLabel = "periplus.io/capacity"

// Capacity is what the endpoint's [CapacityLabel] says; 0: nothing that is a positive number.
func (e *Endpoint) Capacity() float64 {
	text, declared := e.Labels[CapacityLabel]
	if !declared {
		return 0
	}
	if n, err := strconv.ParseFloat(text, 64); err == nil && n > 0 && !math.IsInf(n, 0) {
		return n
	}
	return 0
}

// Capacities are those of a service's healthy endpoints together, by region; 0 where one of them declares none.
func (s *Snapshot) Capacities(name ServiceName) map[string]float64 {
	out := map[string]float64{}
	for slice := range s.Endpoints(name) {
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			switch sum, seen := out[e.Locality.Region]; {
			case e.Health != Healthy, seen && sum == 0:
			case e.Capacity() == 0:
				out[e.Locality.Region] = 0
			default:
				out[e.Locality.Region] += e.Capacity()
			}
		}
	}
	return out
}
