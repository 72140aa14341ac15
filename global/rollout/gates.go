package rollout

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/latency"
)

const (
	// few bad requests prove nothing, unless they are most of what a whole wave had.
	few = 3
	// sigmas is how far beyond chance a rise must be, for services that always fail a little.
	sigmas = 3
	// Latency is judged by its slowest twentieth, from timed requests on. A rise of less than slack is none.
	tail  = 0.05
	timed = 20
	slack = 100 * time.Millisecond
)

// gates compares each service by itself, because a small one would drown among the others, and keeps the worst of each gate.
func gates(r *pb.Rollout, seen tally, rejecting uint32, over bool) []*pb.Gate {
	part := 1.0 // of the counted requests that the wave alters: reports do not tell proxies apart
	if percent := r.Waves[r.Wave].Percent; percent > 0 {
		part = float64(percent) / 100
	}
	var out []*pb.Gate
	before := baseline(r)
	for _, service := range slices.Sorted(maps.Keys(seen)) {
		was, is := before[service], seen[service]
		for i, g := range []*pb.Gate{
			rise("refused", (*pb.ServiceCounts).GetRefused, was, is, part*r.Limits.GetRefused(), over),
			rise("failed", (*pb.ServiceCounts).GetFailed, was, is, part*r.Limits.GetFailed(), over),
			slowing(was, is, r.Limits.GetLatency(), part),
		} {
			if g.Service = service; i == len(out) {
				out = append(out, g)
			} else if g.Broken && !out[i].Broken || g.Broken == out[i].Broken && g.Now-g.Limit > out[i].Now-out[i].Limit {
				out[i] = g
			}
		}
	}
	limit := float64(r.Rejecting) + float64(r.Limits.GetRejected())
	return append(out, &pb.Gate{Name: "rejected", Before: float64(r.Rejecting), Now: float64(rejecting), Limit: limit, Broken: float64(rejecting) > limit})
}

func rise(name string, bad func(*pb.ServiceCounts) uint64, was, is *pb.ServiceCounts, points float64, over bool) *pb.Gate {
	all := func(c *pb.ServiceCounts) float64 { return float64(max(c.GetRequests(), bad(c), 1)) }
	usual, n := float64(bad(was))/all(was), float64(bad(is))
	g := &pb.Gate{Name: name, Before: 100 * usual, Now: 100 * n / all(is), Limit: 100*usual + points}
	chance := sigmas * math.Sqrt(usual*(1-usual)*all(is)*(1+all(is)/all(was)))
	g.Broken = g.Now > g.Limit && n-usual*all(is) > chance && (n >= few || over && g.Now >= 50)
	return g
}

func slowing(was, is *pb.ServiceCounts, factor, part float64) *pb.Gate {
	quantile := 1 - max(tail*part, min(few/float64(max(is.GetRequests(), 1)), 0.5))
	ms := func(c *pb.ServiceCounts) float64 {
		return latency.Quantile(c.GetLatencyCounts(), quantile).Seconds() * 1000
	}
	g := &pb.Gate{Name: "latency", Before: ms(was), Now: ms(is)}
	g.Limit = max(factor*g.Before, g.Before+float64(slack.Milliseconds()))
	g.Broken = g.Now > g.Limit && g.Before > 0 && is.GetRequests() >= timed
	return g
}

func sentence(g *pb.Gate, seen tally) string {
	c := seen[g.Service]
	bad, verb := c.GetFailed(), "failed"
	switch g.Name {
	case "rejected":
		return fmt.Sprintf("proxies that reject their configuration: %.0f (%.0f before, at most %.0f)", g.Now, g.Before, g.Limit)
	case "latency":
		return fmt.Sprintf("the slow requests to %s take %.0f ms (%.0f ms before, at most %.0f ms)", g.Service, g.Now, g.Before, g.Limit)
	case "refused":
		bad, verb = c.GetRefused(), "were refused"
	}
	return fmt.Sprintf("%d of %d requests to %s %s: %.3g %% (%.3g %% before, at most %.3g %%)", bad, max(bad, c.GetRequests()), g.Service, verb, g.Now, g.Before, g.Limit)
}
