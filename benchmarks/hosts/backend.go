package main

import (
	"context"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// backend is the service that the replicas call: a pool of workers behind a queue that survives a
// stall. It runs in this process and listens on its own host.
type backend struct {
	testbed.Backend
	host   *network.Host
	server testbed.Server

	workers  chan struct{}
	inFlight atomic.Int64

	mu       sync.Mutex
	arrivals []time.Time
}

const (
	defaultLatency = 5 * time.Millisecond
	workers        = 80 // far more than the load needs
)

func newBackend(h *network.Host, rpc bool) (*backend, error) {
	b := &backend{host: h, workers: make(chan struct{}, workers)}
	b.Set(testbed.Behavior{Latency: defaultLatency})
	b.server = testbed.Server{Handler: b.handle, GRPC: rpc, NoBody: true}
	return b, b.up()
}

// up starts the server.
func (b *backend) up() error {
	l, err := b.host.Listen(netip.AddrPortFrom(netip.IPv6Unspecified(), 8080))
	if err != nil {
		return err
	}
	b.server.Serve(l)
	return nil
}

// down stops the server immediately and closes its connections.
func (b *backend) down() { b.server.Stop() }

const (
	// grpcDrainTimeout is how long a draining gRPC server waits for its clients to disconnect. They
	// do so right after the last response, but a busy machine can delay that.
	grpcDrainTimeout = 10 * time.Second
	// httpDrainTimeout is shorter, because an HTTP server also waits for unused connections.
	httpDrainTimeout = 300 * time.Millisecond
)

// drain shuts the server down gracefully. It returns the number of requests that were still in
// flight at the drain timeout.
func (b *backend) drain() int {
	timeout := httpDrainTimeout
	if b.server.GRPC {
		timeout = grpcDrainTimeout
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	defer b.down()
	b.server.Drain(ctx)
	return int(b.inFlight.Load())
}

// handle ignores cancellation, so a request that has timed out keeps its worker.
func (b *backend) handle(ctx context.Context, path string) error {
	b.inFlight.Add(1)
	defer b.inFlight.Add(-1)
	b.mu.Lock()
	b.arrivals = append(b.arrivals, time.Now())
	b.mu.Unlock()
	b.workers <- struct{}{}
	defer func() { <-b.workers }()
	return b.Handle(context.WithoutCancel(ctx), path)
}

// requests returns the number of requests that arrived in [from, to).
func (b *backend) requests(from, to time.Time) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	n := 0
	for _, t := range b.arrivals {
		if !t.Before(from) && t.Before(to) {
			n++
		}
	}
	return n
}

// requestsPerSecond returns the number of requests in each whole second between two times.
func (b *backend) requestsPerSecond(from, to time.Time) (all []int) {
	for t := from; !t.Add(time.Second).After(to); t = t.Add(time.Second) {
		all = append(all, b.requests(t, t.Add(time.Second)))
	}
	return all
}
