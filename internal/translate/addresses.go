package translate

import (
	"crypto/sha256"
	"net/netip"

	"github.com/periplus-mesh/periplus/internal/mesh"
)

// Dialled is an address that means a port of a host when an application connects to it.
type Dialled struct {
	Request
	At netip.AddrPort
	// Direct: the address is one pod of a headless service, and the application means that pod.
	Direct bool
}

// Dialled are the addresses of a host for v: the ClusterIPs of v's own cluster, or the pods of a headless service there, or else one
// that is made of the name, in the family of bind. Another cluster's ClusterIP never counts, because clusters often share a range.
func (v View) Dialled(s *mesh.Snapshot, host mesh.Host, bind netip.Addr) (out []Dialled) {
	own := s.Service(host, v.Cluster)
	var addresses []netip.Addr
	switch {
	case own != nil && own.Headless:
		return v.pods(s, own)
	case own != nil && len(own.Addresses) > 0:
		addresses = own.Addresses
	default:
		addresses = []netip.Addr{madeAddress(host, Displaced(s)[host], bind.Is6())}
	}
	for _, port := range v.Ports(s, host) {
		for _, address := range addresses {
			out = append(out, Dialled{Request: Request{Service: host, Port: port.Port}, At: netip.AddrPortFrom(address, port.Port)})
		}
	}
	return out
}

// pods are those that take mutual TLS, ready or not, because members of a StatefulSet must meet before they are ready.
func (v View) pods(s *mesh.Snapshot, service *mesh.Service) (out []Dialled) {
	seen := map[netip.AddrPort]bool{}
	for slice := range slicesOf(s, service.Name, v.Cluster) {
		for i := range slice.Endpoints {
			e := &slice.Endpoints[i]
			for _, port := range service.Ports {
				if at := netip.AddrPortFrom(e.Address, e.Ports[port.Name]); at.Port() != 0 && !e.Identity.IsZero() && !seen[at] {
					seen[at] = true
					out = append(out, Dialled{Request: Request{Service: service.Name, Port: port.Port}, At: at, Direct: true})
				}
			}
		}
	}
	return out
}

// madeAddress is in 240.0.0.0/5 (reserved, RFC 1112) or 2001:2::/48 (benchmarks, RFC 5180). It depends on the name alone, so that agents and
// controllers agree on it without storing it.
func madeAddress(host mesh.Host, attempt uint8, v6 bool) netip.Addr {
	sum := sha256.Sum256(append([]byte(host.Host()), attempt))
	sum[0] = 240 | sum[0]&7
	if v6 {
		return netip.AddrFrom16([16]byte{0x20, 1, 0, 2, 12: sum[0], sum[1], sum[2], sum[3]})
	}
	return netip.AddrFrom4([4]byte(sum[:4]))
}

type displacedKey struct{}

// Displaced are the hosts whose name makes the same address as another's, each with the attempt that gave a free one; about one pair in
// 16 000 hosts. Both move, so that a client that remembers the address reaches nobody rather than the wrong host.
func Displaced(s *mesh.Snapshot) map[mesh.Host]uint8 {
	return s.Memo(displacedKey{}, func() any {
		claims, out := map[netip.Addr]int{}, map[mesh.Host]uint8{}
		for host := range Hosts(s) {
			claims[madeAddress(host, 0, false)]++
		}
		for host := range Hosts(s) {
			if at := madeAddress(host, 0, false); claims[at] > 1 {
				for claims[at] > 0 && out[host] < 255 {
					out[host]++
					at = madeAddress(host, out[host], false)
				}
				claims[at] = 1
			}
		}
		return out
	}).(map[mesh.Host]uint8)
}
