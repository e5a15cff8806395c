package main

import (
	"math"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
)

const (
	onset      = 5 * time.Second        // first part of the fault, in which clients detect it
	maxLatency = 500 * time.Millisecond // of a call that counts as recovered

	// minRecovered is how long a trial must end without a failed or delayed call. The last call alone
	// proves little, because it may go to one of the replicas that have already recovered.
	minRecovered = time.Second
)

// A result summarizes one run of a trial.
type result struct {
	course

	onsetRequests    int           // requests in the onset of the fault
	laterRequests    int           // requests in the rest of the fault
	retries          int           // retries during the fault
	recovery         time.Duration // from the end of the fault to the last failed or delayed call
	unrecovered      bool          // whether calls failed or were delayed until the trial ended
	calls, succeeded int           // calls from the start of the fault on
	maxLag           time.Duration // longest delay between a call's arrival and its start
}

// laterRate returns the requests per second in the rest of the fault, after its onset.
func (r result) laterRate() float64 {
	return float64(r.laterRequests) / (faultEnd - faultStart - onset).Seconds()
}

// recoverySeconds returns the recovery time, or +Inf if the trial ended before the recovery.
func (r result) recoverySeconds() float64 {
	if r.unrecovered {
		return math.Inf(1)
	}
	return r.recovery.Seconds()
}

// percentOfCalls returns the share that n has of the calls, or NaN if there are none.
func (r result) percentOfCalls(n int) float64 {
	if r.calls == 0 {
		return math.NaN()
	}
	return 100 * float64(n) / float64(r.calls)
}

// tally summarizes a trial. The outcomes and the requests must both be in order of time.
func tally(outcomes []trial.Outcome, requests []trial.Request) result {
	r := result{course: newCourse(outcomes, requests)}
	seen := make(map[trial.CallID]bool)
	for _, req := range requests {
		isRetry := req.Call != trial.NoCall && seen[req.Call]
		seen[req.Call] = true
		if req.At < faultStart || req.At >= faultEnd {
			continue
		}
		if req.At < faultStart+onset {
			r.onsetRequests++
		} else {
			r.laterRequests++
		}
		if isRetry {
			r.retries++
		}
	}
	for i, o := range outcomes {
		r.maxLag = max(r.maxLag, o.Lag)
		if o.At < faultStart {
			continue
		}
		r.calls++
		if !o.Failed {
			r.succeeded++
		}
		if o.At >= faultEnd && (o.Failed || o.Latency > maxLatency) {
			r.recovery = o.At - faultEnd
			r.unrecovered = o.At >= trialEnd-minRecovered || i == len(outcomes)-1
		}
	}
	return r
}
