package route

import (
	"cmp"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/periplus-mesh/periplus/proxy/config"
)

// Table is a compiled route table. Immutable; the routes of a host are compiled when it is first asked for, for most hosts
// of a large mesh never are.
type Table struct {
	of    *config.RouteTable // nil: the empty one
	level *level
	exact index
	// What has a wildcard, the longest first, then by the name of the host.
	suffixes []wildcard // "*.suffix"
	prefixes []wildcard // "prefix.*"
	any      []wildcard // "*"; the first is meant
}

// level is what a table adds to each of its routes.
type level struct {
	headers          config.HeaderOps
	filters          config.Overrides
	mostSpecificWins bool
}

type host struct {
	of     *config.VirtualHost
	level  *level
	routes atomic.Pointer[[]*Route] // nil: not compiled yet
}

type wildcard struct {
	part string
	host *host
}

// Route is a route with everything that its table and virtual host add.
type Route struct {
	*config.Route
	VirtualHost  *config.VirtualHost
	Retry        *config.RetryPolicy // nil: none
	Destinations []Destination       // of Forward
	// Headers are for responses that the proxy makes itself.
	Headers config.HeaderOps
	// Filters have other settings, the most specific first.
	Filters []config.Overrides
}

// Destination is one weighted cluster of a route.
type Destination struct {
	Cluster     string
	Weight      uint32
	HostRewrite string
	Headers     config.HeaderOps
	Filters     []config.Overrides // like the route's
}

// Compile prepares t; nil is the empty table.
func Compile(t *config.RouteTable) *Table { return (*Table)(nil).Next(t) }

// Next is Compile, but takes over from the table before what is the same in both: it costs what changed.
func (t *Table) Next(now *config.RouteTable) *Table {
	out := &Table{of: now}
	if now == nil {
		return out
	}
	var old []*config.VirtualHost
	if t != nil && t.of != nil && t.level.same(now) {
		*out = *t
		out.of, old = now, t.of.VirtualHosts
	} else {
		out.level = &level{now.Headers, now.Filters, now.MostSpecificWins}
	}
	out.change(difference(old, now.VirtualHosts))
	return out
}

func (l *level) same(t *config.RouteTable) bool {
	return l.headers.Empty() && t.Headers.Empty() && len(l.filters)+len(t.Filters) == 0 && l.mostSpecificWins == t.MostSpecificWins
}

// difference walks two lists that are in the order of names. Most of them is the same, and is told so by the pointer.
func difference(old, now []*config.VirtualHost) (gone, come []*config.VirtualHost) {
	for len(old) > 0 && len(now) > 0 {
		switch {
		case old[0] == now[0]:
			old, now = old[1:], now[1:]
		case old[0].Name < now[0].Name:
			gone, old = append(gone, old[0]), old[1:]
		case old[0].Name > now[0].Name:
			come, now = append(come, now[0]), now[1:]
		default:
			gone, come, old, now = append(gone, old[0]), append(come, now[0]), old[1:], now[1:]
		}
	}
	return append(gone, old...), append(come, now...)
}

func (t *Table) change(gone, come []*config.VirtualHost) {
	hosts := make([]*host, 0, len(come))
	for _, v := range come {
		hosts = append(hosts, &host{of: v, level: t.level})
	}
	t.exact = t.exact.change(gone, hosts)
	left := make(map[*config.VirtualHost]bool, len(gone))
	for _, v := range gone {
		left[v] = true
	}
	for _, list := range []*[]wildcard{&t.suffixes, &t.prefixes, &t.any} {
		*list = slices.DeleteFunc(slices.Clone(*list), func(w wildcard) bool { return left[w.host.of] })
	}
	for _, h := range hosts {
		for _, domain := range h.of.Domains {
			t.addWildcard(unrooted(domain), h)
		}
	}
	for _, list := range [][]wildcard{t.suffixes, t.prefixes, t.any} {
		slices.SortFunc(list, func(a, b wildcard) int {
			return cmp.Or(len(b.part)-len(a.part), strings.Compare(a.host.of.Name, b.host.of.Name))
		})
	}
}

func (t *Table) addWildcard(domain string, h *host) {
	switch {
	case domain == "*":
		t.any = append(t.any, wildcard{"", h})
	case strings.HasPrefix(domain, "*"):
		t.suffixes = append(t.suffixes, wildcard{domain[1:], h})
	case strings.HasSuffix(domain, "*"):
		t.prefixes = append(t.prefixes, wildcard{domain[:len(domain)-1], h})
	}
}

// compiled are the routes of the host; two may compile them at the same time, which gives the same.
func (h *host) compiled() []*Route {
	if known := h.routes.Load(); known != nil {
		return *known
	}
	v := h.of
	if v.Whole != nil {
		v = v.Whole()
	}
	routes := make([]*Route, 0, len(v.Routes))
	for _, r := range v.Routes {
		routes = append(routes, h.level.compile(v, r))
	}
	h.routes.Store(&routes)
	return routes
}

func (l *level) compile(v *config.VirtualHost, r *config.Route) *Route {
	out := &Route{Route: r, VirtualHost: v, Headers: l.merge(&v.Headers, &r.Headers), Filters: present(r.Filters, v.Filters, l.filters)}
	if r.Forward == nil {
		return out
	}
	if out.Retry = r.Forward.Retry; out.Retry == nil {
		out.Retry = v.Retry
	}
	for i := range r.Forward.Clusters {
		c := &r.Forward.Clusters[i]
		rewrite := c.HostRewrite
		if rewrite == "" {
			rewrite = r.Forward.HostRewrite
		}
		out.Destinations = append(out.Destinations, Destination{
			Cluster: c.Name, Weight: c.Weight, HostRewrite: rewrite, Headers: l.merge(&v.Headers, &r.Headers, &c.Headers),
			Filters: present(c.Filters, r.Filters, v.Filters, l.filters),
		})
	}
	return out
}

// present leaves out what is empty.
func present(levels ...config.Overrides) (out []config.Overrides) {
	for _, l := range levels {
		if len(l) > 0 {
			out = append(out, l)
		}
	}
	return out
}

// merge puts the mutations in the order in which Envoy applies them: the most specific first, unless it shall win.
func (l *level) merge(levels ...*config.HeaderOps) (out config.HeaderOps) {
	levels = append([]*config.HeaderOps{&l.headers}, levels...)
	if !l.mostSpecificWins {
		slices.Reverse(levels)
	}
	for _, ops := range levels {
		out.Request = append(out.Request, ops.Request...)
		out.Response = append(out.Response, ops.Response...)
		out.RemoveRequest = append(out.RemoveRequest, ops.RemoveRequest...)
		out.RemoveResponse = append(out.RemoveResponse, ops.RemoveResponse...)
	}
	return out
}

// Match returns the route of a request, or nil: 404, flag NR.
func (t *Table) Match(r *Request) *Route {
	h := t.host(r.Authority)
	if h == nil {
		return nil
	}
	for _, route := range h.compiled() {
		if matchRoute(&route.Match, r) {
			return route
		}
	}
	return nil
}

// host finds the virtual host: exact, longest suffix, longest prefix, any.
func (t *Table) host(authority string) *host {
	if t.of == nil {
		return nil
	}
	if t.of.IgnorePort {
		authority = WithoutPort(authority)
	}
	authority = unrooted(lower(authority))
	if h := t.exact.get(authority); h != nil {
		return h
	}
	for i := range t.suffixes {
		if w := &t.suffixes[i]; len(authority) > len(w.part) && strings.HasSuffix(authority, w.part) {
			return w.host
		}
	}
	for i := range t.prefixes {
		if w := &t.prefixes[i]; len(authority) > len(w.part) && strings.HasPrefix(authority, w.part) {
			return w.host
		}
	}
	if len(t.any) > 0 {
		return t.any[0].host
	}
	return nil
}

// WithoutPort leaves the port off an authority; the brackets of an IPv6 address stay.
func WithoutPort(authority string) string {
	i := strings.LastIndexByte(authority, ':')
	if i < 0 || strings.IndexByte(authority[i:], ']') >= 0 {
		return authority
	}
	return authority[:i]
}

// unrooted leaves off the final dot of a fully qualified name: clients write it to spare DNS its search list.
// It allocates only where the dot stands before a port.
func unrooted(host string) string {
	if i := strings.LastIndexByte(host, ':'); i > 0 && host[i-1] == '.' {
		return host[:i-1] + host[i:]
	}
	return strings.TrimSuffix(host, ".")
}

// lower allocates only if there is something to change.
func lower(s string) string {
	for i := range len(s) {
		if 'A' <= s[i] && s[i] <= 'Z' {
			return strings.ToLower(s)
		}
	}
	return s
}

// Choose picks a destination by weight; random is uniform.
func (r *Route) Choose(random uint64) *Destination {
	if len(r.Destinations) == 1 {
		return &r.Destinations[0]
	}
	at := random % r.Forward.TotalWeight
	for i := range r.Destinations {
		if w := uint64(r.Destinations[i].Weight); at < w {
			return &r.Destinations[i]
		} else {
			at -= w
		}
	}
	return &r.Destinations[len(r.Destinations)-1]
}

// Routes are those that a request for an authority is tried against, in order; the caller must not write them.
func (t *Table) Routes(authority string) []*Route {
	if h := t.host(authority); h != nil {
		return h.compiled()
	}
	return nil
}
