package testbed

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/random"
)

// Behavior determines how a Backend responds. The zero value responds at once with success.
type Behavior struct {
	Latency time.Duration // of a successful response

	TailRatio   float64 // probability that a successful response takes TailLatency instead
	TailLatency time.Duration

	ErrorRatio   float64 // probability that a request fails
	ErrorStatus  int     // HTTP status of a failed request; 0 means 503
	ErrorLatency time.Duration

	StalledUntil time.Time // requests are held until then, and processed afterwards
}

// A Backend models a server with unlimited capacity, whose behavior can change while it runs. The
// zero value is ready to use, and the methods are safe for concurrent use.
type Backend struct {
	Rand *rand.Rand // selects the slow and the failed requests; nil for a random seed

	mu       sync.Mutex
	behavior Behavior
	changed  chan struct{} // closed by the next Update; nil until a request is held
}

// Update changes the behavior, also for the requests that a stall holds.
func (b *Backend) Update(change func(*Behavior)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	change(&b.behavior)
	if b.changed != nil {
		close(b.changed)
		b.changed = nil
	}
}

// Set replaces the behavior.
func (b *Backend) Set(behavior Behavior) { b.Update(func(old *Behavior) { *old = behavior }) }

// Stall holds all requests until d from now. Stall(0) ends a stall.
func (b *Backend) Stall(d time.Duration) {
	b.Update(func(behavior *Behavior) { behavior.StalledUntil = time.Now().Add(d) })
}

// Handle is a Handler. If ctx ends first, it responds with 504: a gRPC server knows the deadline,
// so this response can overtake the client's own timeout.
func (b *Backend) Handle(ctx context.Context, _ string) error {
	b.awaitEndOfStall(ctx)
	latency, err := b.drawResponse()
	if ctx.Err() != nil || latency > 0 && Sleep(ctx, latency) != nil {
		return StatusError{Code: http.StatusGatewayTimeout}
	}
	return err
}

func (b *Backend) awaitEndOfStall(ctx context.Context) {
	for ctx.Err() == nil {
		b.mu.Lock()
		left := time.Until(b.behavior.StalledUntil)
		if left > 0 && b.changed == nil {
			b.changed = make(chan struct{})
		}
		changed := b.changed
		b.mu.Unlock()
		if left <= 0 {
			return
		}
		select {
		case <-time.After(left):
		case <-changed:
		case <-ctx.Done():
		}
	}
}

// drawResponse returns the latency and the error of a request.
func (b *Backend) drawResponse() (time.Duration, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.Rand == nil {
		b.Rand = rand.New(rand.NewPCG(random.Uint64(), 0))
	}
	switch v, random := b.behavior, b.Rand.Float64(); {
	case random < v.ErrorRatio:
		return v.ErrorLatency, StatusError{Code: cmp.Or(v.ErrorStatus, http.StatusServiceUnavailable)}
	case random < v.ErrorRatio+v.TailRatio:
		return v.TailLatency, nil
	default:
		return v.Latency, nil
	}
}
