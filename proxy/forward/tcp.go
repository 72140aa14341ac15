package forward

import (
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/periplus-mesh/periplus/internal/balance"
	"github.com/periplus-mesh/periplus/internal/splice"
	"github.com/periplus-mesh/periplus/proxy/authz"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/record"
)

// ServeTCP carries one connection to a host of the listener's cluster, until both sides have ended or ctx ends. A cause
// of ctx is what the record has as details.
func (f *Forwarder) ServeTCP(ctx context.Context, conn net.Conn, permit authz.Permit, c Connection, t *config.TCP) {
	permit.Require()
	rec := f.record(conn, &c)
	rec.Protocol, rec.Start = record.TCP, time.Now()
	rec.Cluster = chooseTCP(t, rand.Uint64())
	f.passTCP(ctx, conn, c.Peer.Destination, t, &rec)
	rec.Duration = time.Since(rec.Start)
	f.observe(&rec)
}

func chooseTCP(t *config.TCP, random uint64) string {
	at := random % max(t.TotalWeight, 1)
	for i := range t.Clusters {
		if w := uint64(t.Clusters[i].Weight); at >= w && i < len(t.Clusters)-1 {
			at -= w
			continue
		}
		return t.Clusters[i].Name
	}
	return ""
}

func (f *Forwarder) passTCP(ctx context.Context, conn net.Conn, dialled netip.AddrPort, t *config.TCP, rec *record.Record) {
	cluster := f.config.Clusters.View().Cluster(rec.Cluster)
	if cluster == nil {
		rec.Flags |= record.NoCluster
		conn.Close()
		return
	}
	if cluster.Settings.Discovery == config.OriginalDestination {
		cluster = cluster.at(dialled)
	}
	up, host, closed, flags := cluster.dialAny(ctx, int(max(t.MaxAttempts, 1)), &rec.Attempts)
	call := Call{Host: host}
	call.Describe(&rec.Host)
	if rec.Flags |= flags; flags != 0 {
		conn.Close()
		return
	}
	defer closed()
	defer host.End()
	host.Begin()
	if rec.Reporter == record.Source {
		rec.Peer, rec.MutualTLS = up.Peer, up.Peer != ""
	}
	var m meter
	m.start(f.config.Observer, rec)
	reason, _ := splice.Run(ctx, conn, up.Conn, splice.Config{Pipes: f.config.Pipes, IdleTimeout: t.IdleTimeout, Sent: &m.sent, Received: &m.received})
	m.stop(rec)
	rec.Details = string(reason)
	if cause := context.Cause(ctx); reason == splice.Cancelled && cause != ctx.Err() {
		rec.Details = cause.Error()
	}
}

// at is the cluster with the one endpoint that a client dialled. An address that stands for a host outside of the mesh leads to that
// host, so that a ServiceEntry for one port leaves the host's other ports as they are.
func (c *Cluster) at(dialled netip.AddrPort) *Cluster {
	e := config.Endpoint{Address: dialled, Weight: 1}
	if host := c.owner.View().Config.Directory.Outside[dialled.Addr()]; host != "" {
		e = config.Endpoint{Host: host, Port: dialled.Port(), Weight: 1}
	}
	one := *c.endpoints
	one.Localities = []config.Locality{{Endpoints: []config.Endpoint{e}}}
	out := &Cluster{Name: c.Name, Settings: c.Settings, TLS: c.TLS, owner: c.owner, refused: c.refused}
	out.Set, out.hosts = newSet(&config.Cluster{Settings: c.Settings, Endpoints: &one}, nil)
	return out
}

// dialAny tries hosts until one takes the connection; none of them twice, unless there is no other.
func (c *Cluster) dialAny(ctx context.Context, attempts int, tried *int) (up Upstream, host *balance.Host, closed func(), flags record.Flags) {
	flags = record.NoHealthyUpstream
	var refused []*balance.Host
	others := balance.Request{Exclude: func(h *balance.Host) bool { return slices.Contains(refused, h) }}
	for ; c.Set != nil && *tried < attempts; *tried++ {
		next, err := c.Set.Pick(others)
		if err != nil {
			return up, host, nil, record.NoHealthyUpstream
		}
		var got taken
		got, host, err = reach(ctx, c, next, others, c.take, taken.drop)
		switch {
		case err == nil:
			*tried++
			c.Set.Report(host, balance.LocalSuccess, time.Now())
			return got.Upstream, host, got.closed, 0
		case errors.Is(err, ErrOverflow):
			return up, host, nil, record.Overflow
		case ctx.Err() != nil: // which says nothing about the host
			return up, host, nil, record.ConnectFailure
		}
		refused = append(refused, host)
		c.Set.Report(host, balance.LocalFailure, time.Now())
		flags = record.ConnectFailure
	}
	return up, host, nil, flags
}

// taken is a connection that a host took.
type taken struct {
	Upstream
	closed func()
}

func (c *Cluster) take(ctx context.Context, host *balance.Host) (taken, error) {
	up, closed, err := c.Dial(ctx, host)
	return taken{up, closed}, err
}

func (t taken) drop() {
	t.Close()
	t.closed()
}
