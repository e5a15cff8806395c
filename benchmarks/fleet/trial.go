package main

import (
	"context"
	"math/rand/v2"
	"sync"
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

// An arrival schedules one call.
type arrival struct {
	at      time.Duration // since the start of the trial
	replica int
}

// arrivals returns a Poisson process with the given rate per second, up to length. The times do not
// depend on the number of replicas, so fleets of all sizes get the same load.
func arrivals(seed uint64, rate float64, replicas int, length time.Duration) []arrival {
	targets := rand.New(rand.NewPCG(seed, 1))
	var all []arrival
	for _, at := range testbed.Arrivals(seed, 0, rate, length) {
		all = append(all, arrival{at, targets.IntN(replicas)})
	}
	return all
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

	// One goroutine starts the calls and switches the fault, so their order holds on a busy machine.
	var calls sync.WaitGroup
	schedule := arrivals(t.seed, t.rate, t.replicas, trialEnd)
	outcomes := make([]outcome, len(schedule))
	start, next := time.Now(), 0
	play := func(until time.Duration) {
		for ; next < len(schedule) && schedule[next].at < until && ctx.Err() == nil; next++ {
			id, a, o := callID(next+1), schedule[next], &outcomes[next]
			due := start.Add(a.at)
			_ = testbed.Sleep(ctx, time.Until(due))
			calls.Go(func() {
				ctx, cancel := context.WithDeadline(withCallID(ctx, id), due.Add(deadline))
				defer cancel()
				o.at, o.lag = a.at, time.Since(due)
				o.failed = f.replicas[a.replica](ctx) != nil
				o.latency = time.Since(due)
			})
		}
		_ = testbed.Sleep(ctx, time.Until(start.Add(until)))
	}
	play(faultStart)
	s.inject(t.fault)
	play(faultEnd)
	if err = s.restore(ctx); err == nil {
		play(trialEnd)
	}
	calls.Wait()
	return tally(outcomes, s.log.since(start)), err
}
