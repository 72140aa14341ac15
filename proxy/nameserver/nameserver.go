package nameserver

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/miekg/dns"
)

const (
	ttl = 30 // seconds, as in Istio
	// patience with one nameserver leaves time for the next within the 5 s that resolvers wait.
	patience = 2 * time.Second
)

// Server answers questions.
type Server struct {
	// Names returns the addresses by name, in lower case and without the last dot; "*.example.com" stands for all names below.
	// nil: the mesh is not known so far, and all questions go upstream.
	Names    func() map[string][]netip.Addr
	Upstream []netip.AddrPort
}

// Configured are the nameservers of a file in the format of resolv.conf.
func Configured(path string) (out []netip.Addr, err error) {
	file, err := dns.ClientConfigFromFile(path)
	if err != nil {
		return nil, err
	}
	for _, text := range file.Servers {
		if address, err := netip.ParseAddr(text); err == nil {
			out = append(out, address)
		}
	}
	if len(out) == 0 {
		return nil, fmt.Errorf("%s names no nameserver", path)
	}
	return out, nil
}

// Serve answers at an address over a network, "udp" or "tcp", until ctx ends.
func (s *Server) Serve(ctx context.Context, network string, at netip.AddrPort) error {
	server := &dns.Server{Addr: at.String(), Net: network, UDPSize: dns.DefaultMsgSize}
	server.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, question *dns.Msg) { _ = w.WriteMsg(s.answer(ctx, network, question)) })
	server.NotifyStartedFunc = func() { context.AfterFunc(ctx, func() { _ = server.Shutdown() }) }
	return server.ListenAndServe()
}

func (s *Server) answer(ctx context.Context, network string, question *dns.Msg) *dns.Msg {
	answer := s.own(question)
	if answer == nil {
		answer = s.forward(ctx, network, question)
	}
	size := dns.MinMsgSize
	if network == "tcp" {
		size = dns.MaxMsgSize
	} else if extended := question.IsEdns0(); extended != nil {
		size = int(extended.UDPSize())
	}
	answer.Truncate(size)
	return answer
}

// own is nil for a question that is not about the address of a known name.
func (s *Server) own(question *dns.Msg) *dns.Msg {
	if len(question.Question) != 1 {
		return new(dns.Msg).SetRcode(question, dns.RcodeFormatError)
	}
	q := question.Question[0]
	addresses := lookUp(s.Names(), strings.ToLower(strings.TrimSuffix(q.Name, ".")))
	if addresses == nil || q.Qclass != dns.ClassINET || q.Qtype != dns.TypeA && q.Qtype != dns.TypeAAAA {
		return nil
	}
	answer := new(dns.Msg).SetReply(question)
	answer.Authoritative, answer.RecursionAvailable = true, true
	head := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: ttl}
	for _, address := range addresses {
		if ip := net.IP(address.AsSlice()); address.Is4() && q.Qtype == dns.TypeA {
			answer.Answer = append(answer.Answer, &dns.A{Hdr: head, A: ip})
		} else if address.Is6() && q.Qtype == dns.TypeAAAA {
			answer.Answer = append(answer.Answer, &dns.AAAA{Hdr: head, AAAA: ip})
		}
	}
	return answer
}

// lookUp prefers the name itself, then the longest wildcard.
func lookUp(names map[string][]netip.Addr, name string) []netip.Addr {
	found := names[name]
	for found == nil && strings.Contains(name, ".") {
		_, name, _ = strings.Cut(name, ".")
		found = names["*."+name]
	}
	return found
}

// forward asks one nameserver after the other, as resolvers do.
func (s *Server) forward(ctx context.Context, network string, question *dns.Msg) *dns.Msg {
	client := dns.Client{Net: network, Timeout: patience, UDPSize: dns.DefaultMsgSize}
	last := new(dns.Msg).SetRcode(question, dns.RcodeServerFailure)
	for _, server := range s.Upstream {
		answer, _, err := client.ExchangeContext(ctx, question, server.String())
		if err != nil {
			continue
		}
		if last = answer; !slices.Contains([]int{dns.RcodeServerFailure, dns.RcodeRefused, dns.RcodeNotImplemented}, answer.Rcode) {
			break
		}
	}
	return last
}
