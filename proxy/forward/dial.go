package forward

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/spiffe/go-spiffe/v2/spiffeid"

	"github.com/periplus-mesh/periplus/internal/balance"
	"github.com/periplus-mesh/periplus/internal/socket"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/http1"
	"github.com/periplus-mesh/periplus/trust"
)

// ErrOverflow is returned by Dial when the cluster has all the connections that it may have (flag UO), and by Queue
// when too many requests wait for one. ErrWaited: no connection became free in time.
var (
	ErrOverflow = errors.New("too many connections")
	ErrWaited   = errors.New("no connection became free in time")
)

// Upstream is a connection to a host, verified if the cluster asks for TLS.
type Upstream struct {
	net.Conn        // TCP, or *tls.Conn on it; closing it ends its count
	Peer     string // SPIFFE ID; "" without TLS
	Protocol string // negotiated by ALPN; "" if none was
}

// Dial makes one attempt to connect to a host of the cluster, within its connect timeout, handshake included. Closed must be called once
// the connection is closed.
func (c *Cluster) Dial(ctx context.Context, host *balance.Host) (up Upstream, closed func(), err error) {
	if c.refused != nil {
		return up, nil, c.refused
	}
	connections := &c.Set.Breaker().Connections
	if !connections.Acquire() {
		return up, nil, ErrOverflow
	}
	limited, cancel := context.WithTimeout(ctx, c.Settings.ConnectTimeout)
	defer cancel()
	if up, err = c.dial(limited, host); err != nil {
		connections.Release()
		if ctx.Err() == nil && !errors.As(err, new(handshakeError)) {
			c.Set.Report(host, balance.Unreachable, time.Now())
		}
		return up, nil, fmt.Errorf("host %s: %w", host.Address, err)
	}
	return up, sync.OnceFunc(func() {
		connections.Release()
		c.Freed()
	}), nil
}

// Freed lets the first request that waits for a connection try again.
func (c *Cluster) Freed() { c.Set.Breaker().Waiting.Wake() }

// Queue calls try, which wants a connection, until it returns something else than ErrOverflow. Between two tries it
// waits, as one of the cluster's pending requests, until a connection has become free; if there are too many of those
// it returns ErrOverflow, and when ctx ends, or until (zero: never) passes, ErrWaited.
func (c *Cluster) Queue(ctx context.Context, until time.Time, try func() error) error {
	breaker := c.Set.Breaker()
	if !breaker.Pending.Acquire() {
		return ErrOverflow
	}
	defer breaker.Pending.Release()
	w := breaker.Waiting.Join()
	defer w.Leave()
	var late <-chan time.Time
	if !until.IsZero() {
		timer := time.NewTimer(time.Until(until))
		defer timer.Stop()
		late = timer.C
	}
	for {
		if err := try(); !errors.Is(err, ErrOverflow) {
			return err
		}
		select {
		case <-w.C:
		case <-late:
			return ErrWaited
		case <-ctx.Done():
			return ErrWaited
		}
	}
}

// handshakeError: there was a connection, and TLS failed on it. Behind a gateway that is not the gateway's fault.
type handshakeError struct{ error }

func (e handshakeError) Error() string { return "tls: " + e.error.Error() }
func (e handshakeError) Unwrap() error { return e.error }

func (c *Cluster) dial(ctx context.Context, host *balance.Host) (up Upstream, err error) {
	began := time.Now()
	defer func() {
		if err == nil {
			host.Connected(time.Since(began))
		}
	}()
	plain, err := c.dialPlain(ctx, host)
	if err != nil || c.TLS == nil {
		return Upstream{Conn: plain}, err
	}
	up, resumed, err := c.handshake(ctx, plain, c.TLS)
	if err == nil || !resumed || ctx.Err() != nil {
		return up, err
	}
	// A resumed session shows the chain of its first handshake, and that chain may have lost its root, or expired, while this
	// connection was made. The host has a good one by now, and nothing has been sent.
	if plain, err = c.dialPlain(ctx, host); err != nil {
		return up, err
	}
	whole := c.TLS.Clone()
	whole.ClientSessionCache = nil
	up, _, err = c.handshake(ctx, plain, whole)
	return up, err
}

func (c *Cluster) dialPlain(ctx context.Context, host *balance.Host) (net.Conn, error) {
	dial := c.owner.config.Dial
	if own := c.owner.config.DialApplication; own != nil && strings.HasPrefix(c.Name, "inbound|") {
		dial = own
	}
	plain, err := dial(ctx, "tcp", host.Address)
	if err != nil {
		return nil, err
	}
	if tcp, ok := plain.(*net.TCPConn); ok && c.Settings.KeepaliveIdle > 0 {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: true, Idle: c.Settings.KeepaliveIdle})
	}
	return socket.Cheap(plain), nil
}

// handshake closes plain if it fails, and tells whether a session was resumed.
func (c *Cluster) handshake(ctx context.Context, plain net.Conn, settings *tls.Config) (up Upstream, resumed bool, err error) {
	secure := tls.Client(plain, settings)
	err = secure.HandshakeContext(ctx)
	state := secure.ConnectionState()
	var id spiffeid.ID
	if err == nil && c.Settings.TLS.Ordinary == nil {
		id, err = trust.PeerID(state)
	}
	if err != nil {
		plain.Close()
		return up, state.DidResume, handshakeError{err}
	}
	return Upstream{Conn: secure, Peer: id.String(), Protocol: state.NegotiatedProtocol}, state.DidResume, nil
}

// connect returns a kept connection, or a new one; if there are too many it waits for its turn.
func (c *Cluster) connect(ctx context.Context, call *Call, fresh bool) (conn *http1.Conn, err error) {
	if conn, err = c.tryConnect(ctx, call, fresh); !errors.Is(err, ErrOverflow) {
		return conn, err
	}
	return c.queueConnect(ctx, call, fresh)
}

// queueConnect is not part of connect because its closure would make every call's result escape.
func (c *Cluster) queueConnect(ctx context.Context, call *Call, fresh bool) (conn *http1.Conn, err error) {
	err = c.Queue(ctx, call.TryUntil(call.now()), func() (err error) {
		conn, err = c.tryConnect(ctx, call, fresh)
		return err
	})
	return conn, err
}

func (c *Cluster) tryConnect(ctx context.Context, call *Call, fresh bool) (*http1.Conn, error) {
	if !fresh {
		if conn := c.kept(call.Host, call.now()); conn != nil {
			return conn, nil
		}
	}
	return Reach(ctx, call, c.open, (*http1.Conn).Release)
}

// kept returns an idle connection to a host, or nil.
func (c *Cluster) kept(host *balance.Host, now time.Time) *http1.Conn {
	return c.owner.pool.Get(poolKey{c.Settings, host.Address}, now)
}

// open makes a connection. An idle one to another host gives way to it.
func (c *Cluster) open(ctx context.Context, host *balance.Host) (*http1.Conn, error) {
	up, closed, err := c.Dial(ctx, host)
	if errors.Is(err, ErrOverflow) && c.owner.pool.Evict(func(k poolKey) bool { return k.settings.Name == c.Name }) {
		up, closed, err = c.Dial(ctx, host)
	}
	if err != nil {
		return nil, err
	}
	conn := http1.NewConn(up.Conn, c.owner.config.Buffers, 0)
	conn.ID, conn.Closed = up.Peer, closed
	conn.Keep = func(conn *http1.Conn) { c.keep(poolKey{c.Settings, host.Address}, conn) }
	return conn, nil
}

// keep puts a connection back, unless it has served enough.
func (c *Cluster) keep(key poolKey, conn *http1.Conn) {
	limit, now := c.Settings.MaxRequestsPerConnection, time.Now()
	if limit > 0 && conn.Uses() >= int(limit) || c.Settings.MaxConnectionDuration > 0 && conn.Age(now) > c.Settings.MaxConnectionDuration {
		conn.Release()
		return
	}
	c.owner.pool.Put(key, conn, now)
	c.Freed()
}

// endpoint is the configuration behind a host.
func endpoint(h *balance.Host) *config.Endpoint {
	e, _ := h.Data.(*config.Endpoint)
	return e
}
