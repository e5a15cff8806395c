package main

import (
	"context"
	"encoding/json"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// sampleInterval is the time between two samples of the server's load or the client's memory.
const sampleInterval = 100 * time.Millisecond

// A loadSample is the server's load since the previous sample.
type loadSample struct {
	At   time.Duration
	Peak int // requests in flight, including those that wait for a worker
}

// A workerPool is a server with a fixed number of workers behind an unbounded FIFO queue. It skips
// the requests whose clients leave while they are queued.
type workerPool struct {
	workers chan struct{}

	mu             sync.Mutex
	inFlight, peak int
}

func (p *workerPool) handle(ctx context.Context, _ string) error {
	p.add(1)
	defer p.add(-1)
	select {
	case p.workers <- struct{}{}:
		time.Sleep(serviceTime)
		<-p.workers
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (p *workerPool) add(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inFlight += n
	p.peak = max(p.peak, p.inFlight)
}

// takePeak returns the highest number of requests in flight since its previous call.
func (p *workerPool) takePeak() (highest int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	highest, p.peak = p.peak, p.inFlight
	return highest
}

// serveLoad is the server's process. It prints each sample at once, because it will be killed. If
// the parent dies instead, the broken pipe ends it.
func serveLoad(ctx context.Context, j job, out *json.Encoder) error {
	pool := workerPool{workers: make(chan struct{}, j.Scenario.workers())}
	s := testbed.Server{Addr: j.Addr, Handler: pool.handle}
	if err := s.Start(ctx); err != nil {
		return err
	}
	defer s.Close()
	for testbed.Sleep(ctx, sampleInterval) == nil {
		if err := out.Encode(loadSample{At: time.Since(j.Start), Peak: pool.takePeak()}); err != nil {
			return err
		}
	}
	return ctx.Err()
}
