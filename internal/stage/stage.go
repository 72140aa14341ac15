// Package stage gives each client the version of the policies that a rollout means for it, by choosing the snapshot that its
// catalog reads. Translation knows nothing of rollouts. Agents of every release follow waves of clusters, because such a wave
// reaches them as an ordinary change of policies.
package stage

import (
	"iter"
	"slices"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/xds"
)

// Catalog is what a client may see of the mesh.
type Catalog = xds.Catalog[*mesh.Snapshot]

// ForProxy is the catalog of the proxy whose node has an id.
func ForProxy(inner Catalog, c mesh.ClusterID, id string) Catalog {
	return chosen{inner, func(s *mesh.Snapshot) *mesh.Snapshot { return s.SeenBy(c, id) }}
}

// ForAgent is the feed of a cluster. Its agent gets the stage itself only when the agent has to choose among its proxies.
func ForAgent(inner Catalog, c mesh.ClusterID) Catalog {
	return chosen{inner, func(s *mesh.Snapshot) *mesh.Snapshot {
		if stage := s.Stage(); stage != nil && len(stage.Proxies) > 0 && !slices.Contains(stage.Clusters, c) {
			return s
		}
		return s.SeenBy(c, "")
	}}
}

type chosen struct {
	inner Catalog
	sees  func(*mesh.Snapshot) *mesh.Snapshot
}

func (c chosen) Get(s *mesh.Snapshot, t xds.Type, name string) (xds.Resource, bool) {
	return c.inner.Get(c.sees(s), t, name)
}

func (c chosen) Names(s *mesh.Snapshot, t xds.Type) iter.Seq[string] {
	return c.inner.Names(c.sees(s), t)
}

func (c chosen) Changed(old, now *mesh.Snapshot) iter.Seq2[xds.Type, string] {
	return c.inner.Changed(c.sees(old), c.sees(now))
}
