package proxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/periplus-mesh/periplus/proxy/intercept"
	"github.com/periplus-mesh/periplus/proxy/nameserver"
)

// prepareInterception finds the addresses to which the kernel redirects, and refuses to run if the sidecar's own connections are
// redirected too: each would come back to the sidecar without end.
func (c *Config) prepareInterception() error {
	c.loopbacks = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1})}
	if l, err := net.Listen("tcp", "[::1]:0"); err == nil {
		l.Close()
		c.loopbacks = append(c.loopbacks, netip.IPv6Loopback())
	}
	l, err := net.ListenTCP("tcp", net.TCPAddrFromAddrPort(netip.AddrPortFrom(c.loopbacks[0], c.OutboundPort)))
	if err != nil {
		return fmt.Errorf("outbound port: %w", err)
	}
	defer l.Close()
	const nowhere, local = "240.0.0.0:9", 50 * time.Millisecond
	probe, err := net.DialTimeout("tcp", nowhere, local)
	if err != nil {
		return nil
	}
	defer probe.Close()
	_ = l.SetDeadline(time.Now().Add(local))
	for {
		conn, err := l.Accept()
		if err != nil {
			return nil
		}
		if conn.Close(); conn.RemoteAddr().String() == probe.LocalAddr().String() {
			return errors.New("the sidecar's own connections are intercepted: run it as the --proxy-user or --proxy-group of 'periplus proxy intercept'")
		}
	}
}

// dialApplication connects to the application past the rules of interception.
func (c *Config) dialApplication(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	if c.InterceptPort != 0 {
		d.Control = intercept.MarkToApplication
	}
	return d.DialContext(ctx, network, address)
}

func (s *sidecar) serveDNS(ctx context.Context) error {
	server := nameserver.Server{Names: func() map[string][]netip.Addr { return s.clusters.View().Config.Directory.Addresses }}
	for _, address := range s.config.Nameservers {
		server.Upstream = append(server.Upstream, netip.AddrPortFrom(address, 53))
	}
	group, ctx := errgroup.WithContext(ctx)
	for _, address := range s.config.loopbacks {
		for _, network := range [...]string{"udp", "tcp"} {
			group.Go(func() error { return server.Serve(ctx, network, netip.AddrPortFrom(address, s.config.DNSPort)) })
		}
	}
	return group.Wait()
}
