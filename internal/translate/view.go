package translate

import (
	"github.com/periplus-mesh/periplus/internal/mesh"
)

// Role is what kind of proxy a view belongs to.
type Role string

// The roles. A gateway sees the exported services of its own network only.
const (
	Sidecar Role = "sidecar"
	Gateway Role = "gateway"
	// Ingress is a workload that takes what comes from outside of the mesh, and sees it as a sidecar does.
	Ingress Role = "ingress"
)

// View is everything about a client that its configuration depends on, and so the key under which translations are
// shared. It is comparable. Cluster, Namespace and Role come from the verified certificate, the rest from xDS node
// data that can widen nothing.
type View struct {
	Cluster   mesh.ClusterID
	Network   mesh.Network
	Locality  mesh.Locality
	Namespace string
	Role      Role
	// Workload is the canonical JSON of a [Workload]: it shapes the client's own listeners and nothing else, so
	// that clusters, endpoints and routes are shared by all workloads of a locality and namespace.
	Workload string
}

// Workload is what a proxy declares of itself in node.metadata, under the same (JSON) names.
type Workload struct {
	// Bind is the address its listeners are on.
	Bind string `json:"BIND"`
	// OutboundPort is the one port for HTTP by authority; 0: none.
	OutboundPort uint16 `json:"OUTBOUND_PORT,omitempty"`
	// TCPOutbound asks for a listener at Bind:<service port> for each TCP port of each visible service.
	TCPOutbound bool              `json:"TCP_OUTBOUND,omitempty"`
	Labels      map[string]string `json:"LABELS,omitempty"`
	Inbound     []Inbound         `json:"INBOUND,omitempty"`
	// InterceptPort is where connections to the application are redirected to, and says that the application's own are redirected to
	// OutboundPort on loopback; 0: none are. IPv6: the machine has ::1.
	InterceptPort uint16 `json:"INTERCEPT_PORT,omitempty"`
	IPv6          bool   `json:"IPV6,omitempty"`
	// VirtualHosts: the proxy takes each virtual host as a resource, and not all routes as one.
	VirtualHosts bool `json:"VIRTUAL_HOSTS,omitempty"`
	// Ingress says that a workload is a gateway at the edge. Ports are where it listens for a port of a Gateway, by its number; without
	// an entry it is the port itself.
	Ingress bool              `json:"INGRESS,omitempty"`
	Ports   map[string]uint16 `json:"PORTS,omitempty"`
	// GatewayPort is set by gateways between networks.
	GatewayPort uint16 `json:"GATEWAY_PORT,omitempty"`
	// Envoy is what the client's software says of itself, not its metadata: it must be told what our proxy does anyway.
	Envoy bool `json:"~ENVOY,omitempty"`
}

// Inbound is one port that the workload serves.
type Inbound struct {
	Service      string        `json:"SERVICE"` // name.namespace
	PortName     string        `json:"PORT_NAME"`
	ServicePort  uint16        `json:"SERVICE_PORT"`
	Protocol     mesh.Protocol `json:"PROTOCOL"`
	EndpointPort uint16        `json:"ENDPOINT_PORT"` // where the sidecar listens, at Bind
	App          string        `json:"APP"`           // host:port of the application
}
