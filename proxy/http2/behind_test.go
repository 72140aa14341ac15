package http2

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/periplus-mesh/periplus/proxy/config"
)

// A gateway leads its first connection to a workload that fails, and the others to good ones.
func TestAFailingWorkloadBehindAGatewayIsLeft(t *testing.T) {
	withTwoHosts(t, 0, func(t *testing.T, p *twoHosts) {
		const address = "192.0.2.3:15443"
		type number struct{}
		var connections atomic.Int32
		gateway := &http.Server{
			Protocols: p.client.Transport.(*http.Transport).Protocols,
			ConnContext: func(ctx context.Context, _ net.Conn) context.Context {
				return context.WithValue(ctx, number{}, connections.Add(1))
			},
			Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				if r.Context().Value(number{}) == int32(1) {
					w.WriteHeader(http.StatusInternalServerError)
					_, _ = io.WriteString(w, "x")
				}
				_, _ = io.WriteString(w, ".")
			}),
		}
		l, err := p.network.Listen(address)
		if err != nil {
			t.Fatal(err)
		}
		go gateway.Serve(l)
		defer gateway.Close()
		next := *p.clusters.View().Config
		settings := *next.Clusters["c"].Settings
		settings.Outlier = &config.Outlier{Consecutive5xx: 3, Interval: time.Minute}
		next.Clusters = map[string]*config.Cluster{"c": {Name: "c", Settings: &settings, Endpoints: &config.Endpoints{Overprovisioning: 140, Localities: []config.Locality{{
			Weight: 1, Endpoints: []config.Endpoint{{Address: netip.MustParseAddrPort(address), Weight: 1, Gateway: true}},
		}}}}}
		p.clusters.Update(&next)
		answers := ""
		for range 8 {
			answer, _ := p.ask(t, "POST")
			answers += answer
			time.Sleep(time.Millisecond)
		}
		if answers != "x.x.x......" || connections.Load() != 2 {
			t.Errorf("answers %q on %d connections", answers, connections.Load())
		}
	})
}
