package testbed

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
)

// Arrivals returns the times of a Poisson process with the given rate per second, up to length. The
// result is reproducible; each stream of a seed is an independent process.
func Arrivals(seed uint64, stream int, rate float64, length time.Duration) []time.Duration {
	random := rand.New(rand.NewPCG(seed, uint64(stream)))
	var times []time.Duration
	for seconds := 0.0; ; {
		seconds += random.ExpFloat64() / rate
		at := time.Duration(seconds * float64(time.Second))
		if at >= length {
			return times
		}
		times = append(times, at)
	}
}

// An Event is an action at a time since the start of a run, such as the onset of a fault.
type Event struct {
	At time.Duration
	Do func()
}

// Drive generates open-loop load: it runs call(i) in a new goroutine at times[i] after start,
// whether or not earlier calls have returned. It stops when ctx ends, and waits for all calls.
//
// The goroutine that starts the calls also runs the events, so their order holds on a busy machine.
// Both lists must be sorted by time.
func Drive(ctx context.Context, start time.Time, times []time.Duration, call func(i int), events ...Event) {
	var calls sync.WaitGroup
	defer calls.Wait()
	reached := func(t time.Duration) bool { return ctx.Err() == nil && Sleep(ctx, time.Until(start.Add(t))) == nil }
	for next := 0; next < len(times) || len(events) > 0; {
		if len(events) > 0 && (next == len(times) || events[0].At <= times[next]) {
			if !reached(events[0].At) {
				return
			}
			events[0].Do()
			events = events[1:]
			continue
		}
		if !reached(times[next]) {
			return
		}
		i := next
		calls.Go(func() { call(i) })
		next++
	}
}

// DriveAtRate is like Drive, for a Poisson process with the given rate per second that begins at
// once and lasts until ctx ends.
func DriveAtRate(ctx context.Context, rate float64, call func()) {
	var calls sync.WaitGroup
	defer calls.Wait()
	if ctx.Err() != nil {
		return
	}
	calls.Go(call)
	for range arrival.Poisson(ctx, random.ExpFloat64, rate, arrival.Forever) {
		calls.Go(call)
	}
}

// Sleep waits for d. If ctx ends first, it returns the context's error.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Go runs f in a new goroutine, and returns a channel that is closed when f returns.
func Go(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}
