package config

import (
	"net/netip"
	"time"
)

// Config is one version of everything. Immutable. Names refer; a reference may dangle (see the package's doc).
type Config struct {
	Listeners map[string]*Listener
	Addresses map[netip.AddrPort]*Listener // see [ByAddress]
	Directory Directory
	Routes    map[string]*RouteTable
	Clusters  map[string]*Cluster
	// Version counts the configs of one builder, from 1; 0: it was made otherwise. Touched are the clusters that came, went or
	// changed since the version before.
	Version uint64
	Touched []string
	// Ready is set once listeners have come, and everything that they and the clusters refer to.
	Ready bool
}

// RoutesOf returns the routes of an HTTP filter: inline, or by name; nil if they have not arrived.
func (c *Config) RoutesOf(h *HTTP) *RouteTable {
	if h.Routes != nil {
		return h.Routes
	}
	return c.Routes[h.RouteName]
}

// Direction of a listener's traffic, seen from the application.
type Direction uint8

// The directions. A gateway's listener has none.
const (
	Unspecified Direction = iota
	Inbound
	Outbound
)

// Listener is one bound address.
type Listener struct {
	Name      string
	Address   netip.AddrPort
	Direction Direction
	// Virtual: it is not bound, and serves what a listener with HandOff gives it.
	Virtual bool
	// Names are those that DNS answers with the address. Outside: they are of a host that has another address outside of the mesh.
	Names   []string
	Outside bool
	// OriginalDestination: a redirected connection is taken for one to where its client wanted to go. HandOff: the listener
	// that has this address serves it, if there is one.
	OriginalDestination, HandOff bool
	// TLSInspector: read the ClientHello before a chain is chosen. Set too if a chain matches on server names.
	TLSInspector bool
	// HTTPInspector: read the first line of plain text, too, and tell HTTP by it. Set only if a chain matches on protocols.
	HTTPInspector bool
	// InspectorTimeout bounds what is read before a chain is chosen; never 0 (default 10 s).
	InspectorTimeout time.Duration
	// AfterTimeout: go on with what is known by then, because the server may have to speak first; otherwise the connection
	// is closed.
	AfterTimeout bool
	Chains       []*FilterChain // the most specific match wins, see [Listener.Chain]
	Default      *FilterChain   // nil: a connection that matches no chain is closed
}

// FilterChain is what to do with a connection. Exactly one of HTTP and TCP is set.
type FilterChain struct {
	Name  string
	Match ChainMatch
	TLS   *DownstreamTLS // nil: plain text
	// RBAC are network filters, in order, before HTTP or TCP.
	RBAC []*RBAC
	// SNICluster: the upstream cluster of TCP is the SNI itself (envoy.filters.network.sni_cluster).
	SNICluster bool
	HTTP       *HTTP
	TCP        *TCP
}

// DownstreamTLS terminates TLS: with the proxy's own SVID and the trust domains' bundles, which come from the Workload API
// whatever SDS source the resource names, or with ordinary certificates that the proxy holds.
type DownstreamTLS struct {
	ALPN          []string // server preference
	RequireClient bool
	// SANs are the exact URI names allowed; empty: any identity that verifies (authorisation is RBAC's).
	SANs []string
	// Certificates are names of ordinary ones; a client gets the first that it can use. Empty: the own SVID.
	Certificates []string
	// ClientRoots is the name of the certificate whose ca.crt verifies clients. "": ordinary certificates ask for no client
	// certificate.
	ClientRoots string
	// MinVersion and MaxVersion of TLS with ordinary certificates, as in crypto/tls. With the own SVID it is 1.3.
	MinVersion, MaxVersion uint16
}

// HTTP is the HTTP connection manager.
type HTTP struct {
	Codec     Codec
	RouteName string      // RDS; empty if Routes is set
	Routes    *RouteTable // inline
	// Filters are what a request passes before it is forwarded, in order, without the router.
	Filters []Filter
	// IdleTimeout of a connection without requests; 0: none (Envoy's default of 1 h is filled in when absent).
	IdleTimeout time.Duration
	// HeadersTimeout to receive a request's head; 0: none beyond the proxy's own limit.
	HeadersTimeout time.Duration
	// StreamIdleTimeout without a byte either way; 0: none. Absent means 5 min as in Envoy.
	StreamIdleTimeout time.Duration
	// RequestTimeout to receive a whole request; 0: none.
	RequestTimeout       time.Duration
	MaxHeaderKiB         uint32 // never 0; default 60
	MaxConcurrentStreams uint32 // HTTP/2; never 0; default 1 024
	ServerName           string // "" means the proxy's own
	ForwardClientCert    ForwardClientCert
	// Edge: clients are outside of the mesh, so that what they say of themselves counts nothing: the proxy adds their address to
	// x-forwarded-for and says itself by which scheme they came (use_remote_address).
	Edge bool
	// NormalizePath: the path is normalised before it is authorised, matched and forwarded, and one that cannot be is refused.
	// Otherwise it is matched and forwarded as it came.
	NormalizePath bool
	// Connect: upgrade_configs: CONNECT; the proxy refuses the method otherwise.
	Connect bool
}

// Codec is what a downstream connection may speak.
type Codec uint8

// The codecs. AutoCodec decides by ALPN, or by HTTP/2's preface.
const (
	AutoCodec Codec = iota
	HTTP1
	HTTP2
)

// ForwardClientCert is what happens to x-forwarded-client-cert.
type ForwardClientCert uint8

// As Envoy's forward_client_cert_details.
const (
	SanitizeXFCC ForwardClientCert = iota
	ForwardOnlyXFCC
	AppendForwardXFCC
	SanitizeSetXFCC
	AlwaysForwardOnlyXFCC
)

// TCP is tcp_proxy.
type TCP struct {
	// Clusters to choose from by weight; one or more, except with SNICluster, where it may be empty.
	Clusters    []WeightedCluster
	TotalWeight uint64
	IdleTimeout time.Duration // 0: none; absent means 1 h
	MaxAttempts uint32        // connect attempts; never 0, default 1
}

// RBACAction is what a match means.
type RBACAction uint8

// The actions. Allow: refused unless a policy matches. Deny: refused if one matches. Log never refuses.
const (
	RBACAllow RBACAction = iota
	RBACDeny
	RBACLog
)

// RBAC is one RBAC filter. Policies are sorted by name; the first that matches is the one reported.
type RBAC struct {
	Action   RBACAction
	Policies []RBACPolicy
	// Shadow: never enforced.
	Shadow bool
}

// RBACPolicy matches when one permission and one principal do; it has one of each at least.
type RBACPolicy struct {
	Name        string
	Permissions []Condition
	Principals  []Condition
}

// ConditionKind is what a [Condition] looks at.
type ConditionKind uint8

// The kinds. And, Or and Not use Of; the rest their own field. A condition on what nobody knows (a header when a connection is
// asked about, the name of a peer without TLS) is as good as [Doubt].
const (
	Any ConditionKind = iota
	And
	Or
	Not
	Header          // Header
	Path            // String, of the path without query
	DestinationIP   // Prefix
	DestinationPort // Port
	ServerName      // String, of the SNI
	SourceIP        // Prefix, of the connection's peer (direct_remote_ip, source_ip)
	RemoteIP        // Prefix, of the client as x-forwarded-for says
	Authenticated   // String, of the peer's URI name with scheme; nil: any verified identity
	AnyOf           // Names, of the peer's URI name
	Doubt           // what could not be read: it holds where that refuses, and does not where that lets in
)

// Condition is a node of a permission or principal tree.
type Condition struct {
	Kind   ConditionKind
	Of     []Condition
	Header *HeaderMatch
	String *StringMatch
	Names  *Names
	Prefix netip.Prefix
	Port   uint16
}
