package admin

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"golang.org/x/net/http/httpguts"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/global/forecast"
	"github.com/periplus-mesh/periplus/global/journey"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
)

func (s *server) present() *forecast.Present { return forecast.Observe(s.latest(), s.Survey.Reports()) }

// Simulate implements ForecastService.
func (s *server) Simulate(_ context.Context, request *connect.Request[pb.SimulateRequest]) (*connect.Response[pb.Simulation], error) {
	present := s.present()
	if text := request.Msg.GetService(); text != "" {
		to, err := hostOf(present.Snapshot, text, 0)
		if err != nil {
			return nil, err
		}
		request.Msg.Service = to.Service.String()
	}
	out, err := forecast.Simulate(present, request.Msg)
	if err != nil {
		return nil, invalid(err)
	}
	return connect.NewResponse(out), nil
}

// Explain implements MeshService.
func (s *server) Explain(_ context.Context, request *connect.Request[pb.ExplainRequest]) (*connect.Response[pb.ExplainResponse], error) {
	present, m := s.present(), request.Msg
	cluster := present.Snapshot.Cluster(mesh.ClusterID(m.GetFromCluster()))
	if cluster == nil {
		return nil, notRegistered(m.GetFromCluster())
	}
	r, err := requestOf(m)
	if err != nil {
		return nil, invalid(err)
	}
	var unknown error
	r.To, unknown = hostOf(present.Snapshot, m.GetService(), m.GetPort())
	caller, err := present.Caller(cluster, m.GetFromZone(), cmp.Or(m.GetCaller(), usualCaller(present, m, r.To.Service)))
	switch {
	case err != nil:
		return nil, invalid(err)
	case caller.View.Role == translate.Ingress: // it takes names and ports that no service has
		r.To = translate.Request{Service: mesh.Host{Name: strings.ToLower(m.GetService())}, Port: uint16(m.GetPort())}
	case unknown != nil:
		return nil, unknown
	}
	r.To.Subset = m.GetSubset()
	response := assigned(present, cluster, m, r.To)
	response.Journey = present.Follow(caller, r).Encode()
	for _, leg := range response.Journey.GetLegs() {
		s.measure(present.Snapshot, leg, cluster.Region)
	}
	return connect.NewResponse(response), nil
}

// assigned is the part of the answer that holds for every caller of a namespace: the endpoints of the service itself.
func assigned(present *forecast.Present, c *mesh.Cluster, m *pb.ExplainRequest, to translate.Request) *pb.ExplainResponse {
	view := translate.View{
		Role: translate.Sidecar, Cluster: c.ID, Network: c.Networks[0].Name, Namespace: cmp.Or(m.GetFromNamespace(), to.Service.Namespace),
		Locality: mesh.Locality{Region: c.Region, Zone: m.GetFromZone()},
	}
	leg := (&journey.Part{Leg: present.Leg(&journey.Proxy{View: view}, to)}).Encode()
	port, _ := view.Port(present.Snapshot, to)
	if first, ok := view.TCPService(present.Snapshot, to.Port); ok && first.Service != to.Service && port.Protocol == mesh.TCP {
		leg.Rules = append(slices.Clip(leg.Rules), fmt.Sprintf("but a TCP connection to port %d goes to service %s: it is in the client's namespace, or had the port first", to.Port, first.Service))
	}
	return &pb.ExplainResponse{
		Revision: uint64(present.Snapshot.Revision()), Service: to.Service.Host(), Port: uint32(to.Port), From: string(c.ID) + " in " + view.Locality.String(),
		Levels: leg.Levels, Dropped: leg.Dropped, Rules: leg.Rules,
	}
}

func requestOf(m *pb.ExplainRequest) (journey.Request, error) {
	r := journey.Request{Authority: m.GetService(), Method: m.GetMethod(), Path: m.GetPath()}
	switch {
	case m.GetPort() > math.MaxUint16:
		return r, fmt.Errorf("port %d is outside 1..65535", m.GetPort())
	case r.Method != "" && !httpguts.ValidHeaderFieldName(r.Method):
		return r, fmt.Errorf("method %q: want a word such as GET", r.Method)
	case r.Path != "" && r.Path[0] != '/':
		return r, fmt.Errorf("path %q: want one that begins with /", r.Path)
	}
	for _, line := range m.GetHeaders() {
		name, value, ok := strings.Cut(line, ":")
		switch value = strings.TrimSpace(value); {
		case !ok || !httpguts.ValidHeaderFieldName(name):
			return r, fmt.Errorf("header %q: want 'NAME: VALUE'", line)
		case strings.EqualFold(name, "host"):
			return r, fmt.Errorf("header %q: name the host in place of the service", line)
		}
		r.Headers = append(r.Headers, [2]string{name, value})
	}
	return r, nil
}

// usualCaller is the sidecar that asks for a service most in a cluster, or else an account without rights of its own.
func usualCaller(present *forecast.Present, m *pb.ExplainRequest, service mesh.ServiceName) string {
	for _, d := range present.Demands {
		if d.To.Service != service || string(d.Cluster.ID) != m.GetFromCluster() {
			continue
		}
		v := present.Callers(d.Cluster, d.Zone, d.Service)[0].View
		if _, err := mesh.ParseServiceName(d.Service); err == nil && v.Role == translate.Sidecar && v.Namespace == cmp.Or(m.GetFromNamespace(), v.Namespace) {
			return d.Service
		}
	}
	return "default." + cmp.Or(m.GetFromNamespace(), service.Namespace, "default")
}

// hostOf is a service or a host of a ServiceEntry, with the port that is asked for or its first.
func hostOf(s *mesh.Snapshot, text string, want uint32) (translate.Request, error) {
	name, err := mesh.ParseServiceName(text)
	var ports []uint16
	for service := range s.Services(name) {
		for _, p := range service.Ports {
			ports = append(ports, p.Port)
		}
	}
	for p := range s.Policies(mesh.KindServiceEntry) {
		if entry, ok := p.Spec.(*mesh.ServiceEntry); ok && slices.Contains(entry.Hosts, mesh.Host{Name: text}) {
			name, err = mesh.Host{Name: text}, nil
			for _, p := range entry.Ports {
				ports = append(ports, p.Number)
			}
		}
	}
	switch {
	case err != nil:
		return translate.Request{}, invalid(err)
	case len(ports) == 0:
		return translate.Request{}, connect.NewError(connect.CodeNotFound, fmt.Errorf("no cluster has service %q", name))
	case want != 0 && !slices.Contains(ports, uint16(want)):
		return translate.Request{}, connect.NewError(connect.CodeNotFound, fmt.Errorf("service %q has no port %d in any cluster", name, want))
	}
	return translate.Request{Service: name, Port: cmp.Or(uint16(want), ports[0])}, nil
}

// measure adds what proxies report: how long requests from a region take to each place, and how full that is.
func (s *server) measure(snapshot *mesh.Snapshot, leg *pb.JourneyLeg, from string) {
	look := s.Survey.Latest.Latest()
	name, _ := mesh.ParseServiceName(leg.GetService())
	capacity, answered, delay := snapshot.Capacities(name), map[string]float64{}, map[string]float64{}
	for _, row := range slices.Concat(look.Usual, look.Rows) {
		if row.Service == leg.GetService() && row.From == from && row.P50 > 0 {
			delay[row.To] = row.P50
		}
	}
	for _, row := range look.Rows {
		if row.Service == leg.GetService() {
			answered[row.To] += row.Requests
		}
	}
	for _, level := range leg.GetLevels() {
		for _, e := range level.GetEndpoints() {
			region := e.GetLocality().GetRegion()
			if e.P50Ms = delay[region]; capacity[region] > 0 && e.Capacity > 0 {
				e.Used = answered[region] / capacity[region]
			}
		}
	}
}
