package survey

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/history"
	"github.com/periplus-mesh/periplus/global/observe"
	"github.com/periplus-mesh/periplus/global/replica"
	"github.com/periplus-mesh/periplus/internal/judge"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/watch"
)

// Every is how soon a change of the state is looked at; load reports wait for up to Calm, because they come all the time.
const (
	Every = 500 * time.Millisecond
	Calm  = time.Second
)

// Replicas are the raft group; *replica.Replica is one.
type Replicas interface {
	Members() []replica.Member
	Leader() string
	LeaderHeard() time.Time
}

// Config of a Survey; all fields but Recall are needed.
type Config struct {
	ID       string // of this replica
	Store    *mesh.Store
	Board    *observe.Board
	Replicas Replicas
	// Recall has another replica tell what it remembers, part by part; nil: there is nobody to ask.
	Recall func(ctx context.Context, take func(*pb.Memory) error) error
}

// Survey is what one replica makes of the mesh.
type Survey struct {
	Journal history.Journal
	Ring    history.Ring
	// Latest is the newest look; its At is zero before the first.
	Latest watch.Value[*Look]

	config  Config
	began   time.Time
	memory  *memory
	known   known
	reports reports
	agents  agents
	leader  string
	open    map[string]*opened
	usual   map[pair]usual
	step    time.Time // begin of the history's next step
	// earlier is since when troubles last that another replica knew, until it is certain that they are found here.
	earlier      map[string]time.Time
	earlierUntil time.Time
}

// Look is the mesh at a moment. It must not be written.
type Look struct {
	At    time.Time
	Mesh  judge.Mesh
	Found []judge.Finding
	Rows  []history.Row
	// Usual is what is usual of each pair of regions, in Rows' terms; P99 is not kept.
	Usual []history.Row
	// LoadAge is how old the newest load report of each region is; a region without one is missing.
	LoadAge map[string]time.Duration
	// Calls are who calls whom.
	Calls   []*pb.Call
	lost    []*pb.LostStock
	reports map[mesh.ClusterID][]*pb.LoadReport
}

// New returns a Survey that looks at nothing before Run.
func New(c Config) *Survey {
	s := &Survey{config: c, memory: newMemory(), open: map[string]*opened{}, usual: map[pair]usual{}, earlier: map[string]time.Time{}}
	s.Latest.Set(new(Look))
	return s
}

// Reports are those of each cluster in the last ten seconds, the oldest first. They must not be written.
func (s *Survey) Reports() map[mesh.ClusterID][]*pb.LoadReport { return s.Latest.Latest().reports }

// Run looks until ctx is done. It begins once the state is complete: what has not come yet would seem to be lost.
func (s *Survey) Run(ctx context.Context) error {
	select {
	case <-s.config.Store.Ready():
	case <-ctx.Done():
		return nil
	}
	s.began = time.Now()
	s.look(s.began)
	parts, recalling := make(chan *pb.Memory), sync.WaitGroup{}
	defer recalling.Wait()
	if s.config.Recall != nil {
		recalling.Go(func() { s.recall(ctx, parts) })
	}
	recollection := s.Ring.Recall()
	ticker := time.NewTicker(Every)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			if snapshot, _ := s.config.Store.Latest(); snapshot != s.memory.seen || now.Sub(s.Latest.Latest().At) > Calm-Every/2 {
				s.look(now)
			}
		case part := <-parts:
			s.remember(recollection, part, time.Now())
		case <-ctx.Done():
			return nil
		}
	}
}

func (s *Survey) look(now time.Time) {
	snapshot, _ := s.config.Store.Latest()
	if !s.Latest.Latest().At.IsZero() { // what is there at the first look did not happen now
		s.Journal.Add(history.Changes(s.memory.seen, snapshot, now)...)
	}
	s.memory.follow(snapshot, now)
	view := s.config.Board.View(now)
	s.Journal.Add(s.agents.follow(snapshot, view, now)...)
	s.elections(now)
	for _, act := range s.config.Board.Acts(now) {
		s.Journal.Sign(act.Author, "cluster", string(act.Cluster), act.At)
	}
	s.reports.take(view, now)
	lately := s.reports.since(snapshot, now.Add(-recent))
	m := judge.Mesh{
		Now: now, Clusters: s.clusters(snapshot, view, now), Services: s.servicesNow(snapshot, now), Flows: s.flows(lately), Refusals: lately.refusals,
		Plane: s.plane(now), Changes: s.changes(now), Open: s.since(now),
	}
	look := &Look{At: now, Mesh: m, Found: s.follow(judge.Judge(m), now), Rows: lately.rows(), LoadAge: map[string]time.Duration{}, Calls: lately.callsOf(), lost: s.memory.lost(now)}
	for key, u := range s.usual {
		if key.to != "" {
			look.Usual = append(look.Usual, history.Row{Service: key.service, From: key.from, To: key.to, Requests: u.requests, P50: u.p50})
		}
	}
	for id, seen := range view {
		if c := snapshot.Cluster(id); c != nil && seen.Load != nil {
			if age, known := look.LoadAge[c.Region]; !known || seen.LoadAge < age {
				look.LoadAge[c.Region] = seen.LoadAge
			}
		}
	}
	look.reports = s.reports.lately()
	s.record(snapshot, look)
	s.Latest.Set(look)
}

// record keeps a step of the history once it is over.
func (s *Survey) record(snapshot *mesh.Snapshot, look *Look) {
	if s.step.IsZero() {
		s.step = look.At.Truncate(history.Step)
	}
	if look.At.Sub(s.step) < history.Step {
		return
	}
	t := s.reports.since(snapshot, look.At.Add(-history.Step))
	s.Ring.Add(s.step, s.reports.regions(snapshot), t.rows())
	s.step = look.At.Truncate(history.Step)
	ill := map[string]bool{}
	for _, f := range look.Found {
		if f.Kind != judge.Controller && f.Kind != judge.NoLeader {
			ill[f.Service] = true
		}
	}
	s.learn(t, history.Step, ill)
}

// elections notes who leads.
func (s *Survey) elections(now time.Time) {
	leader := s.config.Replicas.Leader()
	if leader == "" || leader == s.leader {
		return
	}
	if s.leader != "" {
		s.Journal.Add(&pb.Event{AtMs: now.UnixMilli(), By: "mesh", Kind: "election", Text: "Controller " + leader + " leads", Touches: []string{leader}})
	}
	s.leader = leader
}

// changes are the events that may explain something, as the judgement wants them.
func (s *Survey) changes(now time.Time) (out []judge.Change) {
	for _, e := range s.Journal.Between(now.Add(-lookBack), now, "", maxChanges) {
		out = append(out, judge.Change{
			At: time.UnixMilli(e.GetAtMs()), By: e.GetBy(), Author: e.GetAuthor(), Kind: e.GetKind(), Text: e.GetText(), Revision: e.GetRevision(),
			Touches: e.GetTouches(), Cause: e.GetCause(),
		})
	}
	for _, o := range s.open { // what was just before a trouble that lasts stays that
		if c := o.finding.Before; c != nil && !slices.ContainsFunc(out, func(x judge.Change) bool { return x.At.Equal(c.At) && x.Text == c.Text }) {
			out = append(out, *c)
		}
	}
	slices.SortStableFunc(out, func(a, b judge.Change) int { return a.At.Compare(b.At) })
	return out
}

const (
	lookBack   = 15 * time.Minute
	maxChanges = 500
)
