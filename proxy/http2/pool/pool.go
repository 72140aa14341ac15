package pool

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/periplus-mesh/periplus/internal/balance"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/forward"
	"github.com/periplus-mesh/periplus/proxy/http2/h2"
)

// key: a connection belongs to an address under one version of the cluster's settings.
type key struct {
	settings *config.Settings
	address  string
}

// Pools are the connections to hosts. The zero value is ready; it must not be copied.
type Pools struct {
	mu     sync.Mutex
	pool   map[key]*pool // guarded by mu
	closed bool          // guarded by mu; nothing is kept any more
	alive  sync.WaitGroup

	shared h2.Shared
}

// pool holds the connections to one host.
type pool struct {
	mu      sync.Mutex
	conns   []*conn  // guarded by mu
	dialing *dialing // guarded by mu; nil: nobody dials
	gone    bool     // guarded by mu; it is not in Pools any more
}

// dialing is an attempt to connect, on whose outcome a burst of requests waits.
type dialing struct {
	done chan struct{} // closed when err is set
	err  error         // nil: there is a connection, or whoever dialled gave up
}

// conn is one connection.
type conn struct {
	*h2.Conn
	peer   string    // SPIFFE ID; "" without TLS
	uses   uint32    // guarded by the pool's mu
	opened time.Time // guarded likewise, as is idle
	idle   time.Time // when it was last seen with nothing in flight

	failures atomic.Uint32 // in a row, see [Stream.Count]
}

// Stream is one that was opened, on a connection to a peer.
type Stream struct {
	*h2.Stream
	Peer string // SPIFFE ID; "" without TLS
	on   *conn
}

// Count notes whether the stream's answer was a failure. After limit failures in a row the connection ends with its last stream.
func (s Stream) Count(failed bool, limit uint32) {
	if !failed {
		s.on.failures.Store(0)
	} else if s.on.failures.Add(1) >= limit {
		s.on.Drain(0)
	}
}

// get returns the pool of a key; nil after close.
func (u *Pools) get(k key) *pool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		return nil
	}
	p := u.pool[k]
	if p == nil {
		if u.pool == nil {
			u.pool = map[key]*pool{}
		}
		p = &pool{}
		u.pool[k] = p
	}
	return p
}

// Connect opens a stream to the call's host, which the caller must close; if there are too many it waits for its
// turn, until a time; zero: as long as ctx. The error is [forward.ErrWaited] when the time was over first,
// [forward.ErrOverflow] when too many wait, or what dialling ended with.
func (u *Pools) Connect(ctx context.Context, call *forward.Call, until time.Time) (Stream, error) {
	if s := u.kept(call); s.Stream != nil {
		return s, nil
	}
	return u.connect(ctx, call, until)
}

// connect is for a request that finds no connection with room.
func (u *Pools) connect(ctx context.Context, call *forward.Call, until time.Time) (s Stream, err error) {
	if !until.IsZero() {
		limited, cancel := context.WithDeadline(ctx, until)
		defer cancel()
		ctx = limited
		defer func() {
			if err != nil && errors.Is(limited.Err(), context.DeadlineExceeded) {
				err = forward.ErrWaited
			}
		}()
	}
	if s, err = u.tryConnect(ctx, call); !errors.Is(err, forward.ErrOverflow) {
		return s, err
	}
	err = call.Cluster.Queue(ctx, until, func() (err error) {
		s, err = u.tryConnect(ctx, call)
		return err
	})
	return s, err
}

func (u *Pools) tryConnect(ctx context.Context, call *forward.Call) (Stream, error) {
	if s := u.kept(call); s.Stream != nil {
		return s, nil
	}
	cluster := call.Cluster
	return forward.Reach(ctx, call, func(ctx context.Context, host *balance.Host) (Stream, error) {
		return u.open(ctx, cluster, host)
	}, func(s Stream) { s.Close() })
}

// kept opens a stream on a connection that is there, if one has room.
func (u *Pools) kept(call *forward.Call) Stream {
	k := key{call.Cluster.Settings, call.Host.Address}
	if p := u.get(k); p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		return p.free(k)
	}
	return Stream{}
}

// open: of the requests that find no connection to a host one dials, and the others wait for what comes of it.
func (u *Pools) open(ctx context.Context, cluster *forward.Cluster, host *balance.Host) (Stream, error) {
	k := key{cluster.Settings, host.Address}
	for {
		p := u.get(k)
		if p == nil {
			return Stream{}, net.ErrClosed
		}
		s, d, first := p.reserve(k)
		switch {
		case s.Stream != nil:
			return s, nil
		case first:
			return u.dialFor(ctx, p, cluster, host, d)
		case d == nil:
			continue // p was given up meanwhile
		}
		select {
		case <-d.done:
			if d.err != nil {
				return Stream{}, d.err
			}
		case <-ctx.Done():
			return Stream{}, forward.ErrWaited
		}
	}
}

// reserve opens a stream, or returns who dials; first: the caller has to. Neither: p is gone.
func (p *pool) reserve(k key) (s Stream, d *dialing, first bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone {
		return Stream{}, nil, false
	}
	if s := p.free(k); s.Stream != nil {
		return s, nil, false
	}
	if p.dialing != nil {
		return Stream{}, p.dialing, false
	}
	p.dialing = &dialing{done: make(chan struct{})}
	return Stream{}, p.dialing, true
}

// free opens a stream on a connection that has room; it needs mu.
func (p *pool) free(k key) Stream {
	for _, c := range p.conns {
		if limit := k.settings.MaxRequestsPerConnection; limit > 0 && c.uses >= limit {
			continue
		}
		if s := c.Open(); s != nil {
			c.uses++
			return Stream{s, c.peer, c}
		}
	}
	return Stream{}
}

// dialFor connects for those that wait, too. If it is the caller who gives up, one of them dials next.
func (u *Pools) dialFor(ctx context.Context, p *pool, cluster *forward.Cluster, host *balance.Host, d *dialing) (Stream, error) {
	c, err := u.dial(ctx, cluster, host)
	p.mu.Lock()
	defer p.mu.Unlock()
	defer close(d.done)
	p.dialing = nil
	if err == nil && p.gone {
		c.Close()
		err = net.ErrClosed
	}
	if err == nil {
		p.conns = append(p.conns, c)
		if s := c.Open(); s != nil {
			c.uses++
			return Stream{s, c.peer, c}, nil
		}
		err = h2.ErrClosed
	}
	if ctx.Err() == nil {
		d.err = err
	}
	return Stream{}, err
}

// dial makes a connection of what the cluster dials, and serves it until it ends.
func (u *Pools) dial(ctx context.Context, cluster *forward.Cluster, host *balance.Host) (*conn, error) {
	up, closed, err := cluster.Dial(ctx, host)
	if err != nil {
		return nil, err
	}
	options := &cluster.Settings.HTTP2
	c := h2.Client(up.Conn, h2.Config{
		MaxStreams: options.MaxConcurrentStreams, StreamWindow: min(options.StreamWindow, 1<<20), ConnectionWindow: min(options.ConnectionWindow, 2<<20),
		PingAfter: options.PingInterval, PingTimeout: options.PingLimit, Freed: cluster.Freed, Shared: &u.shared,
	})
	ctx = context.WithoutCancel(ctx)
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.closed {
		c.Close()
		closed()
		return nil, net.ErrClosed
	}
	u.alive.Go(func() {
		defer closed()
		c.Serve(ctx)
	})
	now := time.Now()
	return &conn{Conn: c, peer: up.Peer, opened: now, idle: now}, nil
}

// Sweep has connections end with their last stream that are idle for too long, used up, or no longer configured.
func (u *Pools) Sweep(v *forward.View, now time.Time) {
	u.mu.Lock()
	defer u.mu.Unlock()
	for k, p := range u.pool {
		cluster := v.Cluster(k.settings.Name)
		wanted := cluster != nil && cluster.Owns(k.settings) && usable(cluster, k.address)
		if p.sweep(k.settings, wanted, now) {
			delete(u.pool, k)
		}
	}
}

// usable: the host exists and is not being drained.
func usable(c *forward.Cluster, address string) bool {
	if c.Set == nil {
		return false
	}
	for _, host := range c.Set.Hosts() {
		if host.Address == address {
			e, _ := host.Data.(*config.Endpoint)
			return e == nil || e.Health != config.Draining
		}
	}
	return false
}

// sweep tells whether p is of no more use.
func (p *pool) sweep(s *config.Settings, wanted bool, now time.Time) (gone bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	kept := p.conns[:0]
	for _, c := range p.conns {
		busy := c.InFlight() > 0
		if busy {
			c.idle = now
		}
		old := s.MaxConnectionDuration > 0 && now.Sub(c.opened) > s.MaxConnectionDuration
		used := s.MaxRequestsPerConnection > 0 && c.uses >= s.MaxRequestsPerConnection
		lazy := s.IdleTimeout > 0 && now.Sub(c.idle) > s.IdleTimeout
		if !wanted || old || used || lazy {
			c.Drain(0)
		}
		if busy || c.Err() == nil {
			kept = append(kept, c)
		}
	}
	clear(p.conns[len(kept):])
	p.conns = kept
	p.gone = len(kept) == 0 && p.dialing == nil && !wanted
	return p.gone
}

// Close closes every connection, with the requests on it, and waits for their end; Connect fails with net.ErrClosed from then on.
func (u *Pools) Close() {
	u.mu.Lock()
	for _, p := range u.pool {
		p.mu.Lock()
		for _, c := range p.conns {
			c.Close()
		}
		p.conns, p.gone = nil, true
		p.mu.Unlock()
	}
	u.pool, u.closed = nil, true
	u.mu.Unlock()
	u.alive.Wait()
}
