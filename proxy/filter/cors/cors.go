// Package cors answers browsers that ask whether a page of another origin may make a request, and tells them that it may
// read the response (Fetch standard, "CORS protocol"), as Envoy's CORS filter.
//
// The policies are those of the route: what one does not say, the next less specific says.
package cors

import (
	"context"
	"math/rand/v2"
	"net/http"

	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/filter"
	"github.com/periplus-mesh/periplus/proxy/route"
)

// Filter has no settings of its own.
type Filter struct{}

// Policy says which origins may do what. Made by DecodePolicy; what is zero is not said.
type Policy struct {
	origins                           []*config.StringMatch
	methods, headers, exposes, maxAge string
	credentials, private, forwards    *bool
	enabled                           uint32 // parts per million of the requests
}

// Request implements filter.Filter.
func (Filter) Request(_ context.Context, r *filter.Request) bool {
	if r.Destination == nil {
		return true
	}
	policies := policies(filter.Settings[*Policy](r))
	if len(policies) == 0 || rand.Uint32N(1_000_000) >= policies[0].enabled {
		return true
	}
	origin, _ := r.Value("origin")
	if origin == "" {
		return true
	}
	allowed := policies.allow(origin)
	if allowed {
		set(r, "access-control-allow-origin", origin)
		policies.credit(r)
		set(r, "access-control-expose-headers", policies.text(func(p *Policy) string { return p.exposes }))
	}
	asked := policies.answered(r.Request, allowed)
	if asked == "" {
		return true
	}
	policies.preflight(r, asked)
	return r.Answer(http.StatusOK, "", "cors_response")
}

// answered is the method that a preflight asks about, if the proxy answers it; else "".
func (ps policies) answered(r *route.Request, allowed bool) string {
	if r.Method != http.MethodOptions || !allowed && ps.truth(true, func(p *Policy) *bool { return p.forwards }) {
		return ""
	}
	asked, _ := r.Value("access-control-request-method")
	return asked
}

// Answers tells whether a route's own policy for the filter of a name answers a request, for who foretells requests.
func Answers(of *route.Route, name string, r *route.Request) bool {
	p, ok := of.Route.Filters[name].Settings.(*Policy)
	origin, _ := r.Value("origin")
	return ok && of.Forward != nil && origin != "" && policies{p}.answered(r, policies{p}.allow(origin)) != ""
}

// preflight makes the answer to whoever asks before the request itself.
func (ps policies) preflight(r *filter.Request, method string) {
	ps.credit(r)
	headers, _ := r.Value("access-control-request-headers")
	set(r, "access-control-allow-methods", asAsked(ps.text(func(p *Policy) string { return p.methods }), method))
	set(r, "access-control-allow-headers", asAsked(ps.text(func(p *Policy) string { return p.headers }), headers))
	set(r, "access-control-max-age", ps.text(func(p *Policy) string { return p.maxAge }))
	if private, _ := r.Value("access-control-request-private-network"); private == "true" && ps.truth(false, func(p *Policy) *bool { return p.private }) {
		set(r, "access-control-allow-private-network", "true")
	}
}

// credit says whether a page may send cookies and the like.
func (ps policies) credit(r *filter.Request) {
	if ps.truth(false, func(p *Policy) *bool { return p.credentials }) {
		set(r, "access-control-allow-credentials", "true")
	}
}

// asAsked: "*" allows what was asked for, because browsers take it literally when there are credentials.
func asAsked(allowed, asked string) string {
	if allowed == "*" {
		return asked
	}
	return allowed
}

func set(r *filter.Request, name, value string) {
	if value != "" {
		r.Response.Replace(name, value)
	}
}

// policies are those that hold for a request, the most specific first.
type policies []*Policy

// allow asks the first that names origins.
func (ps policies) allow(origin string) bool {
	for _, p := range ps {
		if len(p.origins) == 0 {
			continue
		}
		for _, m := range p.origins {
			if m.Match("*") || m.Match(origin) {
				return true
			}
		}
		return false
	}
	return false
}

func (ps policies) text(of func(*Policy) string) string {
	for _, p := range ps {
		if said := of(p); said != "" {
			return said
		}
	}
	return ""
}

func (ps policies) truth(otherwise bool, of func(*Policy) *bool) bool {
	for _, p := range ps {
		if said := of(p); said != nil {
			return *said
		}
	}
	return otherwise
}
