package dataplane

import (
	"fmt"
	"net"
	"net/netip"
	"strings"

	"github.com/spf13/cobra"

	"github.com/periplus-mesh/periplus/proxy"
	"github.com/periplus-mesh/periplus/proxy/nameserver"
)

// redirection is what a sidecar is told of the rules that [Intercept] sets.
type redirection struct {
	on           bool
	inbound, dns uint16
}

func (r *redirection) flags(command *cobra.Command) {
	flags := command.Flags()
	flags.BoolVar(&r.on, "intercept", false, "take the connections that the rules of 'periplus proxy intercept' redirect")
	flags.Uint16Var(&r.inbound, "inbound-port", 15006, "with --intercept: port to which connections to the application are redirected")
	flags.Uint16Var(&r.dns, "dns-port", 15053, "with --intercept: port to which questions to DNS are redirected; 0: none are")
	command.MarkFlagsMutuallyExclusive("intercept", "tcp-outbound")
}

// configure also completes the values of --inbound: the application listens where its clients dial.
func (r *redirection) configure(c *proxy.Config, inbound []string) (err error) {
	if !r.on {
		return nil
	}
	for i, text := range inbound {
		if parts := strings.Split(text, ":"); len(parts) == 4 && !strings.Contains(text, "=") {
			inbound[i] += "=" + net.JoinHostPort(c.Bind.String(), parts[3])
		}
	}
	c.InterceptPort, c.DNSPort = r.inbound, r.dns
	c.Nameservers, err = nameservers(r.dns)
	return err
}

func nameservers(dnsPort uint16) ([]netip.Addr, error) {
	if dnsPort == 0 {
		return nil, nil
	}
	all, err := nameserver.Configured("/etc/resolv.conf")
	if err != nil {
		return nil, fmt.Errorf("%w; --dns-port 0 leaves DNS alone", err)
	}
	return all, nil
}
