package affinity

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
)

const (
	workers     = 4
	cacheSize   = 150
	hitLatency  = 20 * time.Millisecond
	missLatency = 100 * time.Millisecond
	slowdown    = 5
)

// pod is a gRPC server with a few workers and a cache that evicts the least recently used key.
type pod struct {
	testpb.UnimplementedTestServiceServer
	listener *bufconn.Listener
	workers  chan struct{}

	hangs, slow            atomic.Bool
	requests, hits, misses atomic.Int64

	mu    sync.Mutex
	cache []string // the most recently used key is last
}

func startPod(tb testing.TB) *pod {
	p := &pod{listener: bufconn.Listen(16 << 10), workers: make(chan struct{}, workers)}
	server := grpc.NewServer()
	testpb.RegisterTestServiceServer(server, p)
	go server.Serve(p.listener)
	tb.Cleanup(server.Stop)
	return p
}

// UnaryCall serves the key in the request's payload. A request can be canceled until it has a worker.
func (p *pod) UnaryCall(ctx context.Context, r *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	p.requests.Add(1)
	free := p.workers
	if p.hangs.Load() {
		free = nil
	}
	select {
	case free <- struct{}{}:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	latency := p.lookUp(string(r.GetPayload().GetBody()))
	if p.slow.Load() {
		latency *= slowdown
	}
	time.Sleep(latency)
	<-p.workers
	return &testpb.SimpleResponse{}, nil
}

// lookUp puts a key into the cache, and returns how long its request takes.
func (p *pod) lookUp(key string) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := slices.Index(p.cache, key); i >= 0 {
		p.hits.Add(1)
		p.cache = append(slices.Delete(p.cache, i, i+1), key)
		return hitLatency
	}
	p.misses.Add(1)
	if len(p.cache) == cacheSize {
		p.cache = p.cache[1:]
	}
	p.cache = append(p.cache, key)
	return missLatency
}

func (p *pod) resetCounts() {
	p.requests.Store(0)
	p.hits.Store(0)
	p.misses.Store(0)
}
