package forecast

import (
	"slices"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
)

// Concerned are the hosts whose requests the policies that differ between two snapshots can alter, sorted; none: it may be any.
// Destinations that do not exist are among them, because requests fail there.
func Concerned(before, after *mesh.Snapshot) (out []string) {
	for _, change := range mesh.Diff(before, after) {
		for _, object := range []mesh.Object{change.Old, change.New} {
			p, ok := object.(*mesh.Policy)
			if !ok {
				continue
			}
			hosts := hostsOf(before, p)
			if len(hosts) == 0 || slices.ContainsFunc(hosts, mesh.Host.Outside) { // its callers show how such a host fares
				return nil
			}
			for _, host := range hosts {
				out = addSorted(out, host.String())
			}
		}
	}
	return out
}

func hostsOf(s *mesh.Snapshot, p *mesh.Policy) (out []mesh.Host) {
	spec, guards := p.Spec.(*mesh.AuthorizationPolicy)
	if !guards {
		touches := p.Touches()
		return slices.Concat(touches.Defines, touches.Routes, touches.LeadsTo)
	}
	selected := func(e mesh.Endpoint) bool { return translate.Matches(spec.Selector, e.Labels) }
	for _, object := range s.Scan(string(mesh.KindEndpoints) + "/") {
		slice := object.(*mesh.EndpointSlice)
		if (p.Namespace == mesh.RootNamespace || p.Namespace == slice.Service.Namespace) && slices.ContainsFunc(slice.Endpoints, selected) {
			out = append(out, slice.Service)
		}
	}
	return out
}
