package rollout

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/latency"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// load is what a cluster reports of catalog in two seconds.
type load struct {
	requests, failed, refused uint64
	took                      time.Duration
	state                     string // of its proxies
}

// report has a large service that is always well beside it.
func (l load) report() *pb.LoadReport {
	name, counts := &pb.ServiceName{Namespace: "shop", Name: "catalog"}, make([]uint64, latency.Buckets)
	counts[latency.Index(l.took)] = l.requests
	r := &pb.LoadReport{
		Rows:     []*pb.LoadRow{{Service: name, Requests: l.requests, Errors: l.failed, LatencyCounts: counts}, {Service: &pb.ServiceName{Namespace: "shop", Name: "big"}, Requests: 1000 * l.requests}},
		Refusals: []*pb.Refusal{{Service: name, Reason: "denied", Requests: l.refused}},
	}
	for i := range 11 {
		r.Proxies = append(r.Proxies, &pb.ProxyState{Id: fmt.Sprint(i), Service: fmt.Sprint(i / 10), Workload: 1, Types: map[string]string{"LDS": l.state}})
	}
	return r
}

var clusters = []*mesh.Cluster{{ID: "a", Region: "eu"}, {ID: "b", Region: "us"}, {ID: "idle", Region: "ap"}, {ID: "unheard", Region: "sa"}}

func plan(text string) (*pb.Rollout, Reports, error) {
	reports := Reports{"a": {load{requests: 90}.report()}, "b": {load{requests: 10}.report()}, "idle": {load{}.report()}}
	r, err := Plan(Order{File: "w.yaml", Waves: []byte(text), Clusters: clusters}, reports)
	return r, reports, err
}

var plans = map[string]string{
	"": "b 60; a 60; idle 60; ",
	"\ufeffwatch: 10s\r\nwaves:\r\n- {regions: [eu], watch: 2m}\r\n": "a 120; b, idle 10; ",
	`{"waves": [{"percent": 5}, {"percent": 100}]}`:                  "5 % of the proxies 60; a, b, idle 60; ",
	"waves:\n- clusters: [a]\n- regions: [eu]":                       `w.yaml:3: waves[1]: regions: "eu" is in an earlier wave`,
	"waves: [{percent: 50}, {percent: 20}]":                          "want 51 to 100",
	"waves: [{}]":                                                    "name regions",
	"waves: [{region: eu}]":                                          "line 1: field region not found",
	"watch: 1s":                                                      "want 6s to",
	"limits: {failed: .nan}":                                         "limits: want",
}

func TestPlan(t *testing.T) {
	for text, want := range plans {
		r, _, err := plan(text)
		got := ""
		for _, w := range r.GetWaves() {
			got += fmt.Sprint(Who(w), " ", w.WatchMs/1000, "; ")
		}
		if got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%q: %q, %v; want %q", text, got, err, want)
		}
	}
}

// Whatever is accepted gives each cluster that reports to exactly one wave.
func FuzzPlan(f *testing.F) {
	for text := range plans {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r, reports, err := plan(text)
		if err != nil {
			return
		}
		stage := new(mesh.Stage)
		for r.Wave = range uint32(len(r.Waves)) {
			stage = Begin(mesh.Empty, stage, r, reports, time.Time{})
		}
		if fmt.Sprint(stage.Clusters) != "[a b idle]" {
			t.Error(r)
		}
	})
}

func TestAShareIsOfEachService(t *testing.T) {
	r, reports, _ := plan("waves: [{percent: 10}, {percent: 50}]")
	stage := new(mesh.Stage)
	for i, want := range []int{3 + 1, 15 + 2} {
		r.Wave = uint32(i)
		if stage = Begin(mesh.Empty, stage, r, reports, time.Time{}); len(slices.Compact(slices.Clone(stage.Proxies))) != want || len(stage.Clusters) > 0 {
			t.Errorf("wave %d: %v", i, stage.Proxies)
		}
	}
}

func TestWatch(t *testing.T) {
	well := load{requests: 200, took: 10 * time.Millisecond}
	for _, c := range []struct {
		name   string
		before load
		during *load
		want   Decision
		reason string
	}{
		{"well", well, &well, Pass, ""},
		{"idle", load{}, &load{}, Pass, ""},
		{"always a little ill", load{requests: 200, failed: 20}, &load{requests: 200, failed: 25}, Pass, ""},
		{"rejected already", load{state: "ERROR"}, &load{state: "ERROR"}, Pass, ""},
		{"refused", well, &load{requests: 200, refused: 6}, Halt, "6 of 200 requests to catalog.shop were refused: 3 % (0 % before, at most 1 %)"},
		{"failed", load{requests: 200, failed: 20}, &load{requests: 200, failed: 60}, Halt, "failed: 30 % (10 % before"},
		{"seldom asked", load{}, &load{requests: 1, failed: 1}, Halt, "3 of 3"},
		{"slow", well, &load{requests: 200, took: time.Second}, Halt, "the slow requests to catalog.shop take"},
		{"rejected", well, &load{requests: 200, state: "ERROR"}, Halt, "reject their configuration: 11"},
		{"hanging", well, &load{}, Halt, "no request was answered"},
		{"silent", well, nil, Wait, "nothing is heard from a"},
	} {
		s, now := mesh.Empty.With(mesh.Delta{Upserts: []mesh.Object{clusters[0]}}), time.Unix(0, 0)
		r, reports, _ := plan("waves: [{clusters: [a]}]")
		reports["a"] = []*pb.LoadReport{c.before.report()}
		w, got := NewWatch(Unmarshal(Begin(s, new(mesh.Stage), r, reports, now).Rollout), reports, now), Wait
		for got == Wait && now.Unix() < 200 {
			if now = now.Add(time.Second); c.during != nil && now.Unix()%2 == 0 {
				reports["a"] = append(reports["a"], c.during.report())
				reports["b"] = append(reports["b"], load{requests: 50, failed: 50, refused: 50}.report()) // of another wave
			}
			r, got = w.Look(s, reports, now)
		}
		if got != c.want || !strings.Contains(r.Reason, c.reason) || got == Pass && now.Unix() != 60 {
			t.Errorf("%s: decision %d after %d s: %s", c.name, got, now.Unix(), r.Reason)
		}
	}
}
