package rollout

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/textfile"
)

// States of a rollout.
const (
	Running = "running"
	Done    = "done"
	Halted  = "halted"
	Aborted = "aborted"
)

const (
	defaultWatch = time.Minute
	minWatch     = 6 * time.Second // a report takes up to four seconds from a proxy to every replica
	maxWatch     = 24 * time.Hour
	maxWaves     = 100
)

// Reports are the latest load reports of each cluster, the oldest first.
type Reports = map[mesh.ClusterID][]*pb.LoadReport

// waves is the file that people write. The names of its types stand in the parser's errors.
type waves struct {
	Watch  time.Duration
	Limits limits
	Waves  []wave
}

type limits struct {
	Refused, Failed, Latency float64
	Rejected                 uint32
}

type wave struct {
	Regions, Clusters []string
	Percent           uint32
	Watch             time.Duration
}

// Order is what a plan is made from.
type Order struct {
	File     string // name of Waves
	Waves    []byte // empty: region by region
	Watch    time.Duration
	Services []string        // that are watched, sorted; none: all
	Clusters []*mesh.Cluster // in which the policies change something
}

// Plan makes a rollout that has not begun. Clusters that no wave names are the last wave; those that nobody hears, or that have no
// proxy, get the policies when the rollout is done.
func Plan(o Order, reports Reports) (*pb.Rollout, error) {
	text := textfile.Decode(o.Waves)
	f := waves{Watch: defaultWatch, Limits: limits{Refused: 1, Failed: 1, Latency: 2}}
	decoder := yaml.NewDecoder(bytes.NewReader(text))
	decoder.KnownFields(true)
	if err := decoder.Decode(&f); err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %s (the file has watch: 30s, limits: {refused, failed, latency, rejected}, and waves: [{regions, clusters, percent, watch}])",
			o.File, strings.TrimPrefix(strings.TrimPrefix(err.Error(), "yaml: "), "unmarshal errors:\n  "))
	}
	if l := f.Limits; !(l.Refused >= 0 && l.Failed >= 0 && l.Latency >= 1) {
		return nil, fmt.Errorf("%s: limits: want points from 0 for refused and failed, and a factor from 1 for latency", o.File)
	}
	if f.Watch = cmp.Or(o.Watch, f.Watch); f.Watch < minWatch || f.Watch > maxWatch {
		return nil, errWatch(f.Watch)
	}
	if len(f.Waves) > maxWaves {
		return nil, fmt.Errorf("%s: waves: %d, at most %d", o.File, len(f.Waves), maxWaves)
	}
	p := planner{Order: o, reports: reports, taken: map[mesh.ClusterID]bool{}}
	if len(f.Waves) == 0 {
		f.Waves = p.byRegion()
	}
	for i, w := range f.Waves {
		w.Watch = cmp.Or(w.Watch, f.Watch)
		if err := p.add(w); err != nil {
			return nil, fmt.Errorf("%s:%d: waves[%d]: %w", o.File, lineOf(text, i), i, err)
		}
	}
	if p.rest(f.Watch); len(p.waves) == 0 {
		return nil, errors.New("no agent reports a proxy that the policies are for, so there is nothing to watch: apply them without a rollout")
	}
	return &pb.Rollout{State: Running, Waves: p.waves, Services: o.Services, Limits: &pb.RolloutLimits{
		Refused: f.Limits.Refused, Failed: f.Limits.Failed, Latency: f.Limits.Latency, Rejected: f.Limits.Rejected,
	}}, nil
}

func errWatch(d time.Duration) error {
	return fmt.Errorf("watch: %v: want %v to %v", d, minWatch, maxWatch)
}

func lineOf(text []byte, wave int) int {
	var f struct{ Waves []yaml.Node }
	if yaml.Unmarshal(text, &f) != nil || wave >= len(f.Waves) {
		return 1
	}
	return f.Waves[wave].Line
}

type planner struct {
	Order
	reports Reports
	taken   map[mesh.ClusterID]bool
	percent uint32
	waves   []*pb.Wave
}

// open are the clusters that can be watched and are in no wave.
func (p *planner) open() []*mesh.Cluster {
	return slices.DeleteFunc(slices.Clone(p.Clusters), func(c *mesh.Cluster) bool { return p.taken[c.ID] || len(proxiesOf(p.reports, c.ID)) == 0 })
}

// byRegion begins where a bad policy hurts least and still shows: regions with few requests come first, those with none last. A
// single region begins with a tenth of its proxies.
func (p *planner) byRegion() (out []wave) {
	var regions []string
	load := map[string]uint64{}
	for _, c := range p.open() {
		regions = append(regions, c.Region)
		load[c.Region] += scope{p.Services, []string{string(c.ID)}, []string{c.Region}}.count(p.reports).requests()
	}
	slices.SortFunc(regions, func(a, b string) int { return cmp.Or(cmp.Compare(load[a]-1, load[b]-1), cmp.Compare(a, b)) }) // 0 becomes the largest
	for _, region := range slices.Compact(regions) {
		out = append(out, wave{Regions: []string{region}})
	}
	if len(out) == 1 && len(p.divisible()) > 0 {
		return []wave{{Percent: 10}}
	}
	return out
}

// divisible are the open clusters whose agents can choose among their proxies: those that tell what their proxies are.
func (p *planner) divisible() (out []string) {
	for _, c := range p.open() {
		if slices.ContainsFunc(proxiesOf(p.reports, c.ID), func(s *pb.ProxyState) bool { return s.GetWorkload() > 0 }) {
			out = append(out, string(c.ID))
		}
	}
	return out
}

func (p *planner) add(w wave) error {
	switch {
	case w.Watch < minWatch || w.Watch > maxWatch:
		return errWatch(w.Watch)
	case (len(w.Regions)+len(w.Clusters) > 0) == (w.Percent > 0):
		return errors.New("name regions and clusters, or else a percent")
	case w.Percent == 0:
		return p.named(w)
	case w.Percent <= p.percent || w.Percent > 100:
		return fmt.Errorf("percent: %d: want %d to 100, because it includes the earlier waves", w.Percent, p.percent+1)
	case w.Percent == 100:
		p.rest(w.Watch)
	case len(p.divisible()) == 0:
		return errors.New("percent: no cluster is left whose agent can choose among its proxies: upgrade the agents, or name regions")
	default:
		p.waves = append(p.waves, &pb.Wave{Percent: w.Percent, Clusters: p.divisible(), WatchMs: w.Watch.Milliseconds()})
	}
	p.percent = w.Percent
	return nil
}

func (p *planner) named(w wave) error {
	var chosen []*mesh.Cluster
	var regions, clusters []string
	for _, c := range p.open() {
		regions, clusters = append(regions, c.Region), append(clusters, string(c.ID))
		if slices.Contains(w.Regions, c.Region) || slices.Contains(w.Clusters, string(c.ID)) {
			chosen = append(chosen, c)
		}
	}
	if err := cmp.Or(among("regions", w.Regions, regions), among("clusters", w.Clusters, clusters)); err != nil {
		return err
	}
	p.take(chosen, w.Watch)
	return nil
}

func among(field string, named, left []string) error {
	for _, name := range named {
		if !slices.Contains(left, name) {
			return fmt.Errorf("%s: %q is in an earlier wave, or reports no proxy that the policies are for (left: %s)",
				field, name, cmp.Or(strings.Join(slices.Compact(slices.Sorted(slices.Values(left))), ", "), "none"))
		}
	}
	return nil
}

func (p *planner) rest(watch time.Duration) {
	if left := p.open(); len(left) > 0 {
		p.take(left, watch)
	}
}

func (p *planner) take(clusters []*mesh.Cluster, watch time.Duration) {
	w := &pb.Wave{WatchMs: watch.Milliseconds()}
	for _, c := range clusters {
		p.taken[c.ID], w.Clusters = true, append(w.Clusters, string(c.ID))
	}
	p.waves = append(p.waves, w)
}

func proxiesOf(reports Reports, c mesh.ClusterID) []*pb.ProxyState {
	if own := reports[c]; len(own) > 0 {
		return own[len(own)-1].GetProxies()
	}
	return nil
}
