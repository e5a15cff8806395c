// Package sheddingworlds draws worlds in which a server rejects a part of its requests, for tests and
// benchmarks in virtual time.
//
// For 30 s, the server can serve only 50 to 80 % of 20 to 150 calls a second. It rejects either its
// excess or requests at random. A world also draws a latency of 20 to 150 ms and a deadline of 1 to 10 s.
// A seed fixes a world and its calls, but not the timing of gossip or the clients' random numbers.
package sheddingworlds

import (
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

// The fault lasts from onset to end, counted from the first call.
const (
	onset = 20 * time.Second
	end   = onset + 30*time.Second
)

// These spreads give latencies whose 95th percentile is 1.4 and 3.7 times their median.
const (
	UsualSpread = 0.2
	WideSpread  = 0.8
)

// A Fault is what makes the server reject requests, and how the callers are configured.
type Fault struct {
	Random        bool    // requests fail by chance, whatever the load
	RejectionCost float64 // the work for a rejection, as a share of that for a request
	Spread        float64 // the standard deviation of the logarithm of the latency
	FailFast      bool    // calls use retry.WithFailFast
}

// A Result describes the calls that begin during the fault.
type Result struct {
	Failed float64 // in percent
	Load   float64 // requests that arrive during the fault, for each of those calls
}

// A Sample is a range of worlds with the same fault.
type Sample struct {
	Fault
	FirstSeed uint64
	Worlds    int
}

// Mean returns the mean result of a fleet. The worlds run at the same time as different services, so
// that one cluster serves them all.
func (s Sample) Mean(t testing.TB, fleet Fleet) (mean Result) {
	results := make([]Result, s.Worlds)
	var running sync.WaitGroup
	for i := range results {
		w := draw(s.FirstSeed+uint64(i), s.Fault)
		server := &Server{world: w, start: time.Now(), rand: rand.New(rand.NewPCG(w.seed, 1))}
		replicas := fleet(t, fmt.Sprint("service", i), server)
		running.Go(func() { results[i] = server.drive(t.Context(), replicas) })
	}
	running.Wait()
	for _, r := range results {
		mean.Failed += r.Failed / float64(len(results))
		mean.Load += r.Load / float64(len(results))
	}
	return mean
}

// A world is one service with its traffic.
type world struct {
	Fault
	seed              uint64
	rate              float64 // calls a second of all replicas
	served            float64 // the share of the calls that the server can serve during the fault
	latency, deadline time.Duration
}

func draw(seed uint64, f Fault) world {
	r := rand.New(rand.NewPCG(seed, 0))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	return world{
		Fault: f, seed: seed, rate: between(20, 150), served: between(0.5, 0.8),
		latency:  time.Duration(between(20, 150) * float64(time.Millisecond)),
		deadline: time.Duration(between(1, 10) * float64(time.Second)),
	}
}

func inFault(at time.Duration) bool { return onset <= at && at < end }

// drive spreads the calls of the server's world over the replicas.
func (s *Server) drive(ctx context.Context, replicas []Client) Result {
	times := testbed.Arrivals(s.seed, 0, s.rate, end+s.deadline)
	var failed atomic.Int32
	testbed.Drive(ctx, s.start, times, func(i int) {
		ctx, cancel := context.WithTimeout(ctx, s.deadline)
		defer cancel()
		if s.FailFast {
			ctx = retry.WithFailFast(ctx)
		}
		call := replicas[int(times[i]%time.Duration(len(replicas)))] // The arrival time is random.
		err := call(ctx)
		if err != nil && inFault(times[i]) {
			failed.Add(1)
		}
	})
	calls := float64(testbed.Count(times, onset, end))
	s.mu.Lock()
	defer s.mu.Unlock()
	return Result{Failed: 100 * float64(failed.Load()) / calls, Load: float64(s.requests) / calls}
}
