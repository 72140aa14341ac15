package xds

import (
	"bytes"
	"maps"
	"slices"
	"strconv"

	"google.golang.org/protobuf/encoding/protowire"
)

// Next returns the next response to send; false: there is none before the next request or the next state.
func (s *ServerSession[S]) Next() (Response, bool) {
	for {
		response, found, blocked := s.deliver()
		switch {
		case found:
			return response, true
		case !blocked && (s.ahead || s.behind):
			s.begin()
		case s.behind && s.free(endpoints):
			s.lookAhead()
		default:
			return Response{}, false
		}
	}
}

// free says whether the type is subscribed, and waits for no answer.
func (s *ServerSession[S]) free(k kind) bool { return s.types[k] != nil && !s.types[k].inFlight }

// stateOf is the state that a type is taken from. Endpoints do not wait for the round to end.
func (s *ServerSession[S]) stateOf(k kind) S {
	if k == endpoints {
		return s.seen
	}
	return s.state
}

// begin begins the next round: what is different in the newest state is to be looked at.
func (s *ServerSession[S]) begin() {
	if s.ahead && s.behind {
		s.lookAhead()
	}
	old, looked := s.state, s.ahead
	if s.behind {
		s.seen = s.newest
	}
	s.state, s.ahead, s.behind = s.seen, false, false
	for t, name := range s.catalog.Changed(old, s.state) {
		k := kindOf(t)
		if sub := s.types[k]; sub != nil && sub.subscribed(name) && !(looked && k == endpoints) {
			sub.look(name, false)
		}
	}
	for name := range s.held {
		s.release(endpoints, name)
	}
	if sub := s.types[clusters]; sub != nil {
		sub.later = nil
		if !s.delta {
			s.keep(old, sub)
		}
	}
	s.hold()
}

// lookAhead looks at the endpoints of the newest state before the round has ended.
func (s *ServerSession[S]) lookAhead() {
	sub, cluster := s.types[endpoints], s.types[clusters]
	if sub == nil {
		return
	}
	for t, name := range s.catalog.Changed(s.seen, s.newest) {
		switch k := kindOf(t); {
		case k == endpoints && sub.subscribed(name):
			sub.look(name, false)
		case k == clusters && cluster != nil:
			cluster.later = append(cluster.later, name)
		}
	}
	s.seen, s.ahead, s.behind = s.newest, true, false
	s.hold()
}

// hold keeps back endpoints until their cluster was sent, if that is to be looked at, too: it may say who the new
// endpoints are.
func (s *ServerSession[S]) hold() {
	sub, cluster := s.types[endpoints], s.types[clusters]
	if sub == nil || len(sub.pending) == 0 || cluster == nil || len(cluster.pending)+len(cluster.later) == 0 {
		return
	}
	cluster.tidy()
	rest := sub.pending[:0]
	for _, c := range sub.pending {
		if c.always || !cluster.awaits(c.name) {
			rest = append(rest, c)
			continue
		}
		if s.held == nil {
			s.held = make(map[string]bool)
		}
		s.held[c.name] = true
	}
	sub.pending = rest
}

// deliver returns the next response of this round. blocked: there will be more once the client has answered.
func (s *ServerSession[S]) deliver() (response Response, found, blocked bool) {
	for i := range order {
		row := &order[i]
		sub := s.types[row.Kind]
		upsert := sub != nil && row.Upsert && (len(sub.pending) > 0 || sub.empty)
		remove := sub != nil && row.Remove && len(sub.removals) > 0
		if !upsert && !remove || slices.ContainsFunc(row.Accepted, s.rejected) {
			continue
		}
		if sub.inFlight || blocked && !row.Free || slices.ContainsFunc(row.After, s.open) {
			blocked = true
			continue
		}
		response := Response{Type: row.Type()}
		if row.Upsert {
			s.upsert(row, sub, &response)
		}
		if row.Remove && (row.Upsert || s.complete(sub)) {
			s.remove(row, sub, &response)
		}
		if !s.delta {
			s.whole(row, sub, &response)
		}
		if len(response.Resources)+len(response.Removed) > 0 || response.Version != "" || s.delta && sub.empty {
			s.send(sub, &response)
			return response, true, false
		}
	}
	return Response{}, false, blocked
}

// complete says whether the client has asked for all that it wants. One that resumes asks for one type after another, and
// what is gone is not removed before its routes are known. If nothing else finds out, an empty response does: whatever a
// client asks for at first, it asks for before it answers.
func (s *ServerSession[S]) complete(sub *subscription) bool {
	sub.empty = s.delta && !s.heard
	return !sub.empty
}

// open says whether something of a type is still to be sent or to be answered.
func (s *ServerSession[S]) open(k kind) bool {
	sub := s.types[k]
	if sub == nil {
		return k == clusters && s.types[endpoints] != nil // they will be asked for, too
	}
	return sub.inFlight || sub.empty || len(sub.pending) > 0
}

func (s *ServerSession[S]) rejected(k kind) bool { return s.types[k] != nil && s.types[k].rejected }

func (s *ServerSession[S]) send(sub *subscription, response *Response) {
	s.nonce++
	response.Nonce = strconv.FormatUint(s.nonce, 10)
	sub.nonce, sub.inFlight, sub.empty = response.Nonce, true, false
}

// upsert compares what is pending with what the client has, until the response is full.
func (s *ServerSession[S]) upsert(row *step, sub *subscription, response *Response) {
	sub.tidy()
	if len(sub.sent.entries) == 0 {
		sub.sent.grow(len(sub.pending))
	}
	done, size := 0, 0
	for _, c := range sub.pending {
		resource, exists := s.get(row, c)
		if exists && size > 0 && size+len(resource.Delta) > MaxResponseBytes && !(row.Whole && !s.delta) {
			break
		}
		done++
		switch outcome := s.compare(sub, c, resource, exists); outcome {
		case added, changed:
			if response.Resources == nil {
				response.Resources = make([]Resource, 0, min(1+len(sub.pending)-done, maxPresized))
			}
			response.Resources = append(response.Resources, resource)
			size += len(resource.Delta)
			s.resend(row.Resend, c.name, outcome)
		case missing:
			response.Removed = append(response.Removed, c.name)
		}
		s.release(row.Resend, c.name)
	}
	if sub.pending = sub.pending[done:]; len(sub.pending) == 0 {
		sub.pending, sub.backlog = nil, 0
		sub.sent.clip()
	}
}

// get is the resource to compare with what the client has. An Envoy that speaks state of the world cannot be told that
// the endpoints of a cluster that it was sent are gone meanwhile: it is told that there are none.
func (s *ServerSession[S]) get(row *step, c check) (Resource, bool) {
	resource, exists := s.catalog.Get(s.stateOf(row.Kind), row.Type(), c.name)
	if exists || s.delta || row.Kind != endpoints || !c.always || s.types[clusters] != nil && !s.has(clusters, c.name) {
		return resource, exists
	}
	return NewRawResource(Endpoints, c.name, protowire.AppendString([]byte{1<<3 | 2}, c.name)), true // cluster_name
}

// has says whether the client has something under the name.
func (s *ServerSession[S]) has(k kind, name string) bool {
	sub := s.types[k]
	if sub == nil {
		return false
	}
	version, _ := sub.sent.get(name)
	return version != Version{}
}

// outcome is what came of a check.
type outcome int

const (
	silent  outcome = iota
	added           // the resource is sent
	changed         // the same, and the client had another version
	missing         // the client asked, and is told that there is none
)

// compare says what is to be done about one name, and records that it was. What the client has and is gone is only
// noted: it is removed in its own row.
func (s *ServerSession[S]) compare(sub *subscription, c check, r Resource, exists bool) outcome {
	var have Version
	known := sub.sent.find(c.name)
	if known != nil {
		have = known.version
	}
	switch {
	case known == nil && !sub.wildcard: // unsubscribed meanwhile
	case exists && (c.always || have != r.Version):
		if known != nil {
			known.version = r.Version
		} else {
			sub.sent.set(c.name, r.Version)
		}
		if have != (Version{}) {
			return changed
		}
		return added
	case !exists && c.always:
		sub.forget(c.name)
		return missing
	case !exists && have != Version{}:
		sub.removals = append(sub.removals, c.name)
	}
	return silent
}

// resend has the resource of the same name and another type sent once more.
func (s *ServerSession[S]) resend(k kind, name string, after outcome) {
	if k == none {
		return
	}
	if sub := s.types[k]; sub != nil {
		if _, ok := sub.sent.get(name); ok {
			sub.look(name, true)
		}
		return
	}
	if after == changed {
		if s.owed == nil {
			s.owed = make(map[string]bool)
		}
		s.owed[name] = true
	}
}

// release lets go what was held until now.
func (s *ServerSession[S]) release(k kind, name string) {
	if k != none && s.held[name] {
		delete(s.held, name)
		s.types[k].look(name, false)
	}
}

// remove adds what the client has and what is gone.
func (s *ServerSession[S]) remove(row *step, sub *subscription, response *Response) {
	state := s.stateOf(row.Kind)
	var left []string
	for _, name := range sorted(sub.removals) {
		switch _, exists := s.catalog.Get(state, row.Type(), name); {
		case exists || !s.has(row.Kind, name):
		case row.Kind == clusters && s.letsGo(name):
			left = append(left, name)
		default:
			response.Removed = append(response.Removed, name)
			sub.forget(name)
		}
	}
	sub.removals = left
	maps.DeleteFunc(sub.kept, func(name string, _ Resource) bool { return !slices.Contains(left, name) })
}

// letsGo tells whether the client will unsubscribe from a cluster by itself: it asks for clusters by name, as gRPC does, and none of its
// routes names the cluster. gRPC acknowledges routes before it uses them, so a removal would fail the calls that took the old route.
func (s *ServerSession[S]) letsGo(cluster string) bool {
	if s.delta || s.types[clusters].wildcard || s.types[routes] == nil {
		return false
	}
	all := s.everything(Route, s.types[routes])
	return len(all) > 0 && !slices.ContainsFunc(all, func(r Resource) bool { return bytes.Contains(r.Body(), []byte(cluster)) })
}
