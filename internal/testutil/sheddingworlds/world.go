// Package sheddingworlds draws worlds in which a server rejects a part of its requests, for tests and
// benchmarks in virtual time.
//
// For 30 s, the server can serve only 50 to 80 % of 20 to 150 calls a second. It rejects either its
// excess or requests at random. A world also draws a latency of 20 to 150 ms and a deadline of 1 to 10 s.
// A seed fixes a world and its calls, but not the timing of gossip or the clients' random numbers.
package sheddingworlds

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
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

// settling is how long a fleet may take to adapt to the fault, and to its end.
const settling = 10 * time.Second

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

	// These replace the usual values unless they are zero.
	Status      int           // of a rejection; otherwise 503
	Served      float64       // the share of the calls that the server can serve; otherwise drawn
	Deadline    time.Duration // of a call; otherwise drawn; negative means none
	Slowdown    float64       // the multiple of the latency during the fault; otherwise 1
	Utilization float64       // the share of the capacity that the calls use without the fault; otherwise 0.25
}

// A Result describes the calls of a world. Its shares are in percent.
type Result struct {
	Failed  float64 // of the calls that begin during the fault
	Load    float64 // requests that arrive during the fault, for each of those calls
	Settled float64 // Failed without the first ten seconds

	// SlowBefore and SlowAfter are the calls that fail, or take 250 ms longer than twice the median latency.
	// They are those of the ten seconds before the fault, and of the ten that begin ten seconds after it.
	SlowBefore, SlowAfter float64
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
		mean.Settled += r.Settled / float64(len(results))
		mean.SlowBefore += r.SlowBefore / float64(len(results))
		mean.SlowAfter += r.SlowAfter / float64(len(results))
	}
	return mean
}

// Limit returns the percentage of the calls that even a client which knows the future must lose. Such a
// client uses the fault's whole capacity for the calls whose deadlines come before its end.
func (s Sample) Limit() (mean float64) {
	if s.Random || s.Deadline < 0 {
		return 0
	}
	for i := range s.Worlds {
		w := draw(s.FirstSeed+uint64(i), s.Fault)
		canWait := w.deadline.Seconds() / (end - onset).Seconds()
		mean += 100 * max(1-canWait-w.served, 0) / float64(s.Worlds)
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
	w := world{
		Fault: f, seed: seed, rate: between(20, 150), served: between(0.5, 0.8),
		latency:  time.Duration(between(20, 150) * float64(time.Millisecond)),
		deadline: time.Duration(between(1, 10) * float64(time.Second)),
	}
	w.served = cmp.Or(f.Served, w.served)
	w.deadline = cmp.Or(f.Deadline, w.deadline)
	return w
}

func inFault(at time.Duration) bool { return onset <= at && at < end }

// drive spreads the calls of the server's world over the replicas.
func (s *Server) drive(ctx context.Context, replicas []Client) Result {
	last := end + s.deadline
	if s.Utilization > 0 { // Only a nearly full server takes long to work off a backlog.
		last = end + 2*settling
	}
	times := testbed.Arrivals(s.seed, 0, s.rate, last)
	failed, slow := make([]bool, len(times)), make([]bool, len(times))
	testbed.Drive(ctx, s.start, times, func(i int) {
		began := time.Now()
		failed[i] = s.call(ctx, replicas[int(times[i]%time.Duration(len(replicas)))]) != nil // The arrival time is random.
		slow[i] = failed[i] || time.Since(began) > 2*s.latency+250*time.Millisecond
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	return Result{
		Failed:     percent(failed, times, onset, end),
		Load:       float64(s.requests) / float64(testbed.Count(times, onset, end)),
		Settled:    percent(failed, times, onset+settling, end),
		SlowBefore: percent(slow, times, onset-settling, onset),
		SlowAfter:  percent(slow, times, end+settling, end+2*settling),
	}
}

func (s *Server) call(ctx context.Context, replica Client) error {
	if s.deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, s.deadline)
		defer cancel()
	}
	if s.FailFast {
		ctx = retry.WithFailFast(ctx)
	}
	return replica(ctx)
}

// percent returns the share of the marked calls among those that begin in a period, or 0 if none does.
func percent(marked []bool, times []time.Duration, from, until time.Duration) float64 {
	count := 0
	for i, at := range times {
		if marked[i] && from <= at && at < until {
			count++
		}
	}
	return 100 * float64(count) / float64(max(testbed.Count(times, from, until), 1))
}
