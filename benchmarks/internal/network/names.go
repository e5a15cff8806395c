package network

import (
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"

	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
)

// NameServer is a DNS server for the names given to Set. Like the DNS of Kubernetes, it shuffles
// the addresses in each response.
type NameServer struct {
	stop func()

	mu       sync.Mutex
	names    map[string][]record // by lower-case FQDN; oldest record first
	lag      time.Duration
	dropping bool
}

// record holds the addresses of a name from a given time on.
type record struct {
	since time.Time
	addrs []netip.Addr
}

// Serve serves on port 53 of a host until Close is called.
func (s *NameServer) Serve(h *Host) error {
	c, err := h.ListenPacket(netip.AddrPortFrom(netip.IPv6Unspecified(), 53))
	if err != nil {
		return err
	}
	s.stop, err = dnstest.Handler(s.reply).Serve(c)
	return err
}

// Close stops the server.
func (s *NameServer) Close() {
	if s.stop != nil {
		s.stop()
	}
}

// Set replaces the addresses of a name in a domain.
func (s *NameServer) Set(name, domain string, addrs ...netip.Addr) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.names == nil {
		s.names = map[string][]record{}
	}
	k := key(name, domain)
	s.names[k] = append(s.names[k], record{time.Now(), addrs})
}

// SetLag makes the server respond with the records that were current the given time ago.
func (s *NameServer) SetLag(by time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lag = by
}

// DropQueries sets whether the server ignores all queries.
func (s *NameServer) DropQueries(drop bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dropping = drop
}

// Remove deletes a name.
func (s *NameServer) Remove(name, domain string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.names, key(name, domain))
}

// find returns the addresses of a name, and whether it exists. ok is false if the query is dropped.
func (s *NameServer) find(name string) (addrs []netip.Addr, known, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range slices.Backward(s.names[name]) {
		if time.Since(r.since) >= s.lag {
			addrs, known = slices.Clone(r.addrs), true
			break
		}
	}
	rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
	return addrs, known, !s.dropping
}

func key(name, domain string) string { return strings.ToLower(name + "." + domain + ".") }

func (s *NameServer) reply(q dnstest.Question) dnstest.Reply {
	addrs, known, ok := s.find(q.Name)
	reply := dnstest.Reply{Silent: !ok}
	if !known {
		reply.Code = dns.RcodeNameError
	}
	for _, a := range addrs {
		reply.Records = append(reply.Records, a.String())
	}
	return reply
}
