package forward

import (
	"cmp"
	"context"
	"net/http"
	"time"

	"github.com/periplus-mesh/periplus/internal/balance"
	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/exchange"
	"github.com/periplus-mesh/periplus/proxy/record"
)

// Upstreams reaches hosts over HTTP/2.
type Upstreams interface {
	// Connect returns a stream to the call's host; until is how long it may wait for its turn, zero: as long as ctx. Errors are
	// those of Cluster.Dial and Cluster.Queue.
	Connect(ctx context.Context, call *Call, until time.Time) (exchange.Upstream, error)
}

// connect returns a connection to the host that was picked; fresh: one that has served nothing, if it can carry one request at a
// time only.
func (s *Session) connect(ctx context.Context, fresh bool) (exchange.Upstream, error) {
	if s.overHTTP2() {
		return s.f.config.HTTP2.Connect(ctx, &s.call, s.call.TryUntil(s.call.now()))
	}
	conn, err := s.call.Cluster.connect(ctx, &s.call, fresh)
	if err != nil {
		return nil, err
	}
	return conn, nil
}

// judgeBehind is outlier detection for a workload behind a gateway. The sidecar knows that workload by its connection alone, so the
// connection is what is ejected; if it were kept, the workload could get every request.
func judgeBehind(up exchange.Upstream, o *config.Outlier, status int) {
	if o == nil {
		return
	}
	limit := o.Consecutive5xx
	if n := o.ConsecutiveGatewayFailure; n > 0 && o.EnforceGatewayFailure > 0 && balance.ResultOf(status) == balance.ResultOf(http.StatusBadGateway) {
		limit = min(n, cmp.Or(limit, n))
	}
	up.Count(limit > 0 && status >= 500, max(limit, 1))
}

// overHTTP2 tells what is spoken to the call's cluster.
func (s *Session) overHTTP2() bool {
	switch s.call.Cluster.Settings.Protocol {
	case config.UpstreamHTTP1:
		return false
	case config.UpstreamHTTP2:
		return true
	}
	// Whoever speaks what clients speak has HTTP/1.1, too, and there more applications know websockets.
	return s.Link.record.Protocol == record.HTTP2 && s.f.config.HTTP2 != nil && !s.upgrades
}

// carriable is false, with the call's Reply set, if the cluster speaks HTTP/2 only and the proxy does not.
func (s *Session) carriable() bool {
	if !s.overHTTP2() || s.f.config.HTTP2 != nil {
		return true
	}
	return s.call.answer(http.StatusBadGateway, record.UpstreamProtocol, "the upstream speaks HTTP/2 only", "upstream_protocol_not_spoken")
}
