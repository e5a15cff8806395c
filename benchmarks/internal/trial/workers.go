package trial

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A workerPool models a fixed number of workers behind an unbounded FIFO queue. It ignores
// cancellation, so a request whose client has left costs as much as any other.
//
// The pool books each worker's time in advance, so it needs no goroutines, and a backlog does not
// outlive the server. A testbed.Queue has only one worker, and must know when its stall will end.
type workerPool struct {
	serviceTime time.Duration // mean

	mu     sync.Mutex
	random *rand.Rand
	idleAt []time.Time // when each worker will have finished the requests that are booked
	paused bool
	held   []chan<- time.Time // in order of arrival; each receives when its response is due
}

func newWorkerPool(c Capacity, random *rand.Rand) *workerPool {
	return &workerPool{serviceTime: c.ServiceTime, random: random, idleAt: make([]time.Time, c.Workers)}
}

// serve returns when a worker has finished the request, or with an error when ctx ends.
func (p *workerPool) serve(ctx context.Context) error {
	select {
	case due := <-p.enqueue():
		return testbed.Sleep(ctx, time.Until(due))
	case <-ctx.Done():
		return ctx.Err()
	}
}

// enqueue adds a request. The channel receives the time at which its response is due.
func (p *workerPool) enqueue() <-chan time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	due := make(chan time.Time, 1)
	if p.paused {
		p.held = append(p.held, due)
		return due
	}
	due <- p.book(time.Now())
	return due
}

// pause holds the requests that arrive from now on. The workers still finish the earlier ones.
func (p *workerPool) pause() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.paused = true
}

// resume passes the held requests to the workers, ahead of all later ones.
func (p *workerPool) resume() {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := time.Now()
	for _, due := range p.held {
		due <- p.book(now)
	}
	p.held = nil
	p.paused = false
}

// book gives a request to the worker that is idle first, and returns when it will be finished. The
// work takes between 0.5 and 1.5 times the mean service time. The caller must hold mu.
func (p *workerPool) book(now time.Time) time.Time {
	start := slices.MinFunc(p.idleAt, time.Time.Compare)
	worker := slices.IndexFunc(p.idleAt, start.Equal)
	if start.Before(now) {
		start = now
	}
	work := time.Duration((0.5 + p.random.Float64()) * float64(p.serviceTime))
	p.idleAt[worker] = start.Add(work)
	return p.idleAt[worker]
}
