package history

import (
	"fmt"
	"maps"
	"slices"
	"time"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/rollout"
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// By is who makes events.
const (
	people    = "people"
	workloads = "workloads"
	itself    = "mesh"
)

// Changes says what happened between two snapshots, which were seen at a time.
func Changes(old, now *mesh.Snapshot, at time.Time) (out []*pb.Event) {
	type place struct {
		service mesh.ServiceName
		cluster mesh.ClusterID
	}
	moved := map[place]bool{}
	add := func(e *pb.Event) {
		if e != nil {
			e.AtMs, e.Touches = at.UnixMilli(), slices.Compact(e.Touches) // a cluster may be named as its region
			out = append(out, e)
		}
	}
	for _, change := range mesh.Diff(old, now) {
		switch o := either(change).(type) {
		case *mesh.Cluster:
			add(clusterEvent(change, o))
		case *mesh.PolicyRevision:
			if change.Old == nil {
				add(policyEvent(old, now, o))
				add(haltEvent(o))
			}
		case *mesh.Stage:
			if change.New != nil {
				add(waveEvent(o))
			}
		case *mesh.Gateway:
			add(gatewayEvent(change, o))
		case *mesh.Federation:
			if was, ok := change.Old.(*mesh.Federation); ok && change.New != nil && was.Sequence != o.Sequence {
				add(&pb.Event{By: itself, Kind: "trust", Text: fmt.Sprintf("New roots of trust domain %s", o.TrustDomain.Name()), Touches: []string{string(o.Cluster)}, Cause: true})
			}
		case *mesh.RemovedReplica:
			add(&pb.Event{By: people, Kind: "controller", Text: "Controller " + o.ID + " was taken out"})
		case *mesh.EndpointSlice:
			moved[place{o.Service, o.Cluster}] = true
		}
	}
	for p := range moved {
		before, after := countOf(old, p.service, p.cluster), countOf(now, p.service, p.cluster)
		region := regionOf(old, now, p.cluster)
		add(endpointEvent(p.service.String(), p.cluster, region, before, after))
		for _, version := range slices.Sorted(maps.Keys(after.versions)) {
			if !before.versions[version] && before.total > 0 {
				add(&pb.Event{
					By: workloads, Kind: "version", Text: fmt.Sprintf("%s %s starts in %s", p.service, version, p.cluster),
					Touches: []string{p.service.String(), string(p.cluster), region}, Cause: true,
				})
			}
		}
	}
	return out
}

func either(c mesh.Change) mesh.Object {
	if c.New != nil {
		return c.New
	}
	return c.Old
}

func clusterEvent(change mesh.Change, c *mesh.Cluster) *pb.Event {
	e := &pb.Event{By: people, Kind: "cluster", Touches: []string{string(c.ID), c.Region}, Cause: true}
	was, existed := change.Old.(*mesh.Cluster)
	switch {
	case change.New == nil:
		e.Text = fmt.Sprintf("Cluster %s was removed", c.ID)
	case !existed:
		e.Text = fmt.Sprintf("Cluster %s was registered", c.ID)
	case was.State != c.State && c.State == mesh.ClusterDrained:
		e.Text = fmt.Sprintf("Cluster %s was drained", c.ID)
	case was.State != c.State:
		e.Text = fmt.Sprintf("Cluster %s takes traffic again", c.ID)
	case was.CredentialGeneration != c.CredentialGeneration:
		e.Text = fmt.Sprintf("The credential of cluster %s was revoked", c.ID)
	default:
		e.Text = fmt.Sprintf("The registration of cluster %s was changed", c.ID)
	}
	return e
}

func policyEvent(old, now *mesh.Snapshot, r *mesh.PolicyRevision) *pb.Event {
	what := map[string]string{"apply": "applied", "delete": "deleted"}[r.Operation]
	if what == "" {
		return nil
	}
	e := &pb.Event{
		By: people, Author: r.Author, Kind: "policy", Revision: r.Revision, Text: fmt.Sprintf("%s %s/%s %s", r.Kind, r.Namespace, r.Name, what), Cause: true,
	}
	for _, s := range []*mesh.Snapshot{old, now} {
		if object, ok := s.Get(mesh.PolicyKey(r.Kind, r.Namespace, r.Name)); ok {
			e.Touches = append(e.Touches, touched(object.(*mesh.Policy))...)
		}
	}
	slices.Sort(e.Touches)
	e.Touches = slices.Compact(e.Touches)
	return e
}

func waveEvent(s *mesh.Stage) *pb.Event {
	r := rollout.Unmarshal(s.Rollout)
	if r == nil {
		return nil
	}
	e := rolloutEvent(r, fmt.Sprintf("reached %s, wave %d of %d", rollout.Who(r.Waves[r.Wave]), r.Wave+1, len(r.Waves)))
	e.By, e.Author, e.Cause = people, r.Author, true
	return e
}

func haltEvent(last *mesh.PolicyRevision) *pb.Event {
	if r := rollout.Unmarshal(last.Rollout); r != nil && r.State != rollout.Done {
		return rolloutEvent(r, "taken back: "+r.Reason)
	}
	return nil
}

func rolloutEvent(r *pb.Rollout, what string) *pb.Event {
	e := &pb.Event{By: itself, Kind: "policy", Revision: r.Revision, Text: fmt.Sprintf("%d policies %s", len(r.Policies), what), Touches: r.Services}
	if len(r.Policies) == 1 {
		e.Text = r.Policies[0] + " " + what
	}
	if len(e.Touches) == 0 {
		e.Touches = []string{"."}
	}
	return e
}

// touched are the services that a policy is about.
func touched(p *mesh.Policy) (out []string) {
	switch spec := p.Spec.(type) {
	case *mesh.VirtualService:
		for _, host := range spec.Hosts {
			out = append(out, host.String())
		}
		return out
	case *mesh.DestinationRule:
		return []string{spec.Host.String()}
	}
	if p.Namespace == mesh.RootNamespace {
		return []string{"."}
	}
	return []string{"." + p.Namespace}
}

func gatewayEvent(change mesh.Change, g *mesh.Gateway) *pb.Event {
	works := func(o mesh.Object) bool {
		g, ok := o.(*mesh.Gateway)
		return ok && g.Health == mesh.Healthy
	}
	before, after := works(change.Old), works(change.New)
	text := fmt.Sprintf("Gateway %s of %s works", g.Name, g.Cluster)
	switch {
	case before == after:
		return nil
	case before:
		text = fmt.Sprintf("Gateway %s of %s is lost", g.Name, g.Cluster)
		if either(change).(*mesh.Gateway).Health == mesh.Draining {
			text = fmt.Sprintf("Gateway %s of %s drains", g.Name, g.Cluster)
		}
	}
	return &pb.Event{By: workloads, Kind: "gateway", Text: text, Touches: []string{string(g.Cluster), g.Locality.Region}}
}

// count is what a cluster has of a service.
type count struct {
	healthy, total int
	versions       map[string]bool
}

func countOf(s *mesh.Snapshot, service mesh.ServiceName, cluster mesh.ClusterID) count {
	c := count{versions: map[string]bool{}}
	for slice := range s.Endpoints(service) {
		if slice.Cluster != cluster {
			continue
		}
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			c.total++
			if e.Health == mesh.Healthy {
				c.healthy++
			}
			if v := e.Labels["version"]; v != "" {
				c.versions[v] = true
			}
		}
	}
	return c
}

func regionOf(old, now *mesh.Snapshot, id mesh.ClusterID) string {
	for _, s := range []*mesh.Snapshot{now, old} {
		if c := s.Cluster(id); c != nil {
			return c.Region
		}
	}
	return ""
}

func endpointEvent(service string, cluster mesh.ClusterID, region string, before, after count) *pb.Event {
	e := &pb.Event{By: workloads, Kind: "endpoints", Touches: []string{service, string(cluster), region}}
	switch {
	case after.healthy == before.healthy:
		return nil
	case after.healthy == 0:
		e.Text = fmt.Sprintf("%s lost its last endpoint in %s", service, cluster)
	case before.healthy == 0:
		e.Text = fmt.Sprintf("%s has endpoints in %s again", service, cluster)
		if before.total == 0 {
			e.Text = fmt.Sprintf("%s has endpoints in %s", service, cluster)
		}
	case after.healthy < before.healthy:
		e.Text = fmt.Sprintf("%s lost an endpoint in %s: %d are left", service, cluster, after.healthy)
	default:
		e.Text = fmt.Sprintf("%s has %d endpoints in %s, %d before", service, after.healthy, cluster, before.healthy)
	}
	return e
}
