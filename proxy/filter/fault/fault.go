// Package fault delays and aborts requests on purpose, as Envoy's fault filter.
//
// A delay and an abort are drawn independently; a request may get both, the delay first. Settings of a route replace those of the
// listener.
package fault

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/periplus-mesh/periplus/proxy/config"
	"github.com/periplus-mesh/periplus/proxy/filter"
	"github.com/periplus-mesh/periplus/proxy/record"
	"github.com/periplus-mesh/periplus/proxy/route"
)

// Filter says which requests get which faults. Made by Decode.
type Filter struct {
	delay, abort *fault
	body         string // of aborts

	cluster string // only requests to this cluster; "": all
	headers []config.HeaderMatch
	nodes   []string // only requests of these Envoy nodes; none: all
	most    uint32   // faults at a time
	active  atomic.Int64
}

// fault is a delay or an abort.
type fault struct {
	numerator, denominator uint32
	// byHeader: the request says what it is to get, and may ask for less often than numerator.
	byHeader bool
	delay    time.Duration
	status   int // 0: it is grpc that is said
	grpc     int
}

// The headers by which requests ask for faults.
const (
	delayHeader        = "x-envoy-fault-delay-request" // ms
	delayPercentHeader = "x-envoy-fault-delay-request-percentage"
	abortHeader        = "x-envoy-fault-abort-request"
	abortGRPCHeader    = "x-envoy-fault-abort-grpc-request"
	abortPercentHeader = "x-envoy-fault-abort-request-percentage"
	nodeHeader         = "x-envoy-downstream-service-node"
)

// Request implements filter.Filter.
func (f *Filter) Request(ctx context.Context, r *filter.Request) bool {
	settings := filter.Specific(r, f)
	if !settings.concerns(r) {
		return true
	}
	running := false
	defer func() {
		if running {
			f.active.Add(-1)
		}
	}()
	begin := func() bool { // several faults of one request count once
		if !running && f.active.Load() < int64(settings.most) {
			running = true
			f.active.Add(1)
		}
		return running
	}
	if d := settings.delay.length(r.Request); d > 0 && begin() {
		r.Flags |= record.DelayInjected
		r.Waited = true
		if !wait(ctx, d) {
			return false
		}
	}
	if status, grpc, drawn := settings.abort.answer(r.Request); drawn && begin() {
		r.Flags |= record.FaultInjected
		r.Answer(status, settings.body, "fault_filter_abort")
		r.Reply.GRPC = grpc
		return false
	}
	return true
}

// Odds are what a filter does to the requests that it concerns; shares are 0..1.
type Odds struct {
	Delayed, Aborted float64
	Delay            time.Duration
	Status, GRPC     int // of an abort
}

// Odds of the faults that the settings name themselves, for who foretells requests.
func (f *Filter) Odds() (o Odds) {
	if d := f.delay; d != nil {
		o.Delayed, o.Delay = min(float64(d.numerator)/float64(d.denominator), 1), d.delay
	}
	if a := f.abort; a != nil {
		o.Aborted, o.Status, o.GRPC = min(float64(a.numerator)/float64(a.denominator), 1), cmp.Or(a.status, http.StatusOK), a.grpc
	}
	return o
}

// concerns tells whether the request is one of those that are meant.
func (f *Filter) concerns(r *filter.Request) bool {
	if f.cluster != "" && (r.Destination == nil || r.Destination.Cluster != f.cluster) {
		return false
	}
	if len(f.nodes) > 0 {
		if node, ok := r.Value(nodeHeader); !ok || !slices.Contains(f.nodes, node) {
			return false
		}
	}
	for i := range f.headers {
		if !route.MatchHeader(&f.headers[i], r.Request) {
			return false
		}
	}
	return true
}

// drawn tells whether the request gets the fault. It may ask for a smaller share by a header, and for no larger one.
func (f *fault) drawn(r *route.Request, header string) bool {
	if f == nil {
		return false
	}
	share := f.numerator
	if f.byHeader {
		if asked, ok := number(r, header); ok {
			share = uint32(min(asked, uint64(share)))
		}
	}
	return rand.Uint32N(f.denominator) < share
}

// length of the delay; 0: none.
func (f *fault) length(r *route.Request) time.Duration {
	if !f.drawn(r, delayPercentHeader) {
		return 0
	}
	if f.byHeader {
		ms, _ := number(r, delayHeader)
		return time.Duration(min(ms, uint64(time.Hour/time.Millisecond))) * time.Millisecond
	}
	return f.delay
}

// answer of an abort. One that says a gRPC status is 200 for who does not speak gRPC.
func (f *fault) answer(r *route.Request) (status, grpc int, drawn bool) {
	switch {
	case !f.drawn(r, abortPercentHeader):
		return 0, 0, false
	case !f.byHeader && f.status != 0:
		return f.status, 0, true
	case !f.byHeader:
		return http.StatusOK, f.grpc, true
	}
	if n, ok := number(r, abortHeader); ok && n >= 200 && n < 600 {
		return int(n), 0, true
	}
	n, ok := number(r, abortGRPCHeader)
	return http.StatusOK, int(min(n, 1<<30)), ok
}

func number(r *route.Request, header string) (uint64, bool) {
	value, ok := r.Value(header)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(value, 10, 32)
	return n, err == nil
}

func wait(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-ctx.Done():
		return false
	}
}
