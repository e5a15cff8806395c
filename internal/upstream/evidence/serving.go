package evidence

import (
	"sync/atomic"
	"time"
)

// This file distinguishes an endpoint that fails some requests, such as those of one route or
// tenant, from one that fails them all. Only a success can do that, so the question is how long to
// wait for one.

const (
	// servingPeriod is how long a success alone vouches for an endpoint.
	servingPeriod = 5 * time.Second

	// A run of failures is tolerated up to runFactor times the longest recent run that a success
	// has ended. A time limit alone was rejected, because a busy process would send a dead server
	// thousands of requests.
	runFactor = 6

	// maxRunPeriod is the time without a success after which a run is an outage, however few its
	// failures are. A replica that gets a small share of the healthy calls waits many seconds for one.
	maxRunPeriod = 20 * time.Second

	runMemory = 32  // successes over which the longest run is forgotten
	runUnit   = 16  // units of runs.longest in one failure, so that a short run fades as slowly as a long one
	maxRun    = 1e6 // keeps runs.longest from overflowing

	// responseGaps is how long a full server may take for its next success, in multiples of the usual
	// time between two.
	responseGaps = 4
)

// runs counts failures in a row. Concurrent updates may lose a count, which does no harm. A success
// ends the current run, and lowers the longest. Both matter only within maxRunPeriod of a success.
type runs struct {
	current atomic.Int32
	since   atomic.Int64 // when the current run began
	longest atomic.Int32 // of the recent ones that a success has ended within maxRunPeriod; see runUnit
}

func (r *runs) add(now time.Duration) {
	length := r.current.Add(1)
	if length == 1 {
		r.since.Store(int64(now))
	}
}

// EndRun records the success of an attempt that began at the given time. Call it before Add.
func (r *Record) EndRun(began, now time.Duration) {
	run := r.runs.current.Load()
	longest := r.runs.longest.Load()
	if run == 0 && longest == 0 {
		return
	}
	if run > 0 && began < time.Duration(r.runs.since.Load()) {
		return // Requests that were in flight when an outage began prove nothing.
	}
	r.runs.current.Store(0)
	if !r.SucceededWithin(maxRunPeriod, now) {
		run = 0 // That was an outage.
	}
	r.runs.longest.Store(max(min(run, maxRun)*runUnit, longest-longest/runMemory-1))
}

// SucceededLately reports whether a success is recent enough to vouch for the endpoint.
func (r *Record) SucceededLately(now time.Duration) bool {
	return r.SucceededWithin(servingPeriod, now)
}

// ServesOthers reports whether the current run of failures is to be expected of an endpoint that
// still serves other requests.
func (r *Record) ServesOthers(now time.Duration) bool {
	return r.SucceededWithin(maxRunPeriod, now) && r.runs.current.Load() <= runFactor*r.runs.longest.Load()/runUnit
}

// MayBeFull reports whether a server that rejects requests is still working on others: its next
// success is not overdue, and one is in flight or has come between the rejections. It may reject
// hundreds in a row while all its slots are taken.
func (r *Record) MayBeFull(now time.Duration, inFlight int) bool {
	due := min(responseGaps*(r.Latency()+r.Gap()), servingPeriod)
	return r.SucceededWithin(due, now) && (inFlight > 0 || r.runs.longest.Load() >= runUnit)
}
