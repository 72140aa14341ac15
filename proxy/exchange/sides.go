package exchange

import (
	"errors"
	"net"
	"time"

	"github.com/periplus-mesh/periplus/proxy/http1/message"
)

// Errors of an exchange.
var (
	// ErrClientGone: the client closed, or broke its request; there is nobody to answer.
	ErrClientGone = errors.New("client is gone")
	// ErrTimeout: the deadline given to Await passed. ErrIdle: nothing came for Idle.
	ErrTimeout = errors.New("timed out")
	ErrIdle    = errors.New("idle for too long")
	// ErrClosed wraps the end of an upstream connection.
	ErrClosed = errors.New("upstream closed")
	// ErrRefused: the host did not process the request, which can be sent again (RFC 9113, section 8.7). ErrReset: it reset
	// the stream.
	ErrRefused = errors.New("stream refused")
	ErrReset   = errors.New("stream reset")
	// ErrSlow: the client did not send the whole request by ReceiveBy, or nothing of it for Idle. It is answered 408.
	ErrSlow = errors.New("request was not received in time")
	// ErrBody wraps what was malformed in a request's body; it is answered 400.
	ErrBody = errors.New("request body")
)

// Side is one end of an exchange: what comes from it is read, and what it gets is written. One goroutine may read while
// another writes.
type Side interface {
	// Next returns the next bytes of the body that comes, valid until it is called again, and io.EOF at the end. Trailers
	// are those after that end that may go on.
	Next() ([]byte, error)
	Trailers() []message.Field

	// Emit sends bytes of a body on, or gathers them until Flush. End sends the end of the body, and everything before it.
	// An error is returned again by every later call.
	Emit(p []byte) error
	Flush() error
	End(trailers []message.Field) error

	// Feeds names who is flushed before Next waits for bytes; nil: nobody.
	Feeds(to Side)
	// ReadUntil sets when reading ends; zero: never. ReadWithin sets a deadline that may be up to a quarter of d early, which
	// costs nothing when one stands.
	ReadUntil(t time.Time)
	ReadWithin(now time.Time, d time.Duration)
	// Ask names who decides when the deadline has passed; nil: nobody.
	Ask(w Waiter)
	// Switch leaves the protocol, after 101: it returns a plain connection, without deadlines, and what was read from it already.
	Switch() (conn net.Conn, pending []byte)
}

// Waiter decides at a read deadline: true means read on, another deadline is set. moved tells whether something has come since it was
// asked last.
type Waiter interface{ TimedOut(moved bool) bool }

// Watcher is told of a client that has gone.
type Watcher interface{ Gone() }

// Client is the side from which the request comes.
type Client interface {
	Side
	// Whole returns the body if all of it is there; valid until the exchange is over. Of one whose length is known, and at most
	// limit bytes, it may wait for the rest.
	Whole(limit int) (body []byte, whole bool, err error)
	// Continue asks a client for the body that waits to be asked (RFC 9110, section 10.1.1).
	Continue() error
	// Interim passes an interim response on.
	Interim(r *message.Response) error
	// Respond begins the final response. unread: what is left of the request's body will not be read.
	Respond(r *message.Response, e *message.Edit, unread bool)
	// Watch has w told if the client goes while nobody reads from it. At first, waited is false, and only what costs nothing
	// is done. Unwatch returns when w will not be told any more.
	Watch(w Watcher, waited bool)
	Unwatch()
	// Interrupt ends a read that waits, as if its deadline had passed. It may be called while another goroutine reads.
	Interrupt()
	// Cut ends the response where it stands, so that the client sees that.
	Cut()
	// Last lets the client make no other requests on its connection.
	Last()
}

// Upstream is the side of a host. After each exchange exactly one of Done and Release is called.
type Upstream interface {
	Side
	// Peer is the host's verified SPIFFE ID; "" without TLS.
	Peer() string
	// Kept tells whether the connection served before: it may have died since.
	Kept() bool
	// Count notes whether an answer was a failure. A connection with limit failures in a row gets no further requests.
	Count(failed bool, limit uint32)
	// Begin gathers a request's head, and Room is how much of its body can be sent without waiting for the host.
	Begin(r *message.Request, e *message.Edit)
	Room() int
	// Head reads the next response head, interim or final, to a method.
	Head(method string) (*message.Response, error)
	// Stop ends every call that waits, now and later.
	Stop()
	// Done ends an exchange whose response was read; sent tells whether the whole request was written. Release gives one up.
	Done(sent bool)
	Release()
}
