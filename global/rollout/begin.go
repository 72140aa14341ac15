package rollout

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// Begin returns the stage in which the wave r.Wave has the policies too, and notes in r how that wave did without them.
func Begin(s *mesh.Snapshot, last *mesh.Stage, r *pb.Rollout, reports Reports, now time.Time) *mesh.Stage {
	w := r.Waves[r.Wave]
	next := &mesh.Stage{Policies: last.Policies, Replaced: last.Replaced, Clusters: slices.Clone(last.Clusters), Proxies: slices.Clone(last.Proxies), Rest: last.Rest}
	type group struct {
		had     int
		waiting []uint64
	}
	services := map[string]group{}
	for _, name := range w.Clusters {
		c := mesh.ClusterID(name)
		if w.Percent == 0 {
			next.Clusters = append(next.Clusters, c)
		}
		for _, p := range proxiesOf(reports, c) {
			g := services[p.GetService()]
			if last.Reaches(c, p.GetId()) {
				g.had++
			} else {
				g.waiting = append(g.waiting, mesh.ProxyHash(c, p.GetId()))
			}
			services[p.GetService()] = g
		}
	}
	for _, g := range services {
		if w.Percent > 0 { // of each service and rounded up, so that no service is missing from the sample
			slices.Sort(g.waiting)
			g.waiting = g.waiting[:max(0, ((g.had+len(g.waiting))*int(w.Percent)+99)/100-g.had)]
			next.Proxies = append(next.Proxies, g.waiting...)
		}
		w.Proxies += uint32(len(g.waiting))
	}
	slices.Sort(next.Clusters)
	slices.Sort(next.Proxies)
	before := scopeOf(s, r).count(reports)
	w.BeganMs, r.Baseline, r.Rejecting, r.Reason = now.UnixMilli(), nil, rejecting(w, reports), ""
	for _, service := range slices.Sorted(maps.Keys(before)) {
		r.Baseline = append(r.Baseline, before[service])
	}
	next.Rollout = Marshal(r)
	return next
}

// Marshal is how a rollout is stored.
func Marshal(r *pb.Rollout) []byte {
	data, err := proto.Marshal(r)
	if err != nil {
		panic(err) // its texts came out of messages
	}
	return data
}

// Unmarshal reads a stored rollout; nil: there is none.
func Unmarshal(data []byte) *pb.Rollout {
	r := new(pb.Rollout)
	if proto.Unmarshal(data, r) != nil || int(r.Wave) >= len(r.Waves) {
		return nil
	}
	return r
}

// Who says for people whom a wave reaches.
func Who(w *pb.Wave) string {
	if w.GetPercent() > 0 {
		return fmt.Sprintf("%d %% of the proxies", w.GetPercent())
	}
	return strings.Join(w.GetClusters(), ", ")
}
