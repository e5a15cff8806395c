package dnstest

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"
)

// Zone is a name server that serves the records given to Set.
type Zone struct {
	addr net.Addr // nil for a Piped server

	mu      sync.Mutex
	late    time.Duration
	records map[string][]any
	failing bool
	asked   map[string]int
	changed chan struct{} // closed at each question
}

// Listen returns a zone that is served over UDP on loopback, until the test ends.
func Listen(tb testing.TB) *Zone {
	tb.Helper()
	z := Piped()
	z.addr = Handler(z.reply).listenUDP(tb, "127.0.0.1:0")
	return z
}

// Piped returns a server without a socket, for testing/synctest.
func Piped() *Zone {
	return &Zone{records: map[string][]any{}, asked: map[string]int{}, changed: make(chan struct{})}
}

// Package net makes a channel at the first lookup of a process, which must not belong to a synctest
// bubble.
func init() {
	r := net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }}
	_, _ = r.LookupHost(context.Background(), "first.test.")
}

// Set replaces the records of a name, which ends with a dot: A and AAAA records for addresses, and
// SRV records.
func (z *Zone) Set(name string, records ...any) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.records[name] = slices.Clone(records)
}

// Remove deletes a name, which then does not exist.
func (z *Zone) Remove(name string) {
	z.mu.Lock()
	defer z.mu.Unlock()
	delete(z.records, name)
}

// Fail sets whether all lookups fail.
func (z *Zone) Fail(yes bool) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.failing = yes
}

// Late delays the responses.
func (z *Zone) Late(by time.Duration) {
	z.mu.Lock()
	defer z.mu.Unlock()
	z.late = by
}

// Asked returns how many questions there were about a name.
func (z *Zone) Asked(name string) int {
	z.mu.Lock()
	defer z.mu.Unlock()
	return z.asked[name]
}

// Await waits until there were n more questions about a name.
func (z *Zone) Await(tb testing.TB, name string, n int) {
	tb.Helper()
	late := time.After(30 * time.Second)
	for n += z.Asked(name); ; {
		z.mu.Lock()
		asked, changed := z.asked[name], z.changed
		z.mu.Unlock()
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
func (z *Zone) Resolver() *net.Resolver {
	return &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		if z.addr == nil {
			c, own := net.Pipe()
			go Handler(z.reply).serveOnce(own)
			return c, nil
		}
		return new(net.Dialer).DialContext(ctx, "udp", z.addr.String())
	}}
}

func (z *Zone) reply(q Question) Reply {
	z.mu.Lock()
	late := z.late
	z.mu.Unlock()
	time.Sleep(late) // The response has the records of the time at which it is sent.

	z.mu.Lock()
	defer z.mu.Unlock()
	z.asked[q.Name]++
	close(z.changed)
	z.changed = make(chan struct{})
	records, ok := z.records[q.Name]
	switch {
	case z.failing:
		return Reply{Code: dns.RcodeServerFailure}
	case !ok:
		return Reply{Code: dns.RcodeNameError}
	}
	return Reply{Records: records}
}
