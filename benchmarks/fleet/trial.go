package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	attemptTimeout = time.Second // of gobreaker's clients, and of those named -timeout

	// These times count from the start of a trial.
	faultStart = 8 * time.Second
	faultEnd   = faultStart + 20*time.Second
	trialEnd   = faultEnd + 6*time.Second
)

// A setup describes a trial: one fleet that calls one server through one fault.
type setup struct {
	protocol protocol
	fault    fault
	client   client
	replicas int
	rate     float64 // calls per second of the whole fleet
	seed     uint64
}

// name identifies the trial. All its runs have the same name.
func (t setup) name() string {
	return fmt.Sprintf("%s, %s, %s, -n %d", t.protocol, t.fault, t.client, t.replicas)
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

// run starts each call on schedule, whether or not earlier calls have returned. The members
// are empty unless the client gossips.
func (t setup) run(ctx context.Context, members []*gossip.Cluster) (result, error) {
	s, err := trial.NewServerWithCapacity(ctx, t.protocol.grpc, t.fault.capacity(t.rate), t.seed)
	if err != nil {
		return result{}, err
	}
	defer s.Close()
	f, err := openFleet(t, s, members)
	if err != nil {
		return result{}, err
	}
	defer f.close()

	times, replicas := arrivals(t.seed, t.rate, t.replicas, trialEnd)
	schedule := trial.Schedule{Arrivals: times, Fault: t.fault.Fault, From: faultStart, To: faultEnd}
	outcomes, requests, err := schedule.Run(ctx, s, func(i int) trial.Caller { return f.replicas[replicas[i]] })
	return tally(outcomes, requests), err
}
