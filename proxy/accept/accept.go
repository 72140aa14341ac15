package accept

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/periplus-mesh/periplus/internal/sni"
	"github.com/periplus-mesh/periplus/internal/socket"
	"github.com/periplus-mesh/periplus/internal/watch"
	"github.com/periplus-mesh/periplus/proxy/authz"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/forward"
	"github.com/periplus-mesh/periplus/proxy/record"
	"github.com/periplus-mesh/periplus/trust"
)

// H2Handler serves an HTTP/2 connection until it is done, and closes it.
type H2Handler interface {
	ServeConn(ctx context.Context, conn net.Conn, c forward.Connection)
}

// Config configures a Door.
type Config struct {
	Reporter  record.Reporter    // which side of a request the proxy is on
	Forwarder *forward.Forwarder // never nil
	H2        H2Handler          // nil: HTTP/2 is refused, and not offered
	Source    trust.Source       // own identity; nil refuses every chain that presents it
	// Certificates are the ordinary ones that the proxy holds; nil: none.
	Certificates Certificates
	// Current is the configuration that listeners are of; nil: no connection is handed to another listener, and one is only
	// asked about when it begins. See [Door.Follow].
	Current *watch.Value[*config.Config]
	// HandshakeTimeout of TLS; 0: 10 s.
	HandshakeTimeout time.Duration
	Log              *slog.Logger // nil: discarded
}

func (c *Config) validate() {
	if c.HandshakeTimeout == 0 {
		c.HandshakeTimeout = 10 * time.Second
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
}

// Door serves the connections of listeners.
type Door struct {
	config      Config
	connections connections
	silence     silence

	mu   sync.Mutex // guards made
	made map[*config.DownstreamTLS]*tls.Config
}

// New returns a Door.
func New(c Config) *Door {
	c.validate()
	return &Door{config: c, made: map[*config.DownstreamTLS]*tls.Config{}}
}

// arrival is a connection on its way through the door.
type arrival struct {
	accepted net.Conn // as the listener took it
	conn     net.Conn // what is spoken on now: the same, or TLS on it
	first    []byte   // was read from conn, and is for who speaks on it
	seen     config.Arrival
	about    forward.Connection
}

// ServeConn serves a connection that l accepted until it is done, and closes it.
func (d *Door) ServeConn(ctx context.Context, conn net.Conn, l *config.Listener) {
	a := &arrival{accepted: conn, conn: socket.Cheap(conn), about: forward.Connection{Reporter: d.config.Reporter, Listener: l}}
	chain, err := d.enter(ctx, a)
	if err != nil {
		d.config.Log.Debug("connection refused", "listener", a.about.Listener.Name, "peer", a.seen.Source, "err", err)
		conn.Close()
		return
	}
	ctx, end := d.begin(ctx, a, chain)
	defer end()
	if ctx.Err() != nil {
		conn.Close()
		return
	}
	d.serve(ctx, a, chain)
}

// enter finds out what came, where it goes and who sent it.
func (d *Door) enter(ctx context.Context, a *arrival) (*config.FilterChain, error) {
	d.locate(a)
	l := a.about.Listener
	if l.TLSInspector || l.HTTPInspector {
		if err := a.inspect(l); err != nil {
			return nil, err
		}
	}
	chain := l.Chain(&a.seen)
	switch {
	case chain == nil:
		return nil, fmt.Errorf("no filter chain for %+v", a.seen)
	case l.TLSInspector && a.seen.TLS != (chain.TLS != nil) && chain.TCP == nil:
		return nil, fmt.Errorf("filter chain %q: tls is %v", chain.Name, a.seen.TLS)
	case chain.TLS != nil:
		return chain, d.handshake(ctx, a, chain.TLS)
	}
	return chain, nil
}

// locate finds where the client wanted to go, and who serves that.
func (d *Door) locate(a *arrival) {
	a.seen.Source, a.seen.Destination = forward.AddrPort(a.accepted.RemoteAddr()), forward.AddrPort(a.accepted.LocalAddr())
	if l := a.about.Listener; l.OriginalDestination {
		if original, ok := originalDestination(a.accepted, a.seen.Destination); ok && original != a.seen.Destination {
			a.seen.Destination = original
			if l.HandOff && d.config.Current != nil {
				if other := d.config.Current.Latest().ListenerAt(original); other != nil && other.Direction == l.Direction {
					a.about.Listener = other
				}
			}
		}
	}
	a.about.Peer.Source, a.about.Peer.Destination = a.seen.Source.Addr(), a.seen.Destination
}

func (d *Door) serve(ctx context.Context, a *arrival, chain *config.FilterChain) {
	permit, policy := authz.Connection(chain.RBAC, &a.about.Peer)
	a.about.HTTP = chain.HTTP
	switch {
	case !permit.Granted():
		d.config.Log.Debug("connection denied", "listener", a.about.Listener.Name, "peer", a.about.Peer.ID, "policy", policy)
		a.conn.Close()
	case chain.TCP != nil:
		d.config.Forwarder.ServeTCP(ctx, a.replayed(), permit, a.about, chain.TCP)
	case chain.HTTP != nil:
		d.serveHTTP(ctx, a)
	default:
		a.conn.Close()
	}
}

// replayed is for who reads from the start.
func (a *arrival) replayed() net.Conn {
	if len(a.first) == 0 {
		return a.conn
	}
	return sni.Replay(a.conn, a.first)
}
