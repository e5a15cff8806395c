package main

import "time"

const (
	onset      = 5 * time.Second        // first part of the fault, in which clients detect it
	maxLatency = 500 * time.Millisecond // of a call that counts as recovered

	// minRecovered is how long a trial must end without a failed or delayed call. The last call alone
	// proves little, because it may go to one of the replicas that have already recovered.
	minRecovered = time.Second
)

// An outcome records one call. Its lag and latency both count from the scheduled arrival.
type outcome struct {
	at           time.Duration // scheduled arrival, since the start of the trial
	lag, latency time.Duration
	failed       bool
}

// A result summarizes one trial.
type result struct {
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

// tally summarizes a trial. The outcomes and the requests must both be in order of time.
func tally(outcomes []outcome, requests []request) result {
	var r result
	seen := make(map[callID]bool)
	for _, req := range requests {
		isRetry := req.call != noCall && seen[req.call]
		seen[req.call] = true
		if req.at < faultStart || req.at >= faultEnd {
			continue
		}
		if req.at < faultStart+onset {
			r.onsetRequests++
		} else {
			r.laterRequests++
		}
		if isRetry {
			r.retries++
		}
	}
	for i, o := range outcomes {
		r.maxLag = max(r.maxLag, o.lag)
		if o.at < faultStart {
			continue
		}
		r.calls++
		if !o.failed {
			r.succeeded++
		}
		if o.at >= faultEnd && (o.failed || o.latency > maxLatency) {
			r.recovery = o.at - faultEnd
			r.unrecovered = o.at >= trialEnd-minRecovered || i == len(outcomes)-1
		}
	}
	return r
}
