package nameserver

import (
	"net"
	"net/netip"
	"testing"

	"github.com/miekg/dns"
)

func upstream(t *testing.T, code int) netip.AddrPort {
	socket, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	started := make(chan struct{})
	server := &dns.Server{PacketConn: socket, NotifyStartedFunc: func() { close(started) }}
	server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, q *dns.Msg) { _ = w.WriteMsg(new(dns.Msg).SetRcode(q, code)) })
	go server.ActivateAndServe()
	<-started
	t.Cleanup(func() { _ = server.Shutdown() })
	return netip.MustParseAddrPort(socket.LocalAddr().String())
}

func TestAnswers(t *testing.T) {
	at := netip.MustParseAddr
	names := map[string][]netip.Addr{"catalog.shop": {at("10.96.0.1"), at("fd00::1")}, "*.example.com": {at("240.0.0.1")}, "*.eu.example.com": {at("240.0.0.2")}}
	s := Server{Names: func() map[string][]netip.Addr { return names }, Upstream: []netip.AddrPort{upstream(t, dns.RcodeRefused), upstream(t, dns.RcodeNameError)}}
	for _, c := range []struct {
		name string
		kind uint16
		want string
	}{
		{"CaTalog.shop.", dns.TypeA, "NOERROR 10.96.0.1"},
		{"catalog.shop.", dns.TypeAAAA, "NOERROR fd00::1"},
		{"a.b.example.com.", dns.TypeA, "NOERROR 240.0.0.1"},
		{"a.eu.example.com.", dns.TypeA, "NOERROR 240.0.0.2"},
		{"a.example.com.", dns.TypeAAAA, "NOERROR"},
		{"example.com.", dns.TypeA, "NXDOMAIN"},
		{"catalog.shop.", dns.TypeSRV, "NXDOMAIN"},
		{".", dns.TypeA, "NXDOMAIN"},
	} {
		answer := s.answer(t.Context(), "udp", new(dns.Msg).SetQuestion(c.name, c.kind))
		got := dns.RcodeToString[answer.Rcode]
		for _, record := range answer.Answer {
			got += " " + dns.Field(record, 1)
		}
		if got != c.want {
			t.Errorf("%s %s: %s, want %s", c.name, dns.TypeToString[c.kind], got, c.want)
		}
	}
	if got := s.answer(t.Context(), "udp", new(dns.Msg)).Rcode; got != dns.RcodeFormatError {
		t.Errorf("no question: code %d", got)
	}
}
