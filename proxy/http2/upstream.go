package http2

import (
	"cmp"
	"context"
	"net/http"
	"sync"
	"time"

	xhttp2 "golang.org/x/net/http2"

	"github.com/periplus-mesh/periplus/proxy/exchange"
	"github.com/periplus-mesh/periplus/proxy/forward"
	"github.com/periplus-mesh/periplus/proxy/http1/message"
	"github.com/periplus-mesh/periplus/proxy/http2/h2"
	"github.com/periplus-mesh/periplus/proxy/http2/pool"
)

// Upstreams opens streams to hosts that speak HTTP/2. It implements forward.Upstreams.
type Upstreams struct {
	pools pool.Pools
	idle  sync.Pool // of *upstream
}

// Connect opens a stream to the call's host; until is how long it may wait for its turn, zero: as long as ctx.
func (u *Upstreams) Connect(ctx context.Context, call *forward.Call, until time.Time) (exchange.Upstream, error) {
	stream, err := u.pools.Connect(ctx, call, until)
	if err != nil {
		return nil, err
	}
	up, _ := u.idle.Get().(*upstream)
	if up == nil {
		up = &upstream{}
	}
	up.reset(stream.Stream)
	up.opened, up.owner = stream, u
	return up, nil
}

// Run looks after idle connections to the clusters' hosts until ctx ends, then closes all of them.
func (u *Upstreams) Run(ctx context.Context, clusters *forward.Clusters) error {
	ticker := time.NewTicker(time.Second)
	defer ticker.Stop()
	defer u.pools.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-ticker.C:
			u.pools.Sweep(clusters.View(), now)
		}
	}
}

// upstream is the side of an exchange to which a request goes over HTTP/2.
type upstream struct {
	side
	owner    *Upstreams
	opened   pool.Stream
	response message.Response
	asked    string // the protocol that an upgrade asks for; "": the request is none
	key      string // of a websocket's client; "": it has none
}

// Peer implements exchange.Upstream.
func (u *upstream) Peer() string { return u.opened.Peer }

// Count implements exchange.Upstream.
func (u *upstream) Count(failed bool, limit uint32) { u.opened.Count(failed, limit) }

// Kept implements exchange.Upstream: a connection that goes says which streams it has not seen.
func (u *upstream) Kept() bool { return false }

// Begin implements exchange.Upstream.
func (u *upstream) Begin(r *message.Request, e *message.Edit) {
	if u.asked = r.Upgrade(); u.asked != "" && !u.stream.Connects() {
		u.failed = errNoUpgrade
		return
	}
	length, known := r.ContentLength()
	fields := u.edited(r.Fields, e, length, known)
	if r.Trailers() {
		fields = append(fields, message.Field{Name: "te", Value: "trailers"})
		u.fields = fields
	}
	u.head = h2.Head{Method: r.Method, Scheme: "http", Authority: cmp.Or(e.Host, r.Host), Path: cmp.Or(e.Path, r.Path), Fields: fields}
	if u.asked != "" {
		u.head.Method, u.head.Protocol = http.MethodConnect, u.asked
		u.key, _ = r.Get(keyField)
	}
	u.begin()
}

// End implements exchange.Side. A stream whose protocol is to be switched goes on.
func (u *upstream) End(trailers []message.Field) error {
	if u.asked != "" {
		return u.Flush()
	}
	return u.side.End(trailers)
}

// Room implements exchange.Upstream.
func (u *upstream) Room() int { return u.stream.Window() }

// Head implements exchange.Upstream.
func (u *upstream) Head(method string) (*message.Response, error) {
	for {
		h, err := u.stream.ReadHead()
		if err == nil {
			u.moved = true
			if u.asked != "" && h.Status/100 == 2 {
				u.granted(h)
				return &u.response, nil
			}
			u.response.Compose(h.Status, h.Fields, u.stream.Length(), method)
			return &u.response, nil
		}
		if !u.goesOn(err) {
			return nil, meaning(err)
		}
	}
}

// Stop implements exchange.Upstream.
func (u *upstream) Stop() { u.stream.Abort(xhttp2.ErrCodeCancel) }

// Done implements exchange.Upstream.
func (u *upstream) Done(bool) { u.Release() }

// Release implements exchange.Upstream.
func (u *upstream) Release() {
	u.stream.Close()
	owner := u.owner
	u.reset(nil)
	u.opened = pool.Stream{}
	owner.idle.Put(u)
}
