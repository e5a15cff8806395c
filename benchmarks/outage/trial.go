package main

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
)

const (
	serviceTime = 20 * time.Millisecond // of each successful request
	warmUp      = 5 * time.Second       // healthy traffic before the fault
	coolDown    = 15 * time.Second      // healthy traffic after the fault
)

// A fault is a period in which the server misbehaves.
type fault struct {
	name     string
	duration time.Duration
	trial.Fault
}

var (
	stop   = trial.Fault{Refuses: true}
	reject = trial.Fault{ErrorRatio: 1, Status: http.StatusBadGateway}
)

// faults are the columns of the tables. The last one is the long outage.
var faults = []fault{
	{"restart, 2 s", 2 * time.Second, stop},
	{"restart, 5 s", 5 * time.Second, stop},
	{"502 or UNAVAILABLE, 3 s", 3 * time.Second, reject},
	{"pause, 3 s", 3 * time.Second, trial.Fault{Hangs: true}},
	{"outage, 30 s", 30 * time.Second, stop},
}

func (f fault) trialLength() time.Duration { return warmUp + f.duration + coolDown }

// A phase says when a call arrived, relative to the fault.
type phase int

const (
	before phase = iota
	during
	after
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

// runTrial makes a call at each of the given times, whether or not earlier calls have returned,
// against a new server that suffers the fault.
func runTrial(ctx context.Context, c client, f fault, times []time.Duration) (result, error) {
	s, err := trial.NewServer(ctx, c.protocol == overGRPC, serviceTime, 0)
	if err != nil {
		return result{}, err
	}
	defer s.Close()
	call, closeClient, err := c.open(s)
	if err != nil {
		return result{}, err
	}
	defer closeClient()

	schedule := trial.Schedule{Arrivals: times, Fault: f.Fault, From: warmUp, To: warmUp + f.duration}
	outcomes, requests, err := schedule.Run(ctx, s, func(int) trial.Caller { return call })
	return tally(f, outcomes, requests), err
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

func tally(f fault, outcomes []trial.Outcome, requests []trial.Request) result {
	var r result
	for _, req := range requests {
		if req.Refused || req.Call != trial.NoCall && f.phaseAt(outcomes[req.Call-1].At) == during {
			r.requests++
		}
	}
	var latencies []time.Duration
	for _, o := range outcomes {
		r.maxLag = max(r.maxLag, o.Lag)
		if f.phaseAt(o.At) == during {
			latencies = append(latencies, o.Latency)
		}
		if !o.Failed {
			continue
		}
		r.failed++
		switch f.phaseAt(o.At) {
		case before:
		case during:
			r.failedDuring++
			r.timeToFailure += o.Latency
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
