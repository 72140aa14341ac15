package journey

import (
	"cmp"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/filter/cors"
	"github.com/periplus-mesh/periplus/proxy/filter/fault"
	"github.com/periplus-mesh/periplus/proxy/route"
)

// route follows the request through the caller's routes and filters.
func (t *trip) route(routes *config.RouteTable) {
	table := route.Compile(routes)
	all := table.Routes(t.q.Authority)
	t.tell(all)
	r := table.Match(t.q)
	if r == nil {
		t.end(1, End{Kind: NoRoute, Status: http.StatusNotFound, Reason: "no route matches", Depends: len(all) > 0})
		return
	}
	if cors.Answers(r, envoy.CORSFilter, t.q) {
		t.end(1, End{Kind: Answered, Status: http.StatusOK, Reason: "the route's CORS policy answers the preflight", Depends: true})
		return
	}
	switch left := t.faults(r); {
	case r.Direct != nil:
		t.end(left, End{Kind: Answered, Status: r.Direct.Status, Reason: "the route has a direct response", Depends: true})
	case r.Redirect != nil:
		t.end(left, End{Kind: Answered, Status: r.Redirect.Status, Reason: "the route redirects to " + r.Location(t.q), Depends: true})
	case r.Forward != nil:
		t.forward(r, left)
	}
}

// tell names the routes up to the one that matches, and what the request lacks for each of the others.
func (t *trip) tell(all []*route.Route) {
	for _, r := range all {
		if forRetries(&r.Match) {
			continue
		}
		var wanted, missed []string
		for text, condition := range conditions(&r.Match) {
			if wanted = append(wanted, text); !route.Matches(condition, t.q) {
				missed = append(missed, text)
			}
		}
		called := "a route"
		if r.Name != "" {
			called = "route " + strconv.Quote(r.Name)
		}
		if len(missed) == 0 {
			t.step("route", "%s takes %s", called, cmp.Or(strings.Join(wanted, " and "), "every request"))
			return
		}
		t.step("skipped", "%s needs %s", called, strings.Join(missed, " and "))
	}
}

// forRetries tells the twin that translation puts before a route, to repeat unsafe methods less: nobody wrote it.
func forRetries(m *config.RouteMatch) bool {
	const safeMethods = 3
	other := func(h config.HeaderMatch) bool { return h.Name != ":method" || !h.Invert }
	return len(m.Headers) >= safeMethods && !slices.ContainsFunc(m.Headers[len(m.Headers)-safeMethods:], other)
}

// faults returns the share of the requests that is not aborted.
func (t *trip) faults(r *route.Route) float64 {
	f, ok := r.Route.Filters[envoy.FaultFilter].Settings.(*fault.Filter)
	if !ok {
		return 1
	}
	odds := f.Odds()
	if odds.Delayed > 0 {
		t.step("filter", "a fault delays %s by %v", Percent(odds.Delayed), odds.Delay)
	}
	if odds.Aborted > 0 {
		t.step("filter", "a fault aborts %s", Percent(odds.Aborted))
	}
	e := End{Kind: Failed, Status: odds.Status, Reason: "the route injects a fault", Depends: true}
	if odds.GRPC > 0 {
		e.Reason += fmt.Sprintf(", gRPC status %d", odds.GRPC)
	}
	t.end(odds.Aborted, e)
	return 1 - odds.Aborted
}

func (t *trip) forward(r *route.Route, share float64) {
	q := *t.q
	if path := r.RewritePath(t.q); path != "" {
		q.SetPath(path)
		t.step("filter", "the path becomes %s", path)
	}
	if host := r.Forward.HostRewrite; host != "" {
		t.step("filter", "the host becomes %s", host)
	}
	for _, mirror := range r.Forward.Mirrors {
		to, _ := t.view.ParseRequestName(mirror.Cluster)
		t.step("filter", "%s are copied to %s", Percent(float64(mirror.Permillion)/1e6), destination(to))
	}
	if r.Forward.Timeout > 0 {
		t.step("filter", "the timeout is %v", r.Forward.Timeout)
	}
	if len(r.Forward.Hash) > 0 {
		t.step("filter", "a hash of the request chooses among the endpoints")
	}
	for _, d := range r.Destinations {
		to, _ := t.view.ParseRequestName(d.Cluster)
		q.Authority = cmp.Or(d.HostRewrite, t.q.Authority)
		t.travel(to, share*float64(d.Weight)/float64(r.Forward.TotalWeight), &q)
	}
}

// conditions yields each part of a match in words, and as a match of its own.
func conditions(m *config.RouteMatch) iter.Seq2[string, *config.RouteMatch] {
	return func(yield func(string, *config.RouteMatch) bool) {
		if text := pathText(&m.Path); text != "" && !yield(text, &config.RouteMatch{Path: m.Path}) {
			return
		}
		for i, h := range m.Headers {
			what, pseudo := strings.CutPrefix(h.Name, ":")
			if !pseudo {
				what = "header " + what
			}
			if h.Invert {
				what = "no " + what
			}
			if !yield(what+valueText(h.Value), &config.RouteMatch{Headers: m.Headers[i : i+1]}) {
				return
			}
		}
		for i, q := range m.Query {
			if !yield("parameter "+q.Name+valueText(q.Value), &config.RouteMatch{Query: m.Query[i : i+1]}) {
				return
			}
		}
	}
}

func pathText(m *config.PathMatch) string {
	switch {
	case m.Kind == config.PathRegex:
		return "path like " + m.Regex.String()
	case m.Kind == config.PathExact:
		return "path " + m.Value
	case len(m.Value) > 1:
		return "path prefix " + m.Value
	}
	return ""
}

func valueText(m *config.StringMatch) string {
	switch {
	case m == nil:
		return ""
	case m.Kind == config.StringRegex:
		return " like " + m.Regex.String()
	case m.Kind == config.StringPrefix:
		return " with prefix " + strconv.Quote(m.Value)
	}
	return " " + strconv.Quote(m.Value)
}
