package stage

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/periplus-mesh/periplus/internal/feed"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate/catalog"
	"github.com/periplus-mesh/periplus/internal/translate/translatetest"
	"github.com/periplus-mesh/periplus/internal/xds"
)

func all(c Catalog, s *mesh.Snapshot) map[string]xds.Version {
	out := map[string]xds.Version{}
	for _, kind := range []xds.Type{xds.Cluster, xds.Endpoints, xds.Listener, xds.Route, xds.VirtualHost, xds.MeshObject} {
		for name := range c.Names(s, kind) {
			r, _ := c.Get(s, kind, name)
			out[fmt.Sprint(kind, " ", name)] = r.Version
		}
	}
	return out
}

// forgetful is an equal snapshot that remembers nothing.
func forgetful(s *mesh.Snapshot) *mesh.Snapshot {
	var objects []mesh.Object
	for _, object := range s.All() {
		objects = append(objects, object)
	}
	return new(mesh.Store).Restore(s.Revision(), objects)
}

func anyStage(t *rapid.T, s *mesh.Snapshot) *mesh.Stage {
	stage := &mesh.Stage{Clusters: []mesh.ClusterID{translatetest.AnyCluster(t)}}
	if rapid.Bool().Draw(t, "by proxy") {
		stage.Proxies = []uint64{mesh.ProxyHash(translatetest.AnyCluster(t), "p")}
	}
	for range 12 {
		if p, ok := translatetest.Object(t).(*mesh.Policy); ok {
			stage.Policies = append(stage.Policies, p)
			if old, ok := s.Get(p.Key()); ok && p.Kind == mesh.KindDestinationRule {
				stage.Replaced = append(stage.Replaced, old.(*mesh.Policy))
			}
		}
	}
	return stage
}

// Whichever stages come and go, a proxy or an agent that follows the changes has what it would get from scratch.
func TestIncrementalEqualsFromScratch(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cluster, store := translatetest.AnyCluster(t), new(mesh.Store)
		c := ForProxy(catalog.Of(translatetest.View(t, cluster)), cluster, "p")
		if rapid.Bool().Draw(t, "agent") {
			c = ForAgent(feed.Catalog(cluster), cluster)
		}
		at := store.Update(translatetest.Start(t))
		have := all(c, at)
		for range 5 {
			now := store.Update(rapid.SampledFrom([]mesh.Delta{
				{Upserts: []mesh.Object{anyStage(t, at)}}, translatetest.Delta(t), {Deletes: []mesh.Key{mesh.StageKey}},
			}).Draw(t, "step"))
			for kind, name := range c.Changed(at, now) {
				delete(have, fmt.Sprint(kind, " ", name))
				if r, ok := c.Get(now, kind, name); ok {
					have[fmt.Sprint(kind, " ", name)] = r.Version
				}
			}
			if at = now; !maps.Equal(have, all(c, forgetful(now))) {
				t.Fatalf("has %v\nwant %v", have, all(c, forgetful(now)))
			}
		}
	})
}

// An agent of release 90dea64 would refuse the stage itself.
func TestAWaveOfClustersIsAnOrdinaryChange(t *testing.T) {
	p := &mesh.Policy{Kind: mesh.KindAuthorizationPolicy, Namespace: "shop", Name: "p", Spec: &mesh.AuthorizationPolicy{Action: mesh.Allow}}
	s := mesh.Empty.With(mesh.Delta{Upserts: []mesh.Object{&mesh.Stage{Policies: []*mesh.Policy{p}, Clusters: []mesh.ClusterID{"a"}}}})
	for cluster, want := range map[mesh.ClusterID][]string{"a": {string(p.Key())}, "b": nil} {
		if got := slices.Collect(ForAgent(feed.Catalog(cluster), cluster).Names(s, xds.MeshObject)); !slices.Equal(got, want) {
			t.Errorf("%s gets %v", cluster, got)
		}
	}
}
