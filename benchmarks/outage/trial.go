package main

import (
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	deadline = 10 * time.Second // of each call, from its arrival
	warmUp   = 5 * time.Second  // healthy traffic before the fault
	coolDown = 15 * time.Second // healthy traffic after the fault
)

// A fault is a period in which the server misbehaves.
type fault struct {
	name     string
	duration time.Duration
	inject   func(*server)
}

// faults are the columns of the tables. The last one is the long outage.
var faults = []fault{
	{"restart, 2 s", 2 * time.Second, (*server).Stop},
	{"restart, 5 s", 5 * time.Second, (*server).Stop},
	{"502 or UNAVAILABLE, 3 s", 3 * time.Second, (*server).reject},
	{"pause, 3 s", 3 * time.Second, (*server).pause},
	{"outage, 30 s", 30 * time.Second, (*server).Stop},
}

func (f fault) trialLength() time.Duration { return warmUp + f.duration + coolDown }

// A phase says when a call arrived, relative to the fault. Requests carry their call's phase, so
// that the server can attribute retries to it.
type phase string

const (
	before phase = "before"
	during phase = "during"
	after  phase = "after"
)

func (f fault) phaseAt(t time.Duration) phase {
	switch {
	case t < warmUp:
		return before
	case t < warmUp+f.duration:
		return during
	}
	return after
}

// An outcome records one call. Its lag and latency both count from the scheduled arrival.
type outcome struct {
	phase        phase
	lag, latency time.Duration
	failed       bool
}

// runTrial makes a call at each of the given times, whether or not earlier calls have returned,
// against a new server that suffers the fault.
func runTrial(ctx context.Context, c client, f fault, times []time.Duration) (result, error) {
	s, err := newServer(ctx, c.protocol)
	if err != nil {
		return result{}, err
	}
	defer s.Close()
	call, closeClient, err := c.open(s)
	if err != nil {
		return result{}, err
	}
	defer closeClient()

	outcomes := make([]outcome, len(times))
	start := time.Now()
	makeCall := func(i int) {
		arrival, o := start.Add(times[i]), &outcomes[i]
		ctx, cancel := context.WithDeadline(ctx, arrival.Add(deadline))
		defer cancel()
		o.phase, o.lag = f.phaseAt(times[i]), time.Since(arrival)
		o.failed = call(ctx, o.phase) != nil
		o.latency = time.Since(arrival)
	}
	testbed.Drive(ctx, start, times, makeCall,
		testbed.Event{At: warmUp, Do: func() { f.inject(s) }},
		testbed.Event{At: warmUp + f.duration, Do: func() { err = s.restore(ctx) }})
	return tally(outcomes, int(s.requests.Load())), err
}

// A result summarizes one trial.
type result struct {
	failed      int           // calls that failed, in any phase
	failedAfter int           // calls that arrived after the fault and failed
	maxLag      time.Duration // longest delay between a call's arrival and its start

	// The remaining fields cover only the calls that arrived during the fault.
	calls, requests, failedDuring int
	p99                           time.Duration // by nearest rank, including failed calls
	timeToFailure                 time.Duration // sum over the failed calls
}

func tally(outcomes []outcome, requests int) result {
	r := result{requests: requests}
	var latencies []time.Duration
	for _, o := range outcomes {
		r.maxLag = max(r.maxLag, o.lag)
		if o.phase == during {
			latencies = append(latencies, o.latency)
		}
		if !o.failed {
			continue
		}
		r.failed++
		switch o.phase {
		case before:
		case during:
			r.failedDuring++
			r.timeToFailure += o.latency
		case after:
			r.failedAfter++
		}
	}
	if r.calls = len(latencies); r.calls > 0 {
		slices.Sort(latencies)
		r.p99 = latencies[(99*r.calls+99)/100-1]
	}
	return r
}
