package catalog

import (
	"slices"

	"github.com/periplus-mesh/periplus/internal/mesh"
	"github.com/periplus-mesh/periplus/internal/translate"
	"github.com/periplus-mesh/periplus/internal/translate/envoy"
	"github.com/periplus-mesh/periplus/internal/xds"
)

func (c *Catalog) listenerNames(s *mesh.Snapshot) []string {
	w := c.workload
	if c.role() == translate.Gateway {
		if w.GatewayPort == 0 {
			return nil
		}
		return []string{envoy.GatewayListener}
	}
	if c.role() == translate.Ingress {
		return envoy.IngressListeners(s, c.own.view())
	}
	if c.intercepts() {
		return c.interceptedNames(s, xds.Listener)
	}
	var names []string
	if w.OutboundPort != 0 {
		names = append(names, envoy.HTTPListener)
	}
	for i := range w.Inbound {
		names = append(names, envoy.InboundListener(w.Inbound[i]))
	}
	if w.TCPOutbound {
		for _, port := range c.routes.view().TCPNumbers(s) {
			if !takes(&w, port) {
				names = append(names, envoy.TCPListener(port))
			}
		}
	}
	return names
}

// takes tells whether the workload itself listens on a port.
func takes(w *translate.Workload, port uint16) bool {
	return port == w.OutboundPort || slices.ContainsFunc(w.Inbound, func(in translate.Inbound) bool { return in.EndpointPort == port })
}

// listener finds who makes a listener; nil: it does not exist.
func (c *Catalog) listener(s *mesh.Snapshot, name string) func() []byte {
	w := c.workload
	if c.role() == translate.Gateway {
		if name == envoy.GatewayListener && w.GatewayPort != 0 {
			return func() []byte { return xds.Marshal(envoy.Eastwest(w)) }
		}
		return nil
	}
	if c.role() == translate.Ingress {
		if slices.Contains(envoy.IngressListeners(s, c.own.view()), name) {
			return func() []byte { return xds.Marshal(envoy.Ingress(s, c.own.view(), name)) }
		}
		return nil
	}
	if c.intercepts() {
		return c.interceptedListener(s, name)
	}
	if name == envoy.HTTPListener && w.OutboundPort != 0 {
		return func() []byte { return xds.Marshal(envoy.OutboundHTTP(w)) }
	}
	for i := range w.Inbound {
		if in := w.Inbound[i]; envoy.InboundListener(in) == name {
			return func() []byte { return xds.Marshal(envoy.Inbound(s, c.own.view(), w, in)) }
		}
	}
	if r, ok := c.tcpListener(s, name); ok {
		return func() []byte { return xds.Marshal(envoy.OutboundTCP(s, c.own.view(), w.Bind, r)) }
	}
	return nil
}

func (c *Catalog) tcpListener(s *mesh.Snapshot, name string) (translate.Request, bool) {
	port, ok := envoy.ParseTCPListener(name)
	if !ok || !c.workload.TCPOutbound || takes(&c.workload, port) {
		return translate.Request{}, false
	}
	return c.routes.view().TCPService(s, port)
}
