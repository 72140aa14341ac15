package journey

import (
	"cmp"
	"fmt"
	"net/http"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/proxy/authz"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/config/downstream"
	"github.com/periplus-mesh/periplus/proxy/config/field"
	"github.com/periplus-mesh/periplus/proxy/route"
)

// Request is what is asked.
type Request struct {
	// To is the host and port; port 0 of a gateway at the edge is its first. With a subset, routes are passed by.
	To        translate.Request
	Authority string // "": the host
	Method    string // "": GET
	Path      string // with its query; "": /
	Headers   Headers
}

// Headers are names and values.
type Headers [][2]string

// Len implements route.Headers.
func (h Headers) Len() int { return len(h) }

// At implements route.Headers.
func (h Headers) At(i int) (name, value string) { return h[i][0], h[i][1] }

// Journey is what becomes of a request.
type Journey struct {
	From  *Proxy
	Asked string // for people
	Steps []*pb.JourneyStep
	Parts []Part
	// Ends have the share of each way to end; the shares sum to 1.
	Ends map[End]float64
}

// Part is the share of the requests that takes one leg.
type Part struct {
	Leg
	Share float64
	Ends  []End // at each of its arrivals
}

// Kinds of ends.
const (
	Delivered = "delivered"
	Answered  = "answered"
	Denied    = "denied"
	NoRoute   = "no_route"
	Failed    = "failed"
)

// End is how a request ends.
type End struct {
	Kind     string
	Status   int // that a proxy answers; 0: none does, or it is TCP
	Reason   string
	Revision uint64 // of the policy that decides; 0: none
	// Depends: a request of the same caller with another path, method or header may end otherwise.
	Depends bool
}

// Bad tells whether the caller gets an error from the mesh.
func (e End) Bad() bool {
	return e.Kind != Delivered && (e.Kind != Answered || e.Status >= http.StatusBadRequest)
}

// trip is a Journey while it is made.
type trip struct {
	Journey
	w    *World
	s    *mesh.Snapshot // as the caller has it
	view translate.View
	q    *route.Request // nil: it is a TCP connection
}

// anywhere is the address of listeners that are only read.
const anywhere = "127.0.0.1"

// Follow says what the proxies do with a request.
func (w *World) Follow(from *Proxy, r Request) *Journey {
	t := w.begin(from, r)
	port, known := t.view.Port(t.s, r.To)
	switch {
	case r.To.Subset != "":
		t.travel(r.To, 1, t.q)
	case from.View.Role == translate.Ingress:
		t.enter(r)
	case !known:
		t.end(1, End{Kind: NoRoute, Status: http.StatusNotFound, Reason: fmt.Sprintf("port %d of %s is not offered to this caller", r.To.Port, r.To.Service)})
	case port.Protocol == mesh.TCP:
		t.connect(r)
	default:
		t.policies(r.To)
		host := downstream.VirtualHost(field.New(), envoy.VirtualHost(t.s, t.view, r.To))
		host.Domains = []string{"*"} // which host is meant is settled
		t.route(&config.RouteTable{VirtualHosts: []*config.VirtualHost{host}})
	}
	return &t.Journey
}

// Straight says what becomes of a request that routes have led to a destination.
func (w *World) Straight(from *Proxy, r Request) *Journey {
	t := w.begin(from, r)
	t.travel(r.To, 1, t.q)
	return &t.Journey
}

func (w *World) begin(from *Proxy, r Request) *trip {
	t := &trip{Journey: Journey{From: from, Ends: map[End]float64{}}, w: w, s: w.seenBy(from), view: from.Whole()}
	t.q = &route.Request{Authority: cmp.Or(r.Authority, r.To.Service.String()), Method: cmp.Or(r.Method, http.MethodGet), Scheme: "http", Headers: r.Headers}
	t.q.SetPath(cmp.Or(r.Path, "/"))
	t.Asked = t.q.Method + " " + t.q.Authority + cmp.Or(r.Path, "/")
	if port, _ := t.view.Port(t.s, r.To); port.Protocol == mesh.TCP {
		t.withoutHTTP(r.To)
	}
	return t
}

func (t *trip) withoutHTTP(to translate.Request) {
	t.q, t.Asked = nil, fmt.Sprintf("TCP %s:%d", to.Service, to.Port)
}

func (t *trip) step(kind, format string, args ...any) {
	t.Steps = append(t.Steps, &pb.JourneyStep{Kind: kind, Text: fmt.Sprintf(format, args...)})
}

func (t *trip) end(share float64, e End) {
	if t.q == nil {
		e.Status = 0
	}
	if share > Nothing {
		t.Ends[e] += share
	}
}

func (t *trip) policies(to translate.Request) {
	for _, p := range t.view.InForce(t.s, to) {
		t.Steps = append(t.Steps, &pb.JourneyStep{Kind: "policy", Text: fmt.Sprintf("%s %s/%s", p.Kind, p.Namespace, p.Name), Revision: p.Revision})
	}
}

// connect follows a connection to a sidecar's listener for a TCP port number.
func (t *trip) connect(r Request) {
	to := r.To
	if first, ok := t.view.TCPService(t.s, to.Port); ok && first.Service != to.Service {
		t.step("route", "port %d belongs to %s, which is in the caller's namespace or had it first", to.Port, first.Service)
		to = first
	}
	t.policies(to)
	l := downstream.Listener(field.New(), envoy.OutboundTCP(t.s, t.view, anywhere, to))
	t.chain(l.Chain(&config.Arrival{TLS: l.TLSInspector, ServerName: route.WithoutPort(r.Authority)}), to)
}

// enter follows a request from outside into a gateway at the edge.
func (t *trip) enter(r Request) {
	declared := t.view.Declared()
	for _, name := range envoy.IngressListeners(t.s, t.view) {
		l := downstream.Listener(field.New(), envoy.Ingress(t.s, t.view, name))
		if r.To.Port == 0 || l.Address.Port() == declared.Bound(r.To.Port) {
			t.chain(l.Chain(&config.Arrival{Destination: l.Address, TLS: l.TLSInspector, ServerName: r.To.Service.String()}), r.To)
			return
		}
	}
	t.end(1, End{Kind: NoRoute, Reason: "no Gateway opens that port at this gateway"})
}

func (t *trip) chain(c *config.FilterChain, to translate.Request) {
	if c == nil || c.TCP == nil && t.q == nil {
		t.end(1, End{Kind: NoRoute, Reason: "no server of the port is for this name"})
		return
	}
	if c.TCP != nil {
		t.withoutHTTP(to)
	} else if c.TLS != nil {
		t.q.Scheme = "https"
	}
	switch e := doorOf(t.s, c).admit(new(authz.Peer), t.q); {
	case e.Bad():
		t.end(1, e)
	case c.TCP != nil:
		for _, d := range c.TCP.Clusters {
			next, _ := t.view.ParseRequestName(d.Name)
			t.travel(next, float64(d.Weight)/float64(c.TCP.TotalWeight), nil)
		}
	default:
		t.route(downstream.RouteTable(field.New(), envoy.IngressRoutes(t.s, t.view, c.HTTP.RouteName)))
	}
}

// travel takes a share of the requests to a destination; q is the request as it leaves.
func (t *trip) travel(to translate.Request, share float64, q *route.Request) {
	fail := func(share float64, format string, args ...any) {
		t.end(share, End{Kind: Failed, Status: http.StatusServiceUnavailable, Reason: fmt.Sprintf(format, args...)})
	}
	switch _, known := t.view.Port(t.s, to); {
	case share <= Nothing:
	case !known:
		fail(share, "the route leads to %s port %d, which nobody offers to this caller", to.Service, to.Port)
	case !t.view.Exists(t.s, to):
		fail(share, "no DestinationRule defines subset %q of %s", to.Subset, to.Service)
	case to.Service.Outside() && len(t.view.Places(t.s, to)) > 0:
		t.end(share, End{Kind: Delivered, Reason: fmt.Sprintf("%s is outside of the mesh", to.Service)})
	default:
		part, peer := Part{Leg: t.w.Leg(t.From, to), Share: share}, new(authz.Peer)
		if t.view.MeshTLS(t.s, to.Service, t.view.Traffic(t.s, to).TLS) {
			peer.ID, peer.TLS = t.From.Identity, true
		}
		for _, a := range part.Arrivals {
			e := t.w.door(to.Service, &a).admit(peer, q)
			part.Ends = append(part.Ends, e)
			t.end(share*a.Share, e)
		}
		fail(share*part.Lost(), "no healthy endpoint of %s can be reached", destination(to))
		t.Parts = append(t.Parts, part)
	}
}

func destination(to translate.Request) string {
	if to.Subset != "" {
		return to.Service.String() + " subset " + to.Subset
	}
	return to.Service.String()
}
