package main

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	deadline       = 10 * time.Second // of each call, from its arrival
	attemptTimeout = time.Second      // of each attempt, with every client

	// These times count from the start of a trial.
	faultStart = 8 * time.Second
	faultEnd   = faultStart + 20*time.Second
	trialEnd   = faultEnd + 6*time.Second
)

// A trial is one fleet that calls one server through one fault.
type trial struct {
	protocol protocol
	fault    fault
	client   client
	replicas int
	rate     float64 // calls per second of the whole fleet
	seed     uint64
}

// arrivals returns the times of a Poisson process with the given rate per second, up to length, and
// the replica that makes each call. The times do not depend on the number of replicas, so fleets of
// all sizes get the same load.
func arrivals(seed uint64, rate float64, size int, length time.Duration) (times []time.Duration, replicas []int) {
	times = testbed.Arrivals(seed, 0, rate, length)
	random := rand.New(rand.NewPCG(seed, 1))
	for range times {
		replicas = append(replicas, random.IntN(size))
	}
	return times, replicas
}

// run starts each call on schedule, whether or not earlier calls have returned.
func (t trial) run(ctx context.Context) (result, error) {
	s, err := newServer(ctx, t.protocol, t.seed)
	if err != nil {
		return result{}, err
	}
	defer s.Close()
	f, err := openFleet(ctx, t.client, s, t.replicas)
	if err != nil {
		return result{}, err
	}
	defer f.close()

	times, replicas := arrivals(t.seed, t.rate, t.replicas, trialEnd)
	outcomes := make([]outcome, len(times))
	start := time.Now()
	call := func(i int) {
		due, o := start.Add(times[i]), &outcomes[i]
		ctx, cancel := context.WithDeadline(withCallID(ctx, callID(i+1)), due.Add(deadline))
		defer cancel()
		o.at, o.lag = times[i], time.Since(due)
		o.failed = f.replicas[replicas[i]](ctx) != nil
		o.latency = time.Since(due)
	}
	testbed.Drive(ctx, start, times, call,
		testbed.Event{At: faultStart, Do: func() { s.inject(t.fault) }},
		testbed.Event{At: faultEnd, Do: func() { err = s.restore(ctx) }})
	return tally(outcomes, s.log.since(start)), err
}
