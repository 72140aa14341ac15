package survey

import (
	"maps"
	"slices"
	"strings"
	"time"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/history"
	"github.com/periplus-mesh/periplus/global/observe"
	"github.com/periplus-mesh/periplus/internal/judge"
	"github.com/periplus-mesh/periplus/internal/latency"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

const (
	// recent is how far back the judgement looks: two reports of each agent.
	recent = 4 * time.Second
	// apart is the least time between two reports of an agent. Replicas share each of them several times.
	apart = time.Second
)

// reports are those of the last step of the history.
type reports struct {
	all map[mesh.ClusterID][]timed
}

type timed struct {
	at     time.Time
	report *pb.LoadReport
}

func (r *reports) take(view map[mesh.ClusterID]observe.Seen, now time.Time) {
	if r.all == nil {
		r.all = map[mesh.ClusterID][]timed{}
	}
	for id, seen := range view {
		at, have := now.Add(-seen.LoadAge), r.all[id]
		if seen.Load != nil && (len(have) == 0 || at.Sub(have[len(have)-1].at) >= apart) {
			have = append(have, timed{at, seen.Load})
		}
		r.all[id] = slices.DeleteFunc(have, func(t timed) bool { return now.Sub(t.at) > history.Step })
	}
	maps.DeleteFunc(r.all, func(id mesh.ClusterID, _ []timed) bool { _, ok := view[id]; return !ok })
}

func (r *reports) lately() map[mesh.ClusterID][]*pb.LoadReport {
	out := make(map[mesh.ClusterID][]*pb.LoadReport, len(r.all))
	for id, all := range r.all {
		for _, t := range all {
			out[id] = append(out[id], t.report)
		}
	}
	return out
}

// regions are those of which there are reports.
func (r *reports) regions(s *mesh.Snapshot) (out []string) {
	for id, all := range r.all {
		if c := s.Cluster(id); c != nil && len(all) > 0 && !slices.Contains(out, c.Region) {
			out = append(out, c.Region)
		}
	}
	return out
}

// pair is a service and two regions.
type pair struct{ service, from, to string }

// call is a caller, "" if it is unknown, and whom it asks.
type call struct{ from, to string }

type sum struct {
	requests float64
	errors   map[string]float64
	counts   [latency.Buckets]uint64
	callers  map[string]bool
}

func newSum() *sum { return &sum{errors: map[string]float64{}, callers: map[string]bool{}} }

// traffic is what clusters reported since a time, per second.
type traffic struct {
	pairs    map[pair]*sum
	calls    map[call]*sum
	refusals []judge.Refusal
}

// since adds up the reports. What they say of services and regions that do not exist is left out.
func (r *reports) since(s *mesh.Snapshot, from time.Time) traffic {
	out, known := traffic{pairs: map[pair]*sum{}, calls: map[call]*sum{}}, namesOf(s)
	refused := map[judge.Refusal]float64{}
	for id, all := range r.all {
		cluster := s.Cluster(id)
		first := slices.IndexFunc(all, func(t timed) bool { return !t.at.Before(from) })
		if cluster == nil || first < 0 {
			continue
		}
		window := 0.0
		for _, t := range all[first:] {
			window += float64(t.report.GetWindowMs()) / 1000
		}
		window = max(window, 1)
		for _, t := range all[first:] {
			for _, row := range t.report.GetRows() {
				out.add(cluster, row, known, window)
			}
			for _, x := range t.report.GetRefusals() {
				if key, ok := refusal(s, cluster, x, known); ok {
					refused[key] += float64(x.GetRequests()) / window
				}
			}
		}
	}
	for key, n := range refused {
		key.Requests = n
		out.refusals = append(out.refusals, key)
	}
	return out
}

func (t *traffic) add(c *mesh.Cluster, row *pb.LoadRow, known *names, window float64) {
	key := pair{serviceName(row.GetService()), c.Region, row.GetDestinationRegion()}
	if !known.services[key.service] {
		return
	}
	if !known.regions[key.to] {
		key.to = ""
	}
	caller := row.GetCaller()
	if !known.services[caller] {
		caller = ""
	}
	into := sumOf(t.pairs, key)
	into.add(row, window)
	if caller != "" {
		into.callers[caller] = true
	}
	sumOf(t.calls, call{caller, key.service}).add(row, window)
}

func sumOf[K comparable](all map[K]*sum, key K) *sum {
	if all[key] == nil {
		all[key] = newSum()
	}
	return all[key]
}

func (s *sum) add(row *pb.LoadRow, window float64) {
	s.requests += float64(row.GetRequests()) / window
	told := uint64(0)
	for reason, n := range row.GetReasons() {
		s.errors[reason] += float64(n) / window
		told += n
	}
	if row.GetErrors() > told {
		s.errors[""] += float64(row.GetErrors()-told) / window
	}
	for i, n := range row.GetLatencyCounts()[:min(len(row.GetLatencyCounts()), latency.Buckets)] {
		s.counts[i] += n
	}
}

// refusal says who was refused. Only a cluster that has a service can tell what it forbids.
func refusal(s *mesh.Snapshot, reporter *mesh.Cluster, r *pb.Refusal, known *names) (judge.Refusal, bool) {
	name := mesh.ServiceName{Namespace: r.GetService().GetNamespace(), Name: r.GetService().GetName()}
	out := judge.Refusal{Service: name.String(), Reason: r.GetReason(), Policy: r.GetPolicy(), From: reporter.Region}
	if !known.services[out.Service] || r.GetReason() == "denied" && s.Service(name, reporter.ID) == nil {
		return out, false
	}
	domain, path, _ := strings.Cut(strings.TrimPrefix(r.GetCaller(), "spiffe://"), "/ns/")
	if namespace, account, ok := strings.Cut(path, "/sa/"); ok {
		out.Caller = account + "." + namespace
	}
	if region, ok := known.domains[domain]; ok {
		out.From = region
	}
	return out, true
}

// names are those that exist.
type names struct {
	services, regions map[string]bool
	domains           map[string]string // region of a trust domain
}

func namesOf(s *mesh.Snapshot) *names {
	return s.Memo("survey names", func() any {
		out := &names{services: map[string]bool{}, regions: map[string]bool{}, domains: map[string]string{}}
		for name := range s.ServiceNames() {
			out.services[name.String()] = true
		}
		for _, object := range s.Scan(string(mesh.KindPolicy) + "/") {
			for _, host := range object.(*mesh.Policy).Touches().LeadsTo { // a misspelt destination is where requests fail
				out.services[host.String()] = true
			}
		}
		for c := range s.Clusters() {
			out.regions[c.Region], out.domains[c.TrustDomain.Name()] = true, c.Region
		}
		return out
	}).(*names)
}

func serviceName(n *pb.ServiceName) string { return n.GetName() + "." + n.GetNamespace() }

// rows are the traffic as the history keeps it. What the mesh refused has no region that answers: the caller's proxy counts what
// policies turned away as answered, and does not count what no route matched.
func (t *traffic) rows() []history.Row {
	all := map[pair]*history.Row{}
	at := func(key pair) *history.Row {
		if all[key] == nil {
			all[key] = &history.Row{Service: key.service, From: key.from, To: key.to, Errors: map[string]float64{}}
		}
		return all[key]
	}
	for key, s := range t.pairs {
		row := at(key)
		row.Requests, row.P50, row.P99 = s.requests, s.quantile(0.5), s.quantile(0.99)
		for reason, n := range s.errors {
			if reason == "" {
				reason = "other"
			}
			row.Errors[reason] += n
		}
	}
	for _, r := range t.refusals {
		if r.Reason == "denied" {
			unanswer(all, r)
		}
		row := at(pair{r.Service, r.From, ""})
		row.Requests += r.Requests
		row.Errors[r.Reason] += r.Requests
	}
	out := make([]history.Row, 0, len(all))
	for _, row := range all {
		out = append(out, *row)
	}
	return out
}

// unanswer takes refused requests from those that seemed to be answered, from each region its part.
func unanswer(all map[pair]*history.Row, r judge.Refusal) {
	answered := 0.0
	for key, row := range all {
		if key.service == r.Service && key.from == r.From && key.to != "" {
			answered += row.Requests
		}
	}
	for key, row := range all {
		if key.service == r.Service && key.from == r.From && key.to != "" && answered > 0 {
			row.Requests *= max(0, 1-r.Requests/answered)
		}
	}
}

// quantile is in milliseconds.
func (s *sum) quantile(q float64) float64 {
	return float64(latency.Quantile(s.counts[:], q)) / float64(time.Millisecond)
}
