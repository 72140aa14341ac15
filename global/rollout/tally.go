package rollout

import (
	"maps"
	"slices"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/latency"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// scope is the requests that a wave can alter: those to the watched services that its clusters send or its regions answer.
type scope struct{ services, clusters, regions []string }

func scopeOf(s *mesh.Snapshot, r *pb.Rollout) scope {
	out := scope{services: r.Services}
	for _, name := range r.Waves[r.Wave].Clusters {
		if c := s.Cluster(mesh.ClusterID(name)); c != nil {
			out.clusters, out.regions = append(out.clusters, name), append(out.regions, c.Region)
		}
	}
	return out
}

// tally counts by service.
type tally map[string]*pb.ServiceCounts

func (t tally) requests() (n uint64) {
	for _, c := range t {
		n += c.Requests
	}
	return n
}

func (s scope) count(reports Reports) tally {
	t := tally{}
	for c, own := range reports {
		for _, report := range own {
			s.add(t, c, report)
		}
	}
	return t
}

func (s scope) add(t tally, reporter mesh.ClusterID, report *pb.LoadReport) {
	inside := slices.Contains(s.clusters, string(reporter))
	of := func(name *pb.ServiceName, concerned bool) *pb.ServiceCounts {
		service := name.GetName() + "." + name.GetNamespace()
		if _, watched := slices.BinarySearch(s.services, service); !concerned || !watched && len(s.services) > 0 {
			return nil
		}
		if t[service] == nil {
			t[service] = &pb.ServiceCounts{Service: service, LatencyCounts: make([]uint64, latency.Buckets)}
		}
		return t[service]
	}
	for _, row := range report.GetRows() {
		if c := of(row.GetService(), inside || slices.Contains(s.regions, row.GetDestinationRegion())); c != nil {
			c.Requests, c.Failed = c.Requests+row.GetRequests(), c.Failed+row.GetErrors()
			for i, n := range row.GetLatencyCounts()[:min(len(row.GetLatencyCounts()), latency.Buckets)] {
				c.LatencyCounts[i] += n
			}
		}
	}
	for _, r := range report.GetRefusals() {
		if c := of(r.GetService(), inside); c != nil {
			if c.Refused += r.GetRequests(); r.GetReason() == "no_route" { // no proxy counts them among what it sent
				c.Requests += r.GetRequests()
			}
		}
	}
}

// rejecting counts the proxies of a wave's clusters that refuse their newest configuration.
func rejecting(w *pb.Wave, reports Reports) (n uint32) {
	for _, c := range w.Clusters {
		for _, p := range proxiesOf(reports, mesh.ClusterID(c)) {
			if slices.Contains(slices.Collect(maps.Values(p.GetTypes())), "ERROR") {
				n++
			}
		}
	}
	return n
}
