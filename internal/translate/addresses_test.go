package translate

import (
	"fmt"
	"net/netip"
	"testing"

	"github.com/periplus-mesh/periplus/internal/mesh"
)

// Applications remember addresses, so another release must make the same ones.
func TestMadeAddressesStay(t *testing.T) {
	host := mesh.ServiceName{Namespace: "shop", Name: "catalog"}
	if got := fmt.Sprint(madeAddress(host, 0, false), madeAddress(host, 0, true)); got != "246.97.156.220 2001:2::f661:9cdc" {
		t.Error(got)
	}
}

func TestAContestedAddressIsNobodys(t *testing.T) {
	var pair []mesh.Host
	for i, seen := 0, map[netip.Addr]mesh.Host{}; pair == nil; i++ {
		host := mesh.ServiceName{Namespace: "shop", Name: fmt.Sprint("s", i)}
		at := madeAddress(host, 0, false)
		if other, taken := seen[at]; taken {
			pair = []mesh.Host{host, other}
		}
		seen[at] = host
	}
	theirs := netip.MustParseAddr("10.96.0.1")
	var services []mesh.Object
	for _, host := range pair {
		services = append(services, &mesh.Service{
			Name: host, Cluster: "west", Exported: true, Addresses: []netip.Addr{theirs}, Ports: []mesh.ServicePort{{Name: "http", Port: 80, Protocol: mesh.HTTP}},
		})
	}
	s := new(mesh.Store).Update(mesh.Delta{Upserts: services})
	taken := map[netip.Addr]bool{theirs: true, madeAddress(pair[0], 0, false): true}
	for _, host := range pair {
		at := View{Cluster: "east", Role: Sidecar}.Dialled(s, host, theirs)[0].At.Addr()
		if taken[at] {
			t.Errorf("%s is at %s", host, at)
		}
		taken[at] = true
	}
}
