package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"net/http"
	"net/netip"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// burst is the size of the vendor's token bucket.
const burst = 100

// vendorAddr can be fixed, because the benchmark has its own network namespace.
const vendorAddr = "127.0.0.1:8080"

// vendor is an API provider that limits the account with a token bucket.
type vendor struct {
	testbed.Server
	limit             float64 // calls per second
	mu                sync.Mutex
	tokens            float64
	at                time.Time
	accepted, refused int
}

func newVendor(host *network.Host, limit float64) (*vendor, error) {
	l, err := host.Listen(netip.MustParseAddrPort(vendorAddr))
	if err != nil {
		return nil, err
	}
	v := &vendor{limit: limit, tokens: burst, at: time.Now()}
	v.Server = testbed.Server{Handler: v.handle, NoBody: true}
	v.Serve(l)
	return v, nil
}

func (v *vendor) handle(context.Context, string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	now := time.Now()
	v.tokens = min(burst, v.tokens+now.Sub(v.at).Seconds()*v.limit)
	v.at = now
	if v.tokens < 1 {
		v.refused++
		wait := time.Duration(math.Ceil((1-v.tokens)/v.limit)) * time.Second
		return testbed.StatusError{Code: http.StatusTooManyRequests, RetryAfter: wait}
	}
	v.tokens--
	v.accepted++
	return nil
}

// logCounts writes the counts of each second until done is closed.
func (v *vendor) logCounts(to io.WriteCloser, done <-chan struct{}) {
	defer func() { _ = to.Close() }()
	for accepted, refused := 0, 0; ; {
		select {
		case <-done:
			return
		case now := <-time.After(time.Second):
			v.mu.Lock()
			fmt.Fprintf(to, "%s accepted %d, refused %d, left %.0f\n", now.Format("15:04:05.000"), v.accepted-accepted, v.refused-refused, v.tokens)
			accepted, refused = v.accepted, v.refused
			v.mu.Unlock()
		}
	}
}

// counts returns how many calls have been accepted and refused.
func (v *vendor) counts() (accepted, refused int) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.accepted, v.refused
}
