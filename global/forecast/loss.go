package forecast

import (
	"fmt"
	"slices"
	"strings"

	"github.com/periplus-mesh/periplus/internal/mesh"
)

// thing is an endpoint or a gateway, by all that people may call it.
type thing struct {
	kind, name, service string
	cluster             mesh.ClusterID
	locality            mesh.Locality
}

// loss is one KIND=NAME.
type loss struct {
	kind, name, place string
	hit               bool
}

var lossKinds = []string{"region", "zone", "cluster", "gateway", "endpoint", "service"}

const maxLosses = 100

func parseLoss(text string) (*loss, error) {
	l := new(loss)
	l.kind, l.name, _ = strings.Cut(text, "=")
	l.name, l.place, _ = strings.Cut(l.name, "@")
	if !slices.Contains(lossKinds, l.kind) || l.name == "" {
		return nil, fmt.Errorf("without %q: want KIND=NAME, with a kind of %s", text, strings.Join(lossKinds, ", "))
	}
	if service, err := mesh.ParseServiceName(l.name); l.kind == "service" && err == nil {
		l.name = service.String()
	}
	return l, nil
}

// called is the thing's name of a kind; "": it has none.
func (t *thing) called(kind string) string {
	switch kind {
	case "region":
		return t.locality.Region
	case "zone":
		return t.locality.Zone
	case "cluster":
		return string(t.cluster)
	case "service":
		return t.service
	case t.kind:
		return t.name
	}
	return ""
}

func (l *loss) takes(t *thing) bool {
	return t.called(l.kind) == l.name && slices.Contains([]string{"", t.locality.Region, t.locality.Zone, string(t.cluster)}, l.place)
}

// without is the mesh once it has noticed that some things are lost. A name that nothing has is an error, because the mesh would
// seem to survive its loss.
func without(s *mesh.Snapshot, texts []string) (*mesh.Snapshot, error) {
	if len(texts) > maxLosses {
		return nil, fmt.Errorf("without: %d things, at most %d", len(texts), maxLosses)
	}
	var losses []*loss
	for _, text := range texts {
		l, err := parseLoss(text)
		if err != nil {
			return nil, err
		}
		losses = append(losses, l)
	}
	lost := func(t thing) (lost bool) {
		for _, l := range losses {
			if l.takes(&t) {
				l.hit, lost = true, true
			}
		}
		return lost
	}
	var d mesh.Delta
	for g := range s.Gateways() {
		if lost(thing{"gateway", g.Name, "", g.Cluster, g.Locality}) {
			d.Deletes = append(d.Deletes, g.Key())
		}
	}
	for _, object := range s.Scan(string(mesh.KindEndpoints) + "/") {
		slice := object.(*mesh.EndpointSlice)
		service := slice.Service.String()
		gone := func(e mesh.Endpoint) bool { return lost(thing{"endpoint", e.Name, service, slice.Cluster, e.Locality}) }
		if slices.ContainsFunc(slice.Endpoints, gone) {
			left := *slice
			left.Endpoints = slices.DeleteFunc(slices.Clone(slice.Endpoints), gone)
			d.Upserts = append(d.Upserts, &left)
		}
	}
	for i, l := range losses {
		if !l.hit {
			return nil, fmt.Errorf("without %q: no endpoint or gateway has that %s; 'periplus explain' shows the names", texts[i], l.kind)
		}
	}
	return s.With(d), nil
}
