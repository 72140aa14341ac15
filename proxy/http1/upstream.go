package http1

import (
	"math"

	"github.com/periplus-mesh/periplus/proxy/http1/message"
)

// Next implements exchange.Side.
func (c *Conn) Next() ([]byte, error) { return c.body.Next() }

// Trailers implements exchange.Side.
func (c *Conn) Trailers() []message.Field { return c.body.trailers }

// Peer implements exchange.Upstream.
func (c *Conn) Peer() string { return c.ID }

// Kept implements exchange.Upstream.
func (c *Conn) Kept() bool { return c.uses > 0 }

// Count implements exchange.Upstream.
func (c *Conn) Count(failed bool, limit uint32) {
	if c.failures++; !failed {
		c.failures = 0
	}
	c.spent = c.failures >= limit
}

// Begin implements exchange.Upstream.
func (c *Conn) Begin(r *message.Request, e *message.Edit) {
	c.uses++
	c.broken, c.chunked = nil, r.Length() == message.Chunked
	c.out = message.AppendRequest(c.out[:0], r, e)
}

// Room implements exchange.Upstream: the kernel takes more than is ever kept.
func (c *Conn) Room() int { return math.MaxInt }

// Head implements exchange.Upstream.
func (c *Conn) Head(method string) (*message.Response, error) {
	if c.response.Status < 200 { // interim, and over
		c.next()
	}
	return c.ReadResponse(method)
}

// Stop implements exchange.Upstream.
func (c *Conn) Stop() {
	c.stopped.Store(true)
	_ = c.SetDeadline(past())
}

// Done implements exchange.Upstream: the connection is kept if it may carry another request.
func (c *Conn) Done(sent bool) {
	c.wait = nil
	ok := sent && c.body.done && c.response.Keeps() && c.broken == nil && !c.spent
	c.next()
	if ok && c.w == 0 && c.Keep != nil { // else bytes that nobody asked for: out of step
		c.Keep(c)
		return
	}
	c.Release()
}
