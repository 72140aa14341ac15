package policies

import (
	"time"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
)

// change collects one command, and what the state would be after it.
type change struct {
	snapshot *mesh.Snapshot
	author   string
	at       time.Time
	last     *mesh.PolicyRevision
	part     *pb.CommandPart
	items    []*pb.AppliedPolicy

	revisions []*mesh.PolicyRevision // that the change adds, oldest first
	delta     mesh.Delta             // of the policies in force
	rollout   []byte                 // that the next revision ends
}

func newChange(s *mesh.Snapshot, author string) *change {
	c := &change{snapshot: s, author: author, at: time.Now(), last: head(s), part: new(pb.CommandPart)}
	if last := time.UnixMilli(c.last.AtMillis); c.at.Before(last) {
		c.at = last // replicas' clocks differ, and the order of the times is that of the revisions
	}
	// The next number must be free: of two writers, one wins and the other computes anew. That guards the policies, too, of
	// which replicas of different versions have different digests.
	c.guard(mesh.PolicyRevisionKey(c.last.Revision + 1))
	return c
}

func (c *change) guard(key mesh.Key) {
	guard := &pb.KeyGuard{Key: string(key)}
	if object, ok := c.snapshot.Get(key); ok {
		digest := meshpb.Digest(object)
		guard.Digest = digest[:]
	}
	c.part.Guards = append(c.part.Guards, &pb.Guard{Guard: &pb.Guard_Key{Key: guard}})
}

func (c *change) revise(p *mesh.Policy, operation string) {
	r := &mesh.PolicyRevision{
		Revision: c.last.Revision + 1, Kind: p.Kind, Namespace: p.Namespace, Name: p.Name, Operation: operation,
		Author: c.author, AtMillis: c.at.UnixMilli(), Digest: p.Digest, Source: p.Source, Rollout: c.rollout,
	}
	r.Chain = link(c.last.Chain, r)
	c.last = r
	c.revisions = append(c.revisions, r)
	c.part.Upserts = append(c.part.Upserts, meshpb.Encode(r))
}

func (c *change) apply(next *mesh.Policy) {
	out := &pb.AppliedPolicy{Kind: string(next.Kind), Namespace: next.Namespace, Name: next.Name, Digest: next.Digest, Outcome: "created"}
	c.items = append(c.items, out)
	next.CreatedAtMillis = c.at.UnixMilli()
	if object, ok := c.snapshot.Get(next.Key()); ok {
		old := object.(*mesh.Policy)
		next.CreatedAtMillis = old.CreatedAtMillis
		if out.Outcome = "configured"; old.Digest == next.Digest && mesh.SameSpec(old.Spec, next.Spec) {
			out.Outcome, out.Revision = "unchanged", old.Revision
			return
		}
	}
	c.revise(next, apply)
	next.Revision = c.last.Revision
	c.delta.Upserts = append(c.delta.Upserts, next)
	c.part.Upserts = append(c.part.Upserts, meshpb.Encode(next))
	out.Revision = next.Revision
}

func (c *change) remove(p *mesh.Policy) {
	c.revise(p, remove)
	c.delta.Deletes = append(c.delta.Deletes, p.Key())
	c.part.Deletes = append(c.part.Deletes, string(p.Key()))
}

// after is the state that the change makes.
func (c *change) after() *mesh.Snapshot { return c.snapshot.With(c.delta) }
