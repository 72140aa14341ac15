package dataplane

import (
	"errors"
	"fmt"
	"net/netip"
	"os/user"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/periplus-mesh/periplus/internal/cli"
	"github.com/periplus-mesh/periplus/proxy/intercept"
)

// Intercept is the command that sends the connections of the applications beside it to the sidecar.
func Intercept() *cobra.Command {
	config := intercept.Config{}
	var remove, dryRun bool
	texts := map[string]*[]string{}
	command := &cobra.Command{
		Use: "intercept", Short: "Send the applications' connections to the sidecar, with rules of nftables",
		Long: `Send the connections of all applications in this network namespace to the sidecar beside them, so that they need not know of it: those that
they make, and those that are made to them. It sets the rules and ends; a pod has it as an init container, a machine in the sidecar's unit.

Lists have the meaning of Istio's annotations of the same names: '*' is everything, 'none' is nothing. Ports may be ranges, such as 8000-8100.
SSH and the sidecar's own ports are left alone. The capability NET_ADMIN is needed.`,
		Example: "  # What it would do, in the words of nft\n  periplus proxy intercept --exclude-outbound-ports 5432 --exclude-outbound-ip-ranges 10.0.0.0/8 --dns-port 0 --dry-run",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if remove {
				return intercept.Remove()
			}
			if err := readIntercept(&config, texts); err != nil {
				return cli.Exit(cli.ExitUsage, err)
			}
			var err error
			if config.Nameservers, err = nameservers(config.DNSPort); err != nil {
				return err
			}
			text, err := config.Text()
			if err != nil {
				return cli.Exit(cli.ExitUsage, err)
			}
			if dryRun {
				fmt.Fprint(c.OutOrStdout(), text)
				return nil
			}
			return config.Apply()
		},
	}
	flags := command.Flags()
	flags.BoolVar(&remove, "remove", false, "take the rules back")
	flags.BoolVar(&dryRun, "dry-run", false, "print the rules, for 'nft -f', and set none")
	flags.Uint16Var(&config.OutboundPort, "outbound-port", 15001, "port at which the sidecar takes what applications send")
	flags.Uint16Var(&config.InboundPort, "inbound-port", 15006, "port at which the sidecar takes what is sent to applications")
	flags.Uint16Var(&config.DNSPort, "dns-port", 15053, "port at which the sidecar takes questions to the nameservers of /etc/resolv.conf; 0: they are left alone")
	list := func(name, usage string, standard ...string) {
		texts[name] = flags.StringArray(name, standard, usage)
	}
	list("proxy-user", "user that the sidecar runs as, by name or number", "1337")
	list("proxy-group", "group that the sidecar runs as, where its user is not its own")
	list("proxy-mark", "mark of the sidecar's connections")
	list("include-outbound-ip-ranges", "CIDRs to which connections are taken", "*")
	list("exclude-outbound-ip-ranges", "CIDRs to which they are left alone")
	list("include-outbound-ports", "ports to which they are taken whatever the address")
	list("exclude-outbound-ports", "ports to which they are left alone")
	list("include-inbound-ports", "ports of applications to which connections are taken", "*")
	list("exclude-inbound-ports", "ports of applications to which they are left alone")
	list("exclude-interfaces", "network interfaces that are left alone")
	list("exclude-users", "users whose connections are left alone, by name or number")
	list("exclude-groups", "groups whose connections are left alone, by name or number")
	command.MarkFlagsMutuallyExclusive("remove", "dry-run")
	return command
}

// readIntercept reads the lists, by the names of their flags.
func readIntercept(c *intercept.Config, texts map[string]*[]string) error {
	var errs []error
	check := func(flag string, err error) {
		if err != nil {
			errs = append(errs, fmt.Errorf("--%s: %w", flag, err))
		}
	}
	for flag, into := range map[string]*[]netip.Prefix{
		"include-outbound-ip-ranges": &c.OutboundRanges, "exclude-outbound-ip-ranges": &c.ExcludeOutboundRanges,
	} {
		var err error
		*into, err = parseRanges(*texts[flag])
		check(flag, err)
	}
	for flag, into := range map[string]*[]intercept.Ports{
		"include-outbound-ports": &c.OutboundPorts, "exclude-outbound-ports": &c.ExcludeOutboundPorts,
		"include-inbound-ports": &c.InboundPorts, "exclude-inbound-ports": &c.ExcludeInboundPorts,
	} {
		var err error
		*into, err = parsePortRanges(*texts[flag])
		check(flag, err)
	}
	for _, o := range []struct {
		flag string
		kind intercept.OwnerKind
		into *[]intercept.Owner
	}{
		{"proxy-user", intercept.User, &c.Proxy}, {"proxy-group", intercept.Group, &c.Proxy}, {"proxy-mark", intercept.Mark, &c.Proxy},
		{"exclude-users", intercept.User, &c.ExcludeOwners}, {"exclude-groups", intercept.Group, &c.ExcludeOwners},
	} {
		for _, text := range *texts[o.flag] {
			id, err := parseOwner(o.kind, text)
			check(o.flag, err)
			*o.into = append(*o.into, intercept.Owner{Kind: o.kind, ID: id})
		}
	}
	for _, name := range *texts["exclude-interfaces"] {
		if len(name) > 15 || strings.ContainsFunc(name, func(r rune) bool { return r <= ' ' || r > '~' || r == '"' || r == '/' }) {
			check("exclude-interfaces", fmt.Errorf("%q is not the name of an interface", name))
		}
		c.ExcludeInterfaces = append(c.ExcludeInterfaces, name)
	}
	return errors.Join(errs...)
}

func parseRanges(texts []string) (out []netip.Prefix, err error) {
	for _, text := range texts {
		if text == "*" {
			out = append(out, intercept.EveryAddress...)
			continue
		}
		if text == "none" {
			continue
		}
		if address, err := netip.ParseAddr(text); err == nil {
			text = netip.PrefixFrom(address.WithZone(""), address.BitLen()).String()
		}
		prefix, err := netip.ParsePrefix(text)
		if err != nil || prefix.Addr().Is4In6() {
			return nil, fmt.Errorf("%q: want an address or a range such as 10.0.0.0/8, '*' or 'none'", text)
		}
		out = append(out, prefix.Masked())
	}
	return out, nil
}

func parsePortRanges(texts []string) (out []intercept.Ports, err error) {
	for _, text := range texts {
		if text == "*" {
			out = append(out, intercept.EveryPort...)
			continue
		}
		if text == "none" {
			continue
		}
		low, high, isRange := strings.Cut(text, "-")
		if !isRange {
			high = low
		}
		first, err1 := strconv.ParseUint(low, 10, 16)
		last, err2 := strconv.ParseUint(high, 10, 16)
		if err1 != nil || err2 != nil || first > last {
			return nil, fmt.Errorf("%q: want a port such as 8080, or a range such as 8000-8100, '*' or 'none'", text)
		}
		out = append(out, intercept.Ports{First: uint16(first), Last: uint16(last)})
	}
	return out, nil
}

// parseOwner reads a number, which hexadecimal marks may be, or a name that this machine knows.
func parseOwner(kind intercept.OwnerKind, text string) (uint32, error) {
	id, err := strconv.ParseUint(text, 0, 32)
	if err == nil {
		return uint32(id), nil
	}
	var known string
	switch kind {
	case intercept.User:
		found, lookupErr := user.Lookup(text)
		if err = lookupErr; err == nil {
			known = found.Uid
		}
	case intercept.Group:
		found, lookupErr := user.LookupGroup(text)
		if err = lookupErr; err == nil {
			known = found.Gid
		}
	}
	if err != nil {
		return 0, err
	}
	id, err = strconv.ParseUint(known, 10, 32)
	return uint32(id), err
}
