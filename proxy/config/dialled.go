package config

import (
	"net/netip"
	"slices"
)

// Directory says which names the addresses of listeners stand for.
type Directory struct {
	Addresses map[string][]netip.Addr
	// Outside are the hosts outside of the mesh, by the address that the sidecar gives out in place of their own.
	Outside map[netip.Addr]string
}

// DirectoryOf collects the names of listeners.
func DirectoryOf(listeners map[string]*Listener) Directory {
	d := Directory{Addresses: map[string][]netip.Addr{}, Outside: map[netip.Addr]string{}}
	for _, l := range listeners {
		for _, name := range l.Names {
			if at := l.Address.Addr(); !slices.Contains(d.Addresses[name], at) {
				d.Addresses[name] = append(d.Addresses[name], at)
			}
			if l.Outside {
				d.Outside[l.Address.Addr()] = name
			}
		}
	}
	return d
}
