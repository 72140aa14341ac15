package mesh

import (
	"cmp"
	"slices"
)

// Replacing returns p as it stands once it has taken the place of old, the object at its key until now, or nil: a policy is as
// old as what it replaces.
func (p *Policy) Replacing(old Object) *Policy {
	if old, ok := old.(*Policy); ok {
		return p.createdBy(old.Created)
	}
	return p.createdBy(p.Revision)
}

func (p *Policy) createdBy(revision uint64) *Policy {
	if p.Created == revision {
		return p
	}
	out := *p
	out.Created = revision
	return &out
}

// Older compares policies by their age, the oldest first: those of clusters' API servers by their time among the others.
func Older(a, b *Policy) int {
	return cmp.Or(cmp.Compare(a.CreatedAtMillis, b.CreatedAtMillis), cmp.Compare(a.Created, b.Created))
}

// aged returns the objects with an age for every policy. Programs of release 90dea64 store and send none: then the first revision
// in the history among the objects counts, or the policy's own if there is no history, as in an agent.
func aged(objects []Object) []Object {
	ageless := func(o Object) bool {
		p, ok := o.(*Policy)
		return ok && p.Created == 0 && p.Revision != 0
	}
	if !slices.ContainsFunc(objects, ageless) {
		return objects
	}
	first := firstRevisions(objects)
	out := slices.Clone(objects)
	for i, o := range out {
		if ageless(o) {
			p := o.(*Policy)
			out[i] = p.createdBy(cmp.Or(first[p.Key()], p.Revision))
		}
	}
	return out
}

// firstRevisions are those by which the policies that are in force now were created.
func firstRevisions(objects []Object) map[Key]uint64 {
	var history []*PolicyRevision
	for _, o := range objects {
		if r, ok := o.(*PolicyRevision); ok {
			history = append(history, r)
		}
	}
	slices.SortFunc(history, func(a, b *PolicyRevision) int { return cmp.Compare(a.Revision, b.Revision) })
	first := make(map[Key]uint64)
	for _, r := range history {
		key := PolicyKey(r.Kind, r.Namespace, r.Name)
		if _, exists := first[key]; r.Operation == "delete" {
			delete(first, key)
		} else if !exists && r.Operation == "apply" {
			first[key] = r.Revision
		}
	}
	return first
}
