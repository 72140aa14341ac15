package rollout

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/proto"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// Decision is what is to be done about a wave.
type Decision int

// The decisions.
const (
	Wait Decision = iota
	Pass
	Halt
)

const (
	// silence is how long a cluster's next report may take; agents send one every two seconds. A wave's time stands still
	// beyond that, because no news is not good news.
	silence = 4 * time.Second
	// steady is how many requests in the seconds before a wave make their absence a sign.
	steady = 10
)

// Watch is what one replica has seen of one wave.
type Watch struct {
	rollout *pb.Rollout
	seen    tally
	last    map[mesh.ClusterID]*pb.LoadReport
	heard   map[mesh.ClusterID]time.Time
	looked  time.Time
	watched time.Duration
	busy    time.Duration // how much of it had passed when a request was last reported
}

// NewWatch begins to watch the wave that r has come to. The reports that are there do not count.
func NewWatch(r *pb.Rollout, reports Reports, now time.Time) *Watch {
	w := &Watch{rollout: r, seen: tally{}, last: map[mesh.ClusterID]*pb.LoadReport{}, heard: map[mesh.ClusterID]time.Time{}, looked: now}
	for c, own := range reports {
		if len(own) > 0 {
			w.last[c], w.heard[c] = own[len(own)-1], now
		}
	}
	return w
}

// Look takes in the new reports, and returns a copy of the rollout with its wave's figures.
func (w *Watch) Look(s *mesh.Snapshot, reports Reports, now time.Time) (*pb.Rollout, Decision) {
	r := proto.CloneOf(w.rollout)
	wave, of, before := r.Waves[r.Wave], scopeOf(s, r), w.seen.requests()
	for c, own := range reports {
		for _, report := range own[slices.Index(own, w.last[c])+1:] {
			of.add(w.seen, c, report)
			w.last[c], w.heard[c] = report, now
		}
	}
	silent := slices.DeleteFunc(of.clusters, func(c string) bool { return now.Sub(w.heard[mesh.ClusterID(c)]) <= silence })
	if len(silent) > 0 {
		r.Reason = "it waits, because nothing is heard from " + strings.Join(silent, ", ")
	} else {
		w.watched += min(now.Sub(w.looked), silence) // a replica that was frozen saw nothing meanwhile
	}
	if w.looked = now; w.seen.requests() > before {
		w.busy = w.watched
	}
	over := len(silent) == 0 && w.watched.Milliseconds() >= wave.WatchMs
	wave.WatchedMs, wave.Requests = min(w.watched.Milliseconds(), wave.WatchMs), w.seen.requests()
	wave.Gates = gates(r, w.seen, rejecting(wave, reports), over)
	if broken := slices.IndexFunc(wave.Gates, (*pb.Gate).GetBroken); broken >= 0 {
		r.Reason = sentence(wave.Gates[broken], w.seen)
		return r, Halt
	}
	if !over {
		return r, Wait
	}
	if had, idle := baseline(r).requests(), w.watched-w.busy; had >= steady && idle > max(w.watched/2, silence) {
		r.Reason = fmt.Sprintf("no request was answered for %v, and %d were in the seconds before the wave", idle.Round(time.Second), had)
		return r, Halt
	}
	return r, Pass
}

func baseline(r *pb.Rollout) tally {
	t := tally{}
	for _, c := range r.Baseline {
		t[c.Service] = c
	}
	return t
}
