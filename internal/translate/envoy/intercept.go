package envoy

import (
	"net/netip"
	"strings"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
	corev3 "github.com/envoyproxy/go-control-plane/envoy/config/core/v3"
	listenerv3 "github.com/envoyproxy/go-control-plane/envoy/config/listener/v3"
	routev3 "github.com/envoyproxy/go-control-plane/envoy/config/route/v3"
	originalv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/listener/original_dst/v3"
	hcmv3 "github.com/envoyproxy/go-control-plane/envoy/extensions/filters/network/http_connection_manager/v3"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/periplus-mesh/periplus/internal/limits"
	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
)

// Names of what a sidecar has whose application's connections are redirected to it; Istio's.
const (
	VirtualInbound   = "virtualInbound"
	VirtualOutbound  = "virtualOutbound"
	VirtualOutbound6 = "virtualOutbound6"
	Passthrough      = "PassthroughCluster"
)

// DirectPrefix begins the names of clusters that lead to the pod that the application dialled.
const DirectPrefix = "direct_"

// RedirectedOutbound takes all that the application sends in one family of addresses. A connection goes to the listener of its address,
// or else on as it is. One to the listener itself is HTTP by authority, as without interception, and so cannot go round in a circle.
func RedirectedOutbound(w translate.Workload, name string) *listenerv3.Listener {
	own := netip.MustParseAddr("127.0.0.1")
	if name == VirtualOutbound6 {
		own = netip.IPv6Loopback()
	}
	w.Bind = own.String()
	l := OutboundHTTP(w)
	l.Name, l.UseOriginalDst = name, wrapperspb.Bool(true)
	l.FilterChains[0].FilterChainMatch = &listenerv3.FilterChainMatch{
		PrefixRanges: []*corev3.CidrRange{{AddressPrefix: w.Bind, PrefixLen: wrapperspb.UInt32(uint32(own.BitLen()))}},
	}
	l.DefaultFilterChain = onward(Passthrough)
	return l
}

// onward tries once, because there is no other endpoint.
func onward(cluster string) *listenerv3.FilterChain {
	proxy := tcpTo(cluster, cluster)
	proxy.MaxConnectAttempts = nil
	return &listenerv3.FilterChain{Filters: []*listenerv3.Filter{networkFilter(tcpProxyFilter, proxy)}}
}

// RedirectedInbound takes all that is sent to the application, by the port that was dialled. A port that the workload has not declared
// has no chain and is closed, because authorisation rules are translated for declared ports.
func RedirectedInbound(s *mesh.Snapshot, v translate.View, w translate.Workload) *listenerv3.Listener {
	l := &listenerv3.Listener{Name: VirtualInbound, Address: socketAddress("0.0.0.0", w.InterceptPort), TrafficDirection: corev3.TrafficDirection_INBOUND}
	for _, in := range w.Inbound {
		port := Inbound(s, v, w, in)
		for _, chain := range port.FilterChains {
			if chain.FilterChainMatch == nil {
				chain.FilterChainMatch = new(listenerv3.FilterChainMatch)
			}
			chain.FilterChainMatch.DestinationPort = wrapperspb.UInt32(uint32(in.EndpointPort))
			l.FilterChains = append(l.FilterChains, chain)
		}
		if port.ContinueOnListenerFiltersTimeout {
			l.ListenerFilters, l.ListenerFiltersTimeout, l.ContinueOnListenerFiltersTimeout = port.ListenerFilters, durationpb.New(silentClient), true
		}
	}
	l.ListenerFilters = append(l.ListenerFilters, &listenerv3.ListenerFilter{
		Name: "envoy.filters.listener.original_dst", ConfigType: &listenerv3.ListenerFilter_TypedConfig{TypedConfig: pack(&originalv3.OriginalDst{})},
	})
	return l
}

// DialledName is the name of the listener for d.
func DialledName(d translate.Dialled) string { return d.Service.Host() + "@" + d.At.String() }

// ParseDialledName is the inverse of [DialledName].
func ParseDialledName(name string) (mesh.Host, netip.AddrPort, bool) {
	left, right, _ := strings.Cut(name, "@")
	host, err := mesh.ParseHost(left)
	at, _ := netip.ParseAddrPort(right)
	return host, at, err == nil && at.IsValid() && name == host.Host()+"@"+at.String()
}

// DialledListener serves the connections to an address. The address says which host is meant, whatever the authority of a request is.
// The metadata has the names for which the sidecar's DNS answers with the address.
func DialledListener(s *mesh.Snapshot, v translate.View, d translate.Dialled) *listenerv3.Listener {
	name := DialledName(d)
	l := new(listenerv3.Listener)
	if d.Direct {
		l.DefaultFilterChain = onward(DirectPrefix + d.OutboundName())
	} else if host := VirtualHost(s, v, d.Request); host != nil {
		host.Domains = []string{"*"}
		manager := httpManager(name, asked{routes: true})
		manager.RouteSpecifier = &hcmv3.HttpConnectionManager_RouteConfig{RouteConfig: &routev3.RouteConfiguration{
			Name: name, VirtualHosts: []*routev3.VirtualHost{host}, MaxDirectResponseBodySizeBytes: wrapperspb.UInt32(limits.DirectBodyBytes),
		}}
		l.DefaultFilterChain = &listenerv3.FilterChain{Filters: []*listenerv3.Filter{networkFilter(hcmFilter, manager)}}
	} else {
		l = OutboundTCP(s, v, "", d.Request)
	}
	l.Name, l.Address = name, socketAddress(d.At.Addr().String(), d.At.Port())
	l.TrafficDirection, l.BindToPort = corev3.TrafficDirection_OUTBOUND, wrapperspb.Bool(false)
	if !d.Direct {
		l.Metadata = &corev3.Metadata{FilterMetadata: map[string]*structpb.Struct{"periplus": {Fields: map[string]*structpb.Value{
			"names":   structpb.NewStringValue(strings.Join(hosts(v, d.Service), " ")),
			"outside": structpb.NewBoolValue(d.Service.Outside() && !d.Service.Wildcard()),
		}}}}
	}
	return l
}

// PassthroughCluster leads to the address that the application dialled.
func PassthroughCluster() *clusterv3.Cluster {
	return &clusterv3.Cluster{
		Name: Passthrough, ClusterDiscoveryType: &clusterv3.Cluster_Type{Type: clusterv3.Cluster_ORIGINAL_DST},
		LbPolicy: clusterv3.Cluster_CLUSTER_PROVIDED, ConnectTimeout: durationpb.New(defaultConnectTimeout),
	}
}

// DirectCluster does so too, with mutual TLS and the identities of r's service.
func DirectCluster(s *mesh.Snapshot, v translate.View, r translate.Request) *clusterv3.Cluster {
	c := PassthroughCluster()
	c.Name = DirectPrefix + r.OutboundName()
	port, _ := v.Port(s, r)
	c.TransportSocket = upstreamTLS(r.ServerName(), alpn(port.Protocol)[0], v.Identities(s, r))
	return c
}
