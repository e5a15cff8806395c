package testbed

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/random"
)

// State is the condition of a Queue at one moment. The zero value is a stall.
type State struct {
	Share   float64 // fraction of its capacity; at 0 it stalls and keeps its queue
	Refuses bool    // it rejects all requests immediately
	Fails   float64 // probability of an immediate 503 that is unrelated to load
	Bug     bool    // those errors are 500, for which it is unclear whether a retry helps
	Loses   float64 // probability that a request is dropped without a response
}

// Down reports whether no request can succeed.
func (s State) Down() bool { return s.Refuses || s.Share == 0 || s.Fails >= 1 || s.Loses >= 1 }

// WarmingUp returns the state of a server that has completed a fraction of its warm-up, in which
// the capacity rises linearly from 30 %.
func WarmingUp(fraction float64) State { return State{Share: min(0.3+0.7*fraction, 1)} }

// The errors of a Queue.
var (
	ErrRefused = errors.New("the server refuses")
	ErrBug     = StatusError{Code: http.StatusInternalServerError}
	ErrDropped = errors.New("the server has dropped the request")
)

// IntegrationStep is the time step in which a Queue integrates work over a changing capacity.
const IntegrationStep = 5 * time.Millisecond

// A Span is the period in which a Queue works on a request.
type Span struct{ From, To time.Duration }

// A Queue models a server with bounded capacity: one worker behind a FIFO queue. Like many real
// servers it ignores cancellation, so a request that has timed out costs as much as any other.
// Rejected and dropped requests use no capacity.
//
// Set the exported fields and call Begin before the first request. All times count from Begin. The
// methods are safe for concurrent use.
type Queue struct {
	Capacity  float64    // requests per second
	MaxQueued int        // requests are rejected while more than this many are queued; 0 for no limit
	Rand      *rand.Rand // selects the requests that fail; nil for a random seed
	NoHistory bool       // record nothing for Arrived and Busy, so that the queue can run indefinitely

	// StateAt returns the state at a time, which may be in the future. Every stall must end. It is
	// called with the queue's lock held.
	StateAt func(time.Duration) State

	mu      sync.Mutex
	start   time.Time
	idleAt  time.Duration   // when the queue will be empty
	queued  []time.Duration // completion times of the queued requests, including the one in progress
	arrived []time.Duration
	busy    []Span
}

// Begin sets the origin of all times.
func (q *Queue) Begin(start time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.start = start
}

// Now returns the time since the origin.
func (q *Queue) Now() time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return time.Since(q.start)
}

// Handle is a Handler. It returns when the response is due or the client has given up.
func (q *Queue) Handle(ctx context.Context, _ string) error {
	due, err := q.Enqueue(q.Now())
	if errors.Is(err, ErrDropped) {
		<-ctx.Done()
	}
	if err != nil {
		return err
	}
	return Sleep(ctx, due-q.Now())
}

// Enqueue adds a request that arrives now, and returns when its response is due.
func (q *Queue) Enqueue(now time.Duration) (time.Duration, error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.NoHistory {
		q.arrived = append(q.arrived, now)
	}
	state := q.StateAt(now)
	if err := q.injectedError(state); err != nil {
		return 0, err
	}
	for len(q.queued) > 0 && q.queued[0] <= now {
		q.queued = q.queued[1:]
	}
	if q.MaxQueued > 0 && len(q.queued) > q.MaxQueued {
		return 0, ErrRefused
	}
	begin := max(now, q.idleAt)
	q.idleAt = q.completion(begin)
	q.queued = append(q.queued, q.idleAt)
	if !q.NoHistory {
		q.busy = append(q.busy, Span{begin, q.idleAt})
	}
	return q.idleAt, nil
}

// injectedError draws the error of a request that arrives in a state, or nil.
func (q *Queue) injectedError(s State) error {
	if q.Rand == nil {
		q.Rand = rand.New(rand.NewPCG(random.Uint64(), 0))
	}
	switch random := q.Rand.Float64(); {
	case s.Refuses:
		return ErrRefused
	case random < s.Fails && s.Bug:
		return ErrBug
	case random < s.Fails:
		return ErrRefused
	case random < s.Fails+s.Loses:
		return ErrDropped
	}
	return nil
}

// completion returns when a request is complete if the work on it begins at t.
func (q *Queue) completion(t time.Duration) time.Duration {
	left := float64(time.Second) / q.Capacity // at full capacity
	for ; ; t += IntegrationStep {
		share := q.StateAt(t).Share
		done := share * float64(IntegrationStep)
		if done >= left {
			return t + time.Duration(left/share)
		}
		left -= done
	}
}

// Arrived returns the sorted arrival times of all requests.
func (q *Queue) Arrived() []time.Duration {
	q.mu.Lock()
	arrived := slices.Clone(q.arrived)
	q.mu.Unlock()
	slices.Sort(arrived)
	return arrived
}

// Busy returns the periods of work on the accepted requests, in order. Some may be in the future.
func (q *Queue) Busy() []Span {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.Clone(q.busy)
}
