package journey

import (
	"sync"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/shares"
)

// Leg is the way from a proxy to the endpoints of one destination.
type Leg struct {
	To         translate.Request
	Assignment translate.Assignment
	Shares     shares.Shares
	// Arrivals are the healthy endpoints at its end, also those that stand by. What their shares lack to 1 reaches nobody.
	Arrivals []Arrival
}

// Arrival is an endpoint that is reached, by itself or through a gateway.
type Arrival struct {
	Via      *translate.Placed // in the leg's assignment
	Cluster  mesh.ClusterID
	Endpoint *mesh.Endpoint
	Port     uint16
	Share    float64 // of the leg's requests
}

// Lost is the share that reaches no endpoint.
func (l *Leg) Lost() float64 {
	lost := 1.0
	for i := range l.Arrivals {
		lost -= l.Arrivals[i].Share
	}
	if lost < Nothing {
		return 0
	}
	return lost
}

// Nothing is what rounding leaves of a share.
const Nothing = 1e-9

type legKey struct {
	s    *mesh.Snapshot
	view translate.View
	to   translate.Request
}

// Leg says where a proxy's requests for a destination arrive. The caller must not write what it refers to.
func (w *World) Leg(from *Proxy, to translate.Request) Leg {
	return w.leg(w.seenBy(from), from.View, to)
}

func (w *World) leg(s *mesh.Snapshot, v translate.View, to translate.Request) Leg {
	v.Workload = ""
	if known, ok := w.legs[legKey{s, v, to}]; ok {
		return known
	}
	l := Leg{To: to, Assignment: translate.Assign(s, v, to)}
	l.Shares = shares.Of(l.Assignment)
	serverName := sync.OnceValue(func() string { return v.ServerName(s, to) })
	for i, level := range l.Assignment.Levels {
		for j := range level {
			switch via, share := &level[j], l.Shares.Endpoints[i][j]; {
			case via.Health != mesh.Healthy:
			case via.Gateway:
				for _, a := range w.behind(via, serverName()) {
					a.Via, a.Share = via, a.Share*share
					l.Arrivals = append(l.Arrivals, a)
				}
			default:
				l.Arrivals = append(l.Arrivals, Arrival{via, via.Cluster, w.endpoint(to.Service, via), via.Address.Port(), share})
			}
		}
	}
	w.legs[legKey{s, v, to}] = l
	return l
}

// behind is where a gateway sends the connections that ask for a server name.
func (w *World) behind(gateway *translate.Placed, serverName string) []Arrival {
	v := translate.View{Role: translate.Gateway, Cluster: gateway.Cluster, Network: gateway.Network}
	to, ok := v.ParseRequestName(serverName)
	if !ok {
		return nil
	}
	return w.leg(w.Snapshot.SeenBy(gateway.Cluster, ""), v, to).Arrivals
}
