package forward

import (
	"cmp"
	"context"
	"errors"
	"math/rand/v2"
	"net"
	"net/http"
	"time"

	"github.com/periplus-mesh/periplus/internal/balance"
	"github.com/periplus-mesh/periplus/proxy/exchange"
	"github.com/periplus-mesh/periplus/proxy/filter"
	"github.com/periplus-mesh/periplus/proxy/http1/message"
	"github.com/periplus-mesh/periplus/proxy/record"
	"github.com/periplus-mesh/periplus/proxy/route"
)

// maxReplay is how much of a request's body is kept for another attempt, in bytes (Envoy's per_request_buffer_limit
// serves the same end).
const maxReplay = 64 << 10

// Link is a connection with what its requests have in common.
type Link struct {
	f      *Forwarder
	c      Connection
	record record.Record
}

// Link returns the Link of a connection on which a protocol is spoken.
func (f *Forwarder) Link(conn net.Conn, c Connection, protocol record.Protocol) *Link {
	l := &Link{f: f, c: c, record: f.record(conn, &c)}
	l.record.Protocol = protocol
	return l
}

// Session serves requests, one after the other, whatever protocol they come by; everything in it is reused. The zero value is ready
// for Join.
type Session struct {
	*Link
	c Connection // as it is now

	query    route.Request
	call     Call
	patient  patient
	edit     message.Edit // of the request
	response message.Edit // of the response, or the head of a reply
	asked    filter.Request
	filtered message.Edit // of the response, whoever makes it: what filters say
	record   record.Record
	grpc     bool
	upgrades bool // the request asks for another protocol
}

// Join makes s serve requests of a connection.
func (s *Session) Join(l *Link) {
	s.Link, s.c = l, l.c
	s.query.Scheme, s.query.Source = "http", l.record.Downstream.Addr()
	if l.c.Peer.TLS {
		s.query.Scheme = "https"
	}
}

// Gone tells whether the client gave the last request up.
func (s *Session) Gone() bool { return s.record.Flags&record.DownstreamGone != 0 }

// Refused implements http1.Handler.
func (s *Session) Refused(status int, err error) {
	s.record = s.Link.record
	s.record.Start, s.record.Code, s.record.Flags, s.record.Details = time.Now(), status, record.DownstreamProtocol, "http1.codec_error"
	s.f.observe(&s.record)
}

// Refuse answers what came as a request by HTTP/2 and is none, as wrong says (see message.Request.Compose).
func (s *Session) Refuse(ctx context.Context, x *exchange.Exchange, wrong error) {
	s.serve(ctx, x, wrong)
}

// Serve implements http1.Handler.
func (s *Session) Serve(ctx context.Context, x *exchange.Exchange) { s.serve(ctx, x, nil) }

func (s *Session) serve(ctx context.Context, x *exchange.Exchange, wrong error) {
	now := time.Now()
	view := s.f.config.Clusters.View()
	served := false
	defer func() {
		if !served { // a panic goes by: the cluster's counts, and the upstream, outlive this connection
			s.call.End()
			x.Cut()
		}
	}()
	if !s.c.Refresh(view.Config) {
		x.Last()
	}
	if wrong == nil && s.c.HTTP.NormalizePath && !x.NormalizePath() {
		wrong = errPath
	}
	s.begin(x, now)
	if permit, ok := s.admit(ctx, x, view, wrong); ok {
		s.forward(ctx, x, permit)
	}
	s.call.End()
	x.Settle()
	s.finish(x)
	served = true
}

// errPath: a rule would have to look at the path, and it has no normal form.
var errPath = errors.New("path cannot be normalised")

// admit decides whether the request is forwarded, and where to. It has been answered otherwise.
func (s *Session) admit(ctx context.Context, x *exchange.Exchange, view *View, wrong error) (permit filter.Permit, ok bool) {
	if wrong != nil {
		s.call.refuse(wrong)
		s.reply(x)
		return permit, false
	}
	routed := view.find(&s.call, &s.query, s.c.HTTP)
	if permit = s.pass(ctx, x); !permit.Granted() {
		if s.asked.Reply.Status == 0 {
			s.fail(x, result{outcome: route.NoUpstream, err: cmp.Or(s.asked.Failed, exchange.ErrClientGone)})
			return permit, false
		}
		s.call.filtered(&s.asked.Reply)
		s.reply(x)
		return permit, false
	}
	begun := s.record.Start
	if len(s.c.HTTP.Filters) > 0 && s.asked.Waited {
		begun = time.Now()
	}
	if !routed || !s.call.start(&s.query, begun) || !s.carriable() {
		s.reply(x)
		return permit, false
	}
	return permit, true
}

// pass has the request pass the listener's filters.
func (s *Session) pass(ctx context.Context, x *exchange.Exchange) filter.Permit {
	if len(s.c.HTTP.Filters) == 0 {
		return filter.Run(ctx, nil, nil)
	}
	s.asked = filter.Request{
		Request: &s.query, Peer: &s.c.Peer, Route: s.call.Route, Destination: s.call.Destination, Edit: &s.edit, Response: &s.filtered, Bodies: x,
	}
	permit := filter.Run(ctx, s.c.HTTP.Filters, &s.asked)
	s.record.Flags |= s.asked.Flags
	return permit
}

func (s *Session) begin(x *exchange.Exchange, now time.Time) {
	r := x.Request
	s.record = s.Link.record
	if s.grpc = r.GRPC(); s.grpc {
		s.record.Protocol = record.GRPC
	}
	s.record.Start, s.record.Method, s.record.Authority, s.record.Path = now, r.Method, r.Host, r.Path
	s.record.UserAgent = r.UserAgent()
	s.query.Authority, s.query.Method, s.query.Headers = r.Host, r.Method, r
	s.query.Path, s.query.Query = r.PathOnly(), ""
	if r.PathEnd < len(r.Path) {
		s.query.Query = r.Path[r.PathEnd+1:]
	}
	s.query.Random = rand.Uint64()
	s.upgrades = r.Upgrade() != ""
	s.edit.Reset()
	if len(s.c.HTTP.Filters) > 0 {
		s.filtered.Reset()
	}
	id, ok := r.RequestID()
	if !ok {
		id = x.NewRequestID(rand.Uint64(), rand.Uint64())
		s.edit.Replace("x-request-id", id)
	}
	s.record.RequestID = id
	if t := s.c.HTTP.RequestTimeout; t > 0 {
		x.ReceiveBy = now.Add(t)
	}
}

// finish completes the record.
func (s *Session) finish(x *exchange.Exchange) {
	rec := &s.record
	x.Ended = time.Now()
	rec.Duration = x.Ended.Sub(rec.Start)
	rec.Code, rec.RequestBytes, rec.ResponseBytes = x.Status, x.RequestBytes, x.ResponseBytes
	rec.Attempts = s.call.Attempts
	if s.call.Route != nil {
		rec.Route = s.call.Route.Name
	}
	if s.call.Cluster != nil {
		rec.Cluster = s.call.Cluster.Name
	} else if s.call.Destination != nil {
		rec.Cluster = s.call.Destination.Cluster
	}
	s.call.Describe(&rec.Host)
	s.f.observe(rec)
}

// reply sends the call's own answer.
func (s *Session) reply(x *exchange.Exchange) {
	a := &s.call.Reply
	s.record.Flags |= a.Flags
	s.record.Details = a.Details
	if s.grpc {
		s.record.GRPC = a.grpcStatus()
	}
	status, body := s.call.EditReply(&s.response, s.c.Reporter, s.grpc)
	if len(s.c.HTTP.Filters) > 0 {
		s.response.Join(&s.filtered)
	}
	x.Reply(status, body, &s.response)
}

// prepare completes the edit of the request's head.
func (s *Session) prepare(x *exchange.Exchange) {
	s.call.EditRequest(&s.edit, &s.c, &s.query, x.Request.Path, x.Request.Has)
	s.call.Cluster = s.call.Cluster.For(cmp.Or(s.edit.Host, x.Request.Host))
	x.Until = s.call.Until
	if x.Idle = s.call.Route.Forward.IdleTimeout; x.Idle == 0 {
		x.Idle = s.c.HTTP.StreamIdleTimeout
	}
}

func (s *Session) forward(ctx context.Context, x *exchange.Exchange, permit filter.Permit) {
	permit.Require()
	s.prepare(x)
	if x.Request.Length() != 0 {
		s.call.known = time.Time{} // its body may take time
	}
	limit := 0
	if s.call.Route.Retry != nil {
		limit = maxReplay
	}
	if len(s.call.Route.Forward.Mirrors) > 0 {
		limit = maxMirrored
	}
	if err := x.Prepare(limit); err != nil {
		s.fail(x, result{outcome: route.NoUpstream, err: err})
		return
	}
	s.mirror(ctx, x)
	for {
		if !s.call.Next() {
			s.reply(x)
			return
		}
		if !s.again(ctx, x, s.attempt(ctx, x)) {
			return
		}
	}
}

// gone ends an exchange whose client has gone.
func (s *Session) gone(x *exchange.Exchange) {
	s.record.Flags |= record.DownstreamGone
	s.record.Details = "downstream_remote_disconnect"
	x.Cut()
}

// result is how an attempt went.
type result struct {
	outcome  route.Outcome
	response *message.Response
	err      error
}

// attempt sends the request to the host that was picked. A kept connection that dies before it answers, or refuses
// because it is going away, is replaced once, if the request may be sent again.
func (s *Session) attempt(ctx context.Context, x *exchange.Exchange) result {
	s.call.EditAttempt(&s.edit)
	for fresh := false; ; fresh = true {
		up, err := s.connect(ctx, fresh)
		if err != nil {
			return s.unconnected(ctx, err)
		}
		kept := up.Kept()
		sent := x.Send(up, &s.edit)
		response, err := (*message.Response)(nil), sent
		if sent == nil {
			now := time.Now()
			s.record.Request = now.Sub(s.record.Start)
			if response, err = s.await(x, now); err == nil {
				if s.call.Host.Gateway {
					judgeBehind(up, s.call.Cluster.Settings.Outlier, effectiveStatus(response.Status, x.GRPC))
				}
				return result{outcome: route.Responded, response: response}
			}
		}
		x.GiveUp()
		again := x.Repeatable()
		switch {
		case errors.Is(err, exchange.ErrRefused):
			again = again && !fresh
		case sent != nil:
			again = again && kept
		default:
			again = again && kept && errors.Is(err, exchange.ErrClosed) && route.Safe(x.Request.Method) && x.Request.Upgrade() == ""
		}
		if !again {
			return result{outcome: outcomeOf(err, sent == nil || x.Sending()), err: err}
		}
	}
}

// unconnected is the result of an attempt without a connection.
func (s *Session) unconnected(ctx context.Context, err error) result {
	switch {
	case errors.Is(err, ErrOverflow):
		return result{outcome: route.OverflowedPool, err: err}
	case ctx.Err() != nil:
		return result{outcome: route.NoUpstream, err: exchange.ErrClientGone}
	case errors.Is(err, ErrWaited):
		return result{outcome: route.TriedTooLong, err: err}
	}
	s.f.config.Log.Debug("connect", "cluster", s.call.Cluster.Name, "endpoint", s.call.Host.Address, "err", err)
	return result{outcome: route.ConnectFailed, err: err}
}

// await reads the response's head. While it does not come, the host is looked after, if there are others.
func (s *Session) await(x *exchange.Exchange, now time.Time) (*message.Response, error) {
	late := s.call.TryUntil(now)
	if len(s.call.Cluster.Set.Hosts()) < 2 {
		return x.Await(now, late, nil, time.Time{})
	}
	s.patient = s.call.patient(now)
	response, err := x.Await(now, late, &s.patient, now.Add(firstLook))
	s.patient.end(err == nil)
	return response, err
}

// outcomeOf an attempt that failed; sent tells whether the host may have the whole request.
func outcomeOf(err error, sent bool) route.Outcome {
	switch {
	case errors.Is(err, exchange.ErrTimeout):
		return route.TriedTooLong
	case errors.Is(err, exchange.ErrClientGone), errors.Is(err, exchange.ErrBody), errors.Is(err, exchange.ErrSlow), errors.Is(err, exchange.ErrIdle):
		return route.NoUpstream
	case errors.Is(err, exchange.ErrRefused):
		return route.Refused
	case errors.Is(err, exchange.ErrReset):
		return route.StreamReset
	case !sent:
		return route.ResetUnsent
	}
	return route.Reset
}

// again finishes the exchange, or tells that there shall be another attempt.
func (s *Session) again(ctx context.Context, x *exchange.Exchange, r result) bool {
	now := time.Now()
	ended := route.Ended{Outcome: r.outcome, GRPC: -1}
	if r.response != nil {
		ended.Status, ended.GRPC = effectiveStatus(r.response.Status, x.GRPC), x.GRPC
		ended.Undelivered = ended.Status == http.StatusServiceUnavailable && r.response.Has(UndeliveredField)
		s.record.Upstream = now.Sub(s.record.Start)
	}
	if x.Repeatable() && r.outcome != route.NoUpstream && ended.Status != 101 && ended.Again(s.call.Route.Retry) { // else the report waits for the relay
		s.call.Done(r.outcome, ended.Status, now)
		if s.call.Again(ended, now) {
			x.GiveUp() // a response with its connection, for reading it to its end may take long
			switch {
			case !wait(ctx, s.call.Backoff()):
				s.gone(x)
				return false
			case !x.Repeatable(): // meanwhile more of the body has come than is kept
				s.call.Fail(route.Reset)
				s.reply(x)
				return false
			}
			return true
		}
	}
	if r.response != nil {
		s.relay(ctx, x, ended, now)
		return false
	}
	s.call.Done(r.outcome, 0, now)
	s.fail(x, r)
	return false
}

func wait(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil
	}
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}

// relay sends the response on.
func (s *Session) relay(ctx context.Context, x *exchange.Exchange, ended route.Ended, now time.Time) {
	s.call.Responded(ended.Status, now)
	if s.c.Reporter == record.Source {
		s.record.Peer = x.Peer()
		s.record.MutualTLS = s.record.Peer != ""
	}
	s.record.Details = "via_upstream"
	s.record.Flags |= s.call.Reply.Flags
	s.call.EditResponse(&s.response, ended.Undelivered, x.Has)
	if len(s.c.HTTP.Filters) > 0 {
		s.response.Join(&s.filtered)
	}
	if err := x.Relay(ctx, &s.response); err != nil {
		s.cut(err)
	}
	s.record.GRPC = x.GRPC
}

// cut records why a response could not be finished.
func (s *Session) cut(err error) {
	switch {
	case errors.Is(err, exchange.ErrClientGone), errors.Is(err, exchange.ErrSlow), errors.Is(err, exchange.ErrBody):
		s.record.Flags |= record.DownstreamGone
		s.record.Details = "downstream_remote_disconnect"
	case errors.Is(err, exchange.ErrIdle):
		s.record.Flags |= record.StreamIdle
		s.record.Details = "stream_idle_timeout"
	case errors.Is(err, exchange.ErrTimeout):
		s.record.Flags |= record.Timeout
		s.record.Details = "response_timeout"
	case errors.Is(err, message.ErrMalformed):
		s.record.Flags |= record.UpstreamProtocol
		s.record.Details = "upstream_reset_after_response_started{protocol error}"
	default:
		flag, reason := record.ConnectionTermination, "connection termination"
		if errors.Is(err, exchange.ErrReset) || errors.Is(err, exchange.ErrRefused) {
			flag, reason = record.RemoteReset, "remote reset"
		}
		s.record.Flags |= flag
		s.record.Details = "upstream_reset_after_response_started{" + reason + "}"
		s.call.Cluster.Set.Report(s.call.Host, balance.LocalFailure, time.Now())
	}
}

// fail answers a request that got no response.
func (s *Session) fail(x *exchange.Exchange, r result) {
	switch {
	case errors.Is(r.err, exchange.ErrClientGone):
		s.gone(x)
		return
	case errors.Is(r.err, exchange.ErrIdle):
		s.call.FailIdle()
	case errors.Is(r.err, exchange.ErrSlow):
		s.call.Reply = slow(!x.ReceiveBy.IsZero() && !time.Now().Before(x.ReceiveBy))
	case errors.Is(r.err, exchange.ErrBody):
		s.call.Reply = Reply{Status: 400, Flags: record.DownstreamProtocol, Body: "Bad Request", Details: "http1.codec_error"}
	case errors.Is(r.err, message.ErrMalformed), errors.Is(r.err, message.ErrTooLarge):
		s.call.FailProtocol()
	default:
		s.call.Fail(r.outcome)
	}
	s.reply(x)
}
