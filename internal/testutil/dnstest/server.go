// Package dnstest provides name servers for tests and benchmarks. A Handler scripts each reply, and
// a Zone replies from a table of records.
package dnstest

import (
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// A Question is one query.
type Question struct {
	Name string // in lower case, with a dot at its end
	Type uint16 // such as dns.TypeA
	TCP  bool
}

// A Reply describes the response to a Question.
type Reply struct {
	Records   []any // IP addresses as strings, and *net.SRV; only those of the queried type are sent
	Code      int   // such as dns.RcodeNameError
	Late      time.Duration
	Silent    bool // no response is sent
	Truncated bool // the UDP response is truncated, so the client must use TCP
}

// A Handler replies to queries. It is called concurrently.
type Handler func(Question) Reply

// Script serves h over UDP and TCP at addr, until the test ends.
func Script(tb testing.TB, addr string, h Handler) {
	tb.Helper()
	h.listenUDP(tb, addr)
	l, err := new(net.ListenConfig).Listen(tb.Context(), "tcp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	stop, err := h.start(&dns.Server{Listener: l})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(stop)
}

func (h Handler) listenUDP(tb testing.TB, addr string) net.Addr {
	tb.Helper()
	c, err := new(net.ListenConfig).ListenPacket(tb.Context(), "udp", addr)
	if err != nil {
		tb.Fatal(err)
	}
	stop, err := h.Serve(c)
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(stop)
	return c.LocalAddr()
}

// Serve serves on c in the background. The function stop closes c, and waits for pending replies.
func (h Handler) Serve(c net.PacketConn) (stop func(), err error) {
	return h.start(&dns.Server{PacketConn: c})
}

func (h Handler) start(s *dns.Server) (stop func(), err error) {
	s.Handler = dns.HandlerFunc(func(w dns.ResponseWriter, query *dns.Msg) {
		if response := h.respond(query, s.Listener != nil); response != nil {
			_ = w.WriteMsg(response) // The client retries if the response is lost.
		}
	})
	started, ended := make(chan struct{}), make(chan error, 1)
	s.NotifyStartedFunc = func() { close(started) }
	go func() { ended <- s.ActivateAndServe() }()
	select {
	case <-started:
		return func() { _, _ = s.Shutdown(), <-ended }, nil
	case err := <-ended:
		return nil, err
	}
}

// serveOnce responds to one query on a stream, and closes the stream.
func (h Handler) serveOnce(stream net.Conn) {
	c := dns.Conn{Conn: stream}
	defer func() { _ = c.Close() }()
	if query, err := c.ReadMsg(); err == nil {
		if response := h.respond(query, true); response != nil {
			_ = c.WriteMsg(response)
		}
	}
}

// respond returns the response to a query, or nil if none is to be sent.
func (h Handler) respond(query *dns.Msg, tcp bool) *dns.Msg {
	if len(query.Question) != 1 {
		return nil
	}
	q := query.Question[0]
	reply := h(Question{strings.ToLower(q.Name), q.Qtype, tcp})
	time.Sleep(reply.Late)
	if reply.Silent {
		return nil
	}
	m := new(dns.Msg).SetRcode(query, reply.Code)
	m.Authoritative, m.RecursionAvailable, m.Compress = true, true, true
	header := dns.RR_Header{Name: q.Name, Rrtype: q.Qtype, Class: dns.ClassINET, Ttl: 1}
	for _, record := range reply.Records {
		switch r := record.(type) {
		case *net.SRV:
			if q.Qtype == dns.TypeSRV {
				m.Answer = append(m.Answer, &dns.SRV{Hdr: header, Priority: r.Priority, Weight: r.Weight, Port: r.Port, Target: r.Target})
			}
		case string:
			if ip := netip.MustParseAddr(r); ip.Is4() && q.Qtype == dns.TypeA {
				m.Answer = append(m.Answer, &dns.A{Hdr: header, A: ip.AsSlice()})
			} else if ip.Is6() && q.Qtype == dns.TypeAAAA {
				m.Answer = append(m.Answer, &dns.AAAA{Hdr: header, AAAA: ip.AsSlice()})
			}
		}
	}
	if reply.Truncated && !tcp {
		m.Truncated, m.Answer = true, m.Answer[:len(m.Answer)/2]
	}
	return m
}
