package dashboard

import (
	"context"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/periplus-mesh/periplus/global"
	"github.com/periplus-mesh/periplus/global/dashboard"
	"github.com/periplus-mesh/periplus/global/pki"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

const plane, replica = "periplus.global", "controller"

// controller is one replica with its dashboard.
type controller struct {
	t      testing.TB
	config global.Config
	dir    string
	url    string // of the dashboard, without a slash at its end
}

// start runs a controller until the test ends; change may change its configuration.
func start(t testing.TB, change func(*global.Config)) *controller {
	t.Helper()
	c := &controller{t: t, dir: t.TempDir()}
	keys := filepath.Join(c.dir, "pki")
	if err := pki.Init(keys, plane, []string{replica}, []string{"ada"}); err != nil {
		t.Fatal(err)
	}
	issuer, err := pki.Load(filepath.Join(keys, replica))
	if err != nil {
		t.Fatal(err)
	}
	log := slog.New(slog.NewTextHandler(io.Discard, nil))
	if os.Getenv("PERIPLUS_TEST_LOG") != "" {
		log = slog.New(slog.NewTextHandler(os.Stderr, nil))
	}
	c.config = global.Config{
		ID: replica, Region: "eu-west", DataDir: filepath.Join(c.dir, "data"), PKI: issuer, Log: log, Metrics: prometheus.NewRegistry(),
		Dashboard: dashboard.Handler(), Bootstrap: true, InMemory: true, Store: new(mesh.Store),
	}
	for _, to := range []*net.Listener{&c.config.MeshListener, &c.config.RaftListener, &c.config.AdminListener, &c.config.DashboardListener} {
		if *to, err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	c.config.MeshAdvertise, c.config.RaftAdvertise = c.config.MeshListener.Addr().String(), c.config.RaftListener.Addr().String()
	c.config.Peers = []global.Peer{{ID: replica, RaftAddress: c.config.RaftAdvertise, MeshAddress: c.config.MeshAdvertise}}
	c.url = "http://" + c.config.DashboardListener.Addr().String()
	if change != nil {
		change(&c.config)
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- global.Run(ctx, c.config) }()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
	select {
	case <-c.config.Store.Ready():
	case <-time.After(30 * time.Second):
		t.Fatal("the controller is not ready")
	}
	return c
}
