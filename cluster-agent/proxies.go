package clusteragent

import (
	"strings"
	"sync"
	"time"

	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	"github.com/spiffe/go-spiffe/v2/spiffeid"
	"google.golang.org/protobuf/proto"

	pb "github.com/periplus-mesh/periplus/api/periplus/v1"
	"github.com/periplus-mesh/periplus/internal/ads/adsserver"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/meshpb"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/xds"
)

// proxies remembers what connected proxies said of themselves, for people; nothing is decided by it.
type proxies struct {
	mu    sync.Mutex
	nodes map[string]proxyNode // by node id
}

type proxyNode struct {
	service, zone, version string
	role                   translate.Role
	noted                  time.Time
	address                string
	kind                   proxyKind
}

// proxyKind is what the replicas of a workload in one place have in common.
type proxyKind struct {
	identity, metadata string
	network            mesh.Network
	locality           mesh.Locality
}

func (p *proxies) note(node *corev3.Node, id spiffeid.ID, view translate.View, now time.Time) {
	declared := view.Declared()
	address := declared.Bind
	declared.Bind = ""
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.nodes == nil {
		p.nodes = map[string]proxyNode{}
	}
	p.nodes[node.GetId()] = proxyNode{
		service: node.GetCluster(), zone: node.GetLocality().GetZone(), version: node.GetUserAgentVersion(), role: view.Role, noted: now,
		address: address, kind: proxyKind{id.String(), declared.JSON(), view.Network, view.Locality},
	}
}

// forgetAfter keeps a node whose stream is not listed yet, or not any more.
const forgetAfter = time.Minute

// states describes the streams, and forgets nodes that have none.
func (p *proxies) states(streams []adsserver.StreamStatus, now time.Time) []*pb.ProxyState {
	p.mu.Lock()
	defer p.mu.Unlock()
	connected := make(map[string]bool, len(streams))
	out, reasons := make([]*pb.ProxyState, 0, len(streams)), 0
	for _, s := range streams {
		connected[s.NodeID] = true
		node := p.nodes[s.NodeID]
		state := &pb.ProxyState{
			Id: s.NodeID, Service: node.service, Zone: node.zone, Version: node.version, Role: string(node.role), Types: map[string]string{},
		}
		var acked time.Time
		for _, t := range s.Types {
			addType(state, shortNames[t.Type], t)
			if t.LastAck.After(acked) {
				acked = t.LastAck
			}
		}
		if reasons += len(state.Reasons); reasons > maxReasons {
			state.Reasons = nil
		}
		if !acked.IsZero() {
			state.AckAgeMs = now.Sub(acked).Milliseconds()
		}
		out = append(out, state)
	}
	for id, node := range p.nodes {
		if !connected[id] && now.Sub(node.noted) > forgetAfter {
			delete(p.nodes, id)
		}
	}
	return out
}

// maxKindBytes of a report say what the proxies are. Controllers guess the others from their endpoints.
const maxKindBytes = 512 << 10

// workloads are the kinds of the proxies, to which it makes their states point.
func (p *proxies) workloads(states []*pb.ProxyState) (out []*pb.ProxyWorkload) {
	p.mu.Lock()
	defer p.mu.Unlock()
	places, size := map[proxyKind]uint32{}, 0
	for _, state := range states {
		node, noted := p.nodes[state.GetId()]
		if kind := node.kind; noted && places[kind] == 0 && size < maxKindBytes {
			w := &pb.ProxyWorkload{Identity: kind.identity, Network: string(kind.network), Locality: meshpb.EncodeLocality(kind.locality), Metadata: kind.metadata}
			out, size = append(out, w), size+proto.Size(w)
			places[kind] = uint32(len(out))
		}
		state.Workload, state.Address = places[node.kind], node.address
	}
	return out
}

// shortNames are those of proxy-status; data, never written. Virtual hosts are a part of the routes.
var shortNames = map[xds.Type]string{
	xds.Cluster: "CDS", xds.Endpoints: "EDS", xds.Listener: "LDS", xds.Route: "RDS", xds.VirtualHost: "RDS",
}

// statusOrder is what becomes of a column that two types share: the first that one of them has.
var statusOrder = [...]xds.Status{xds.Error, xds.Stale, xds.Synced, xds.NotSent}

// A report has the reasons of some refusals: what many proxies refuse they refuse for one reason. maxReason is in bytes.
const maxReason, maxReasons = 300, 1000

func addType(state *pb.ProxyState, name string, t adsserver.TypeStatus) {
	for _, status := range statusOrder {
		if have, ok := state.Types[name]; t.Status == status || ok && have == string(status) {
			state.Types[name] = string(status)
			break
		}
	}
	if t.Status != xds.Error || state.Reasons[name] != "" {
		return
	}
	if state.Reasons == nil {
		state.Reasons = map[string]string{}
	}
	state.Reasons[name] = strings.ToValidUTF8(t.Detail[:min(len(t.Detail), maxReason)], "")
}

// loadReport is what goes up every few seconds: load, proxies, and which bundles the workloads can see.
func (a *agent) loadReport(now time.Time) *pb.LoadReport {
	rows, window := a.load.Take(now)
	cluster := a.credential.Cluster()
	out := &pb.LoadReport{
		Cluster: string(cluster.ID), Region: cluster.Region, WindowMs: uint32(window.Milliseconds()), Rows: rows,
		Proxies: a.proxies.states(a.ads.Streams(), now), Federation: a.federationReport(now), Refusals: a.load.Refused(),
	}
	out.Workloads = a.proxies.workloads(out.Proxies)
	if material, _ := a.credential.Get(); material != nil {
		out.CredentialExpiresAtMs = material.Certificate.Leaf.NotAfter.UnixMilli()
	}
	out.Problems, out.ProblemCount = a.problems()
	if federator := a.federator.Latest(); federator != nil {
		out.BundleSequences = federator.Status().Sequences()
		if own := federator.Status().Own; own.Sequence > 0 {
			if out.BundleSequences == nil {
				out.BundleSequences = map[string]uint64{}
			}
			out.BundleSequences[cluster.TrustDomain.Name()] = own.Sequence
		}
	}
	return out
}
