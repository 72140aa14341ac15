package mesh

import (
	"errors"
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"sync"
)

// StageKey is the key of the [Stage]. There is one at most, because the effects of two could not be told apart.
const StageKey = Key(KindStage + "/policies")

// Stage is the policies that are being rolled out, and who has them so far. The policies in force stay as they are until the
// rollout is done, so that deleting the stage takes everything back.
type Stage struct {
	Policies []*Policy
	Replaced []*Policy   // the DestinationRules in force that they replace
	Clusters []ClusterID // whose proxies all have them, sorted
	Proxies  []uint64    // further ones that have them, by [ProxyHash], sorted
	Rollout  []byte      // its plan and progress; opaque here
	Rest     Rest

	// deltas keeps the objects of a side the same from snapshot to snapshot, so that they are no difference between the two.
	deltas sync.Map // side -> Delta
}

// side is the proxies of a cluster that have the staged policies, or those that have not.
type side struct {
	cluster ClusterID
	reached bool
}

// Key implements [Object].
func (*Stage) Key() Key { return StageKey }

// Validate implements [Object].
func (s *Stage) Validate() error {
	if !slices.IsSorted(s.Proxies) {
		return errors.New("stage: proxies are not sorted")
	}
	for _, p := range slices.Concat(s.Policies, s.Replaced) {
		if err := p.Validate(); err != nil {
			return fmt.Errorf("stage: %w", err)
		}
	}
	return nil
}

// ProxyHash names a proxy in a [Stage], by the id of its node.
func ProxyHash(c ClusterID, id string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(string(c) + "/" + id))
	return h.Sum64()
}

// Reaches tells whether a proxy has the staged policies.
func (s *Stage) Reaches(c ClusterID, id string) bool {
	_, found := slices.BinarySearch(s.Proxies, ProxyHash(c, id))
	return found || slices.Contains(s.Clusters, c)
}

// Stage is what is being rolled out, or nil.
func (s *Snapshot) Stage() *Stage { return get[*Stage](s, StageKey) }

// SeenBy is the mesh as one proxy has it: with the staged policies in force or not, and without the stage.
func (s *Snapshot) SeenBy(c ClusterID, id string) *Snapshot {
	stage := s.Stage()
	if stage == nil {
		return s
	}
	of := side{c, stage.Reaches(c, id)}
	return s.Memo(of, func() any {
		d, known := stage.deltas.Load(of)
		if !known {
			d, _ = stage.deltas.LoadOrStore(of, stage.delta(of))
		}
		return &Snapshot{revision: s.revision, objects: d.(Delta).onto(s.objects)}
	}).(*Snapshot)
}

// nowhere is the name of no cluster.
const nowhere ClusterID = "-"

// delta makes a side's mesh. While two versions of a rule have different subsets, the name of a subset may mean something else to
// the gateways of another cluster. The own version then holds for the own cluster alone, which makes clients ask gateways by labels,
// and the other version is there without holding anywhere, which makes gateways know its labels.
func (s *Stage) delta(of side) Delta {
	d := Delta{Deletes: []Key{StageKey}}
	for i, next := range s.Policies {
		var own, other *Policy = nil, next
		if at := slices.IndexFunc(s.Replaced, func(p *Policy) bool { return p.Key() == next.Key() }); at >= 0 {
			own = s.Replaced[at]
		}
		if of.reached {
			own, other = other, own
		}
		if maps.EqualFunc(subsetsOf(own), subsetsOf(other), maps.Equal) {
			if of.reached {
				d.Upserts = append(d.Upserts, next)
			}
			continue
		}
		if own != nil {
			d.Upserts = append(d.Upserts, own.confined(own.Name, of.cluster))
		}
		if other != nil {
			d.Upserts = append(d.Upserts, other.confined(fmt.Sprint("periplus.staged.", i), nowhere))
		}
	}
	return d
}

func (p *Policy) confined(name string, to ClusterID) *Policy {
	if !p.AppliesTo(to) {
		to = nowhere
	}
	out := *p
	out.Name, out.Clusters = name, []ClusterID{to}
	return &out
}

// subsetsOf are the labels of a rule's subsets, by where they hold and what they are called. p may be nil, or no rule.
func subsetsOf(p *Policy) map[string]map[string]string {
	out := map[string]map[string]string{}
	if p == nil {
		return out
	}
	if rule, ok := p.Spec.(*DestinationRule); ok {
		for _, subset := range rule.Subsets {
			out[fmt.Sprintln(p.Clusters, rule.Host, subset.Name)] = subset.Labels
		}
	}
	return out
}
