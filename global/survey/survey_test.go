package survey

import (
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spiffe/go-spiffe/v2/spiffeid"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/history"
	"github.com/periplus-mesh/periplus/global/observe"
	"github.com/periplus-mesh/periplus/global/replica"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

var began = time.Unix(1_800_000_000, 0)

type group struct{ leader string }

func (g *group) Members() []replica.Member { return []replica.Member{{ID: "a", Voter: true}} }
func (g *group) Leader() string            { return g.leader }
func (g *group) LeaderHeard() time.Time    { return began.Add(time.Hour) }

// lab is a mesh of two regions, east and west, with a catalog of two endpoints and two gateways each, seen by replica a.
type lab struct {
	*Survey
	store  *mesh.Store
	board  *observe.Board
	now    time.Time
	silent mesh.ClusterID
}

func newLab(t *testing.T) *lab {
	l := &lab{store: new(mesh.Store), board: observe.NewBoard("a", observe.Place{}), now: began}
	l.Survey = New(Config{ID: "a", Store: l.store, Board: l.board, Replicas: &group{leader: "a"}})
	for _, id := range []mesh.ClusterID{"east", "west"} {
		l.store.Update(mesh.Delta{Upserts: []mesh.Object{
			&mesh.Cluster{ID: id, Region: string(id), State: mesh.ClusterActive, TrustDomain: spiffeid.RequireTrustDomainFromString(string(id) + ".mesh"),
				Networks: []mesh.NetworkRange{{Name: mesh.Network(id)}}},
			&mesh.Service{Name: catalog, Cluster: id, Exported: true},
		}})
		l.endpoints(id, mesh.Healthy, mesh.Healthy)
		l.gateways(id, mesh.Healthy, mesh.Healthy)
		if _, err := l.board.Connect(observe.Session{Cluster: id, Instance: "i"}, l.now); err != nil {
			t.Fatal(err)
		}
	}
	l.run(4, func(id mesh.ClusterID) *pb.LoadReport { return load(row(string(id), 20, 0)) })
	return l
}

var catalog = mesh.ServiceName{Namespace: "shop", Name: "catalog"}

func (l *lab) endpoints(id mesh.ClusterID, healths ...mesh.Health) {
	slice := &mesh.EndpointSlice{Service: catalog, Cluster: id, Slice: "a"}
	for i, h := range healths {
		slice.Endpoints = append(slice.Endpoints, mesh.Endpoint{Name: string(rune('a' + i)), Address: netip.AddrFrom4([4]byte{10, 0, 0, byte(i)}), Health: h})
	}
	l.store.Update(mesh.Delta{Upserts: []mesh.Object{slice}})
}

func (l *lab) gateways(id mesh.ClusterID, healths ...mesh.Health) {
	for i, h := range healths {
		l.store.Update(mesh.Delta{Upserts: []mesh.Object{&mesh.Gateway{Cluster: id, Name: string(rune('a' + i)), Health: h}}})
	}
}

func row(to string, requests, failed uint64) *pb.LoadRow {
	return &pb.LoadRow{Service: &pb.ServiceName{Namespace: "shop", Name: "catalog"}, DestinationRegion: to, Requests: requests, Errors: failed,
		Reasons: map[string]uint64{"unreachable": failed}}
}

func load(rows ...*pb.LoadRow) *pb.LoadReport { return &pb.LoadReport{WindowMs: 2000, Rows: rows} }

// run lets some seconds pass, with a report of each agent every two.
func (l *lab) run(seconds int, report func(mesh.ClusterID) *pb.LoadReport) {
	for i := range 2 * seconds {
		for _, id := range []mesh.ClusterID{"east", "west"} {
			if id != l.silent {
				l.board.Heard(id, l.now)
			}
		}
		if i%4 == 0 && report != nil {
			for _, id := range []mesh.ClusterID{"east", "west"} {
				l.board.Load(id, report(id), l.now)
			}
		}
		l.look(l.now)
		l.now = l.now.Add(Every)
	}
}

func (l *lab) says(t *testing.T, want ...string) {
	t.Helper()
	var got []string
	for _, trouble := range Status(l.Latest.Latest(), "").GetTroubles() {
		got = append(got, trouble.GetWhat())
	}
	if strings.Join(got, "; ") != strings.Join(want, "; ") {
		t.Errorf("%v after the begin: %q, want %q", l.now.Sub(began), got, want)
	}
}

// What was lost is down for as long as it is not back, also when nobody lists it any more.
func TestWhatWasThereIsRemembered(t *testing.T) {
	l := newLab(t)
	l.says(t)
	l.endpoints("west", mesh.Unhealthy, mesh.Unhealthy)
	l.gateways("west", mesh.Unhealthy, mesh.Unhealthy)
	l.run(1, nil)
	l.endpoints("west") // as agents do after a while
	l.store.Update(mesh.Delta{Deletes: []mesh.Key{mesh.GatewayKey("west", "a"), mesh.GatewayKey("west", "b"), mesh.ServiceKey(catalog, "west")}})
	l.run(60, nil)
	l.says(t, "catalog.shop is down in west", "west is cut off from the other clusters")
	if since := l.Latest.Latest().Found[0].Since; since.Sub(began) > 5*time.Second {
		t.Errorf("down since %v", since)
	}
	status := Status(l.Latest.Latest(), "catalog.shop")
	if west := status.GetRegions()[1]; west.GetState() != "down" || west.GetHealthyEndpoints() != 0 || west.GetEndpoints() != 2 {
		t.Errorf("%v", west)
	}
	told := metrics(t, l.Survey)
	for labels, value := range map[string]float64{"down/catalog.shop/west/": 1, "cut_off//west/west": 1, "refuses///": 0} {
		if got, ok := told[labels]; !ok || got != value {
			t.Errorf("%s is %v in %v", labels, got, told)
		}
	}
	l.endpoints("west", mesh.Healthy, mesh.Healthy)
	l.gateways("west", mesh.Healthy, mesh.Healthy)
	l.run(1, nil)
	l.says(t)
	if passed := l.Journal.Passed(began, l.now); passed == nil || passed.GetKind() != "down" {
		t.Errorf("passed: %v", passed)
	}
	if then := StatusThen(l.Survey, began.Add(30*time.Second), ""); len(then.GetTroubles()) != 2 {
		t.Errorf("then: %v", then)
	}
}

// metrics are what a scrape has, by kind, service, region and cluster.
func metrics(t *testing.T, s *Survey) map[string]float64 {
	t.Helper()
	registry := prometheus.NewPedanticRegistry()
	registry.MustRegister(NewCollector(s))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	out := map[string]float64{}
	for _, m := range families[0].GetMetric() {
		labels := map[string]string{}
		for _, l := range m.GetLabel() {
			labels[l.GetName()] = l.GetValue()
		}
		out[strings.Join([]string{labels["kind"], labels["service"], labels["region"], labels["cluster"]}, "/")] = m.GetGauge().GetValue()
	}
	return out
}

// One file for all clusters defines services where they never run, and where no gateway is needed for them.
func TestWhatNeverWasIsNotMissing(t *testing.T) {
	l := newLab(t)
	north := &mesh.Cluster{ID: "north", Region: "north", State: mesh.ClusterActive, Networks: []mesh.NetworkRange{{Name: "north"}}}
	l.store.Update(mesh.Delta{Upserts: []mesh.Object{north, &mesh.Service{Name: catalog, Cluster: "north", Exported: true}}})
	l.run(60, func(id mesh.ClusterID) *pb.LoadReport { return load(row(string(id), 20, 0)) })
	l.says(t, "north is registered and waits for its agent")
	if _, err := l.board.Connect(observe.Session{Cluster: "north", Instance: "i"}, l.now); err != nil {
		t.Fatal(err)
	}
	l.run(1, nil)
	l.says(t)
	if state := Status(l.Latest.Latest(), "catalog.shop").GetRegions()[1].GetState(); state != "absent" {
		t.Errorf("catalog in north is %s", state)
	}
}

// What was drained, or taken away while it was healthy, is not missing.
func TestWhatLeftInOrderIsNotMissing(t *testing.T) {
	l := newLab(t)
	l.endpoints("west", mesh.Healthy, mesh.Draining)
	l.run(1, nil)
	l.says(t)
	l.endpoints("west", mesh.Healthy)
	l.run(1, nil)
	l.says(t)
}

func TestRefusalsAndFailures(t *testing.T) {
	l := newLab(t)
	refusing := func(mesh.ClusterID) *pb.LoadReport {
		r := load(row("east", 20, 0))
		r.Refusals = []*pb.Refusal{
			{Service: r.Rows[0].Service, Reason: "denied", Caller: "spiffe://east.mesh/ns/shop/sa/storefront", Requests: 10},
			{Service: &pb.ServiceName{Namespace: "shop", Name: "unknown"}, Reason: "denied", Requests: 1000},
		}
		return r
	}
	l.run(6, refusing)
	l.says(t, "catalog.shop refuses every request from east")
	if east := Status(l.Latest.Latest(), "").GetRegions()[0]; east.GetAsked() != 10 || east.GetRefused() != 10 || east.GetState() != "refuses" || east.GetAnswered() != 10 {
		t.Errorf("%v", east) // what it answers are the requests of west
	}
	l.run(10, func(id mesh.ClusterID) *pb.LoadReport { return load(row(string(id), 20, 0)) })
	l.says(t)
	l.run(6, func(id mesh.ClusterID) *pb.LoadReport { return load(row(string(id), 20, 10)) })
	l.says(t, "50 % of the requests to catalog.shop fail")
	errors := map[string]bool{}
	for _, r := range l.Ring.Series(history.Question{From: began, To: l.now, Service: "catalog.shop"}).GetRegions() {
		for _, e := range r.GetErrors() {
			errors[e.GetReason()] = true
		}
	}
	if !errors["denied"] || !errors["unreachable"] {
		t.Errorf("the history has errors for %v", errors)
	}
}

func TestSilence(t *testing.T) {
	l := newLab(t)
	stream, err := l.board.Connect(observe.Session{Cluster: "west", Instance: "i"}, l.now)
	if err != nil {
		t.Fatal(err)
	}
	l.silent = "west" // frozen, with its stream open
	l.run(5, nil)
	l.says(t, "Nothing is heard from west")
	l.board.Disconnect(stream, l.now)
	l.run(5, nil)
	l.says(t, "Nothing is heard from west")
}
