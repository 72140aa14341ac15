package dashboard

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http/httptest"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spiffe/go-spiffe/v2/spiffeid"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/admin"
	"github.com/periplus-mesh/periplus/global/dashboard"
	"github.com/periplus-mesh/periplus/global/history"
	"github.com/periplus-mesh/periplus/global/observe"
	"github.com/periplus-mesh/periplus/global/registry"
	raft "github.com/periplus-mesh/periplus/global/replica"
	"github.com/periplus-mesh/periplus/global/survey"
	"github.com/periplus-mesh/periplus/integration/browser"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
)

// alone is a raft group of one that is never asked to change anything.
type alone struct{ admin.Replicas }

func (alone) Members() []raft.Member { return nil }
func (alone) Leader() string         { return replica }
func (alone) LeaderHeard() time.Time { return time.Now() }
func (alone) Applied() uint64        { return 1 }

var regions = strings.Fields("af-south ap-east ap-north ap-south eu-north eu-south eu-west sa-east us-east us-west")

func serviceName(i int) mesh.ServiceName {
	return mesh.ServiceName{Namespace: fmt.Sprint("team-", i/25), Name: fmt.Sprint("service-", i)}
}

// generated serves a controller's dashboard over a generated mesh with so many services in ten regions, whose figures all change
// with every report.
func generated(t testing.TB, services int) (address string) {
	store, board := new(mesh.Store), observe.NewBoard(replica, observe.Place{})
	for n, region := range regions {
		store.Update(mesh.Delta{Upserts: cluster(n, services)})
		if _, err := board.Connect(observe.Session{Cluster: mesh.ClusterID(region)}, time.Now()); err != nil {
			t.Fatal(err)
		}
	}
	store.MarkReady()
	looks := survey.New(survey.Config{ID: replica, Store: store, Board: board, Replicas: alone{}})
	for ago := 15 * time.Minute; ago > 0; ago -= history.Step {
		var rows []history.Row
		for i := range services * len(regions) {
			rows = append(rows, history.Row{Service: serviceName(i / 10).String(), From: regions[i%10], To: regions[i%10], Requests: 50 + 10*rand.Float64(), P50: 4, P99: 4})
		}
		looks.Ring.Add(time.Now().Add(-ago).Truncate(history.Step), regions, rows)
	}
	link, _ := admin.ParseLink("Grafana=https://grafana.example/d/mesh?var-service={service}")
	api, err := admin.New(admin.Config{
		ID: replica, Domain: spiffeid.RequireTrustDomainFromString(plane), Store: store, Replicas: alone{}, Registry: new(registry.Registry), Board: board, Survey: looks,
		Static: dashboard.Handler(), Links: []admin.Link{link}, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	ctx := t.Context()
	running.Go(func() { looks.Run(ctx) })
	running.Go(func() {
		for ; ctx.Err() == nil; time.Sleep(2 * time.Second) {
			for _, region := range regions {
				board.Load(mesh.ClusterID(region), report(region, services), time.Now())
			}
		}
	})
	server := httptest.NewServer(api.Dashboard)
	t.Cleanup(func() { server.CloseClientConnections(); server.Close(); running.Wait() })
	return server.URL
}

func cluster(n, services int) []mesh.Object {
	id, network, at := mesh.ClusterID(regions[n]), mesh.Network(regions[n]), mesh.Locality{Region: regions[n]}
	c := &mesh.Cluster{ID: id, Region: at.Region, TrustDomain: spiffeid.RequireTrustDomainFromString(at.Region), Networks: []mesh.NetworkRange{{Name: network}}}
	address := netip.AddrFrom4([4]byte{10, byte(n), 0, 1})
	out := []mesh.Object{c, &mesh.Gateway{Cluster: id, Name: "gateway-" + at.Region, Network: network, Address: address, Port: 15443, Locality: at, Health: mesh.Healthy}}
	for i := range services {
		slice := &mesh.EndpointSlice{Service: serviceName(i), Cluster: id, Slice: "s"}
		for range 2 {
			address = address.Next()
			slice.Endpoints = append(slice.Endpoints, mesh.Endpoint{
				Name: address.String(), Address: address, Ports: map[string]uint16{"http": 15006}, Network: network, Locality: at, Health: mesh.Healthy,
				Identity: spiffeid.RequireFromSegments(c.TrustDomain, "ns", slice.Service.Namespace, "sa", slice.Service.Name),
			})
		}
		out = append(out, slice, &mesh.Service{Name: slice.Service, Cluster: id, Exported: true, Ports: []mesh.ServicePort{{Name: "http", Port: 80, Protocol: mesh.HTTP}}})
	}
	return out
}

// report has each service call three others.
func report(region string, services int) *pb.LoadReport {
	out := &pb.LoadReport{WindowMs: 2000}
	for i := 1; i < services; i++ {
		n := 100 + rand.Uint64N(20)
		out.Rows = append(out.Rows, &pb.LoadRow{
			Service: meshpb.EncodeServiceName(serviceName(i)), Caller: serviceName((i - 1) / 3).String(), DestinationRegion: region,
			Requests: n, LatencyCounts: append(make([]uint64, 20+rand.IntN(2)), n),
		})
	}
	return out
}

var largeViews = []struct{ name, address, says string }{
	{"now", "now", "Slowest 1 %"}, {"list", "services", "1 to 25 of 500"}, {"last-page", "services?sort=rate&page=20", "476 to 500 of 500"},
	{"graph", "services?as=graph", "team-1"}, {"service", "services/team-4/service-100", "to 9 regions"},
}

func TestLargeMesh(t *testing.T) {
	address, small := generated(t, 500), generated(t, 10)
	p := browser.Start(t).Page(t)
	for _, view := range largeViews {
		p.Open(address + "/#/" + view.address)
		if p.Says(view.says); p.Memory() > 100e6 {
			t.Errorf("%s holds %.0f MB", view.name, p.Memory()/1e6)
		}
		if view.name != "last-page" { // its rows are those of the list
			p.Legible("large-" + view.name)
		}
	}
	p.Until("the service has its link", `document.querySelector("a[href$='var-service=service-100.team-4']").text === "Grafana"`)
	p.Open(small + "/#/services?as=graph")
	p.Says("service-9")
	p.Legible("ten-graph")
	p.Quiet()
}

// slowestFrame is in milliseconds, of all in 13 s: script, style, layout and paint. Browsers tell of those over 50 ms only.
const slowestFrame = `new Promise(done => {
	let slowest = 50;
	new PerformanceObserver(l => l.getEntries().forEach(e => slowest = Math.max(slowest, e.duration))).observe({type: "long-animation-frame"});
	setTimeout(() => done(slowest), 13000);
})`

// BenchmarkChange says how long the slowest change of each view takes to draw, with 500 services in 10 regions.
func BenchmarkChange(b *testing.B) {
	address := generated(b, 500)
	p := browser.Start(b).Page(b)
	for _, view := range largeViews {
		b.Run(view.name, func(b *testing.B) {
			p, slowest := p.In(b), 0.0
			p.Open(address + "/#/" + view.address)
			p.Says(view.says)
			p.Picture() // the first drawing is no change
			p.Eval(&slowest, slowestFrame)
			b.ReportMetric(0, "ns/op")
			b.ReportMetric(slowest, "ms-at-most")
			b.ReportMetric(p.Memory()/1e6, "MB")
		})
	}
}
