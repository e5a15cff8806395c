// Package testserver provides fake servers for tests: DNS servers with fixed or scripted records,
// HTTP/2 servers that refuse streams, and listeners and certificates for fake pods.
package testserver

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/dns/dnsmessage"
)

// DNS is a name server that serves the records given to Set.
type DNS struct {
	conn net.PacketConn // nil for a Piped server

	mu      sync.Mutex
	late    time.Duration
	records map[string][]dnsmessage.ResourceBody
	failing bool
	asked   map[string]int
	changed chan struct{} // closed at each question
}

// NewDNS starts a server, which ends with the test.
func NewDNS(tb testing.TB) *DNS {
	tb.Helper()
	c, err := new(net.ListenConfig).ListenPacket(tb.Context(), "udp", "127.0.0.1:0")
	if err != nil {
		tb.Fatal(err)
	}
	s := Piped()
	s.conn = c
	var served sync.WaitGroup
	served.Go(s.serve)
	tb.Cleanup(func() {
		_ = c.Close()
		served.Wait()
	})
	return s
}

// Piped returns a server without a socket, for testing/synctest.
func Piped() *DNS {
	return &DNS{records: map[string][]dnsmessage.ResourceBody{}, asked: map[string]int{}, changed: make(chan struct{})}
}

// Package net makes a channel at the first lookup of a process, which must not belong to a synctest
// bubble.
func init() {
	r := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }}
	_, _ = r.LookupHost(context.Background(), "first.test.")
}

// Set replaces the records of a name, which ends with a dot: A and AAAA records for addresses, and
// SRV records.
func (s *DNS) Set(name string, records ...any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.records[name] = bodies(records)
}

func bodies(records []any) (list []dnsmessage.ResourceBody) {
	for _, r := range records {
		switch r := r.(type) {
		case *net.SRV:
			list = append(list, &dnsmessage.SRVResource{Priority: r.Priority, Weight: r.Weight, Port: r.Port, Target: dnsmessage.MustNewName(r.Target)})
		case string:
			if ip := netip.MustParseAddr(r); ip.Is4() {
				list = append(list, &dnsmessage.AResource{A: ip.As4()})
			} else {
				list = append(list, &dnsmessage.AAAAResource{AAAA: ip.As16()})
			}
		}
	}
	return list
}

// Fail sets whether all lookups fail.
func (s *DNS) Fail(yes bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.failing = yes
}

// Late delays the responses of a Piped server.
func (s *DNS) Late(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.late = by
}

// Asked returns how many questions there were about a name.
func (s *DNS) Asked(name string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.asked[name]
}

// Await waits until there were n more questions about a name.
func (s *DNS) Await(tb testing.TB, name string, n int) {
	tb.Helper()
	late := time.After(30 * time.Second)
	for n += s.Asked(name); ; {
		s.mu.Lock()
		asked, changed := s.asked[name], s.changed
		s.mu.Unlock()
		if asked >= n {
			return
		}
		select {
		case <-changed:
		case <-late:
			tb.Fatalf("no further query for %s has arrived", name)
		}
	}
}

// Resolver returns a resolver that asks only this server.
func (s *DNS) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if s.conn == nil {
			c, own := net.Pipe()
			go s.pipe(own)
			return c, nil
		}
		return new(net.Dialer).DialContext(ctx, "udp", s.conn.LocalAddr().String())
	}}
}

func (s *DNS) serve() {
	b := make([]byte, 1500)
	for {
		n, from, err := s.conn.ReadFrom(b)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(b[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		answer := s.answer(m.Header, m.Questions[0])
		if out, err := answer.Pack(); err == nil {
			_, _ = s.conn.WriteTo(out, from)
		}
	}
}

// pipe answers one question as over TCP, where the length comes before each message.
func (s *DNS) pipe(c net.Conn) {
	defer func() { _ = c.Close() }()
	b := make([]byte, 1500)
	n, err := io.ReadAtLeast(c, b, 14)
	var m dnsmessage.Message
	if err != nil || m.Unpack(b[2:n]) != nil || len(m.Questions) != 1 {
		return
	}
	s.mu.Lock()
	late := s.late
	s.mu.Unlock()
	time.Sleep(late)
	answer := s.answer(m.Header, m.Questions[0])
	if out, err := answer.Pack(); err == nil {
		_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(out))), out...))
	}
}

func (s *DNS) answer(h dnsmessage.Header, q dnsmessage.Question) dnsmessage.Message {
	s.mu.Lock()
	defer s.mu.Unlock()
	name := strings.ToLower(q.Name.String())
	s.asked[name]++
	close(s.changed)
	s.changed = make(chan struct{})
	records, ok := s.records[name]
	switch {
	case s.failing:
		return message(h, q, dnsmessage.RCodeServerFailure, nil)
	case !ok:
		return message(h, q, dnsmessage.RCodeNameError, nil)
	}
	return message(h, q, dnsmessage.RCodeSuccess, records)
}

// message returns the answer to a question, with those of the records that have the type asked for.
func message(h dnsmessage.Header, q dnsmessage.Question, code dnsmessage.RCode, records []dnsmessage.ResourceBody) dnsmessage.Message {
	m := dnsmessage.Message{
		Header:    dnsmessage.Header{ID: h.ID, Response: true, Authoritative: true, RecursionDesired: h.RecursionDesired, RecursionAvailable: true, RCode: code},
		Questions: []dnsmessage.Question{q},
	}
	for _, r := range records {
		if typeOf(r) == q.Type {
			m.Answers = append(m.Answers, dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 5}, Body: r})
		}
	}
	return m
}

func typeOf(r dnsmessage.ResourceBody) dnsmessage.Type {
	switch r.(type) {
	case *dnsmessage.AResource:
		return dnsmessage.TypeA
	case *dnsmessage.AAAAResource:
		return dnsmessage.TypeAAAA
	default:
		return dnsmessage.TypeSRV
	}
}
