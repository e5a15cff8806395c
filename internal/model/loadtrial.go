package model

import "time"

// TrialPhase is the phase of a trial that tells an overloaded endpoint from one that is slow at any
// load: the fleet lowers its load, and watches whether the latency follows. Busy members run the trial
// in their limiters, and the aggregators run it for quiet members. The two have different evidence.
//
//	from        to          in a limiter                     at an aggregator
//	no trial    Measuring   the endpoint's queue overflows   throttling begins
//	Measuring   Helped      latency stays within the target  throttling ends, and with it the trial
//	Measuring   DidNotHelp  TrialTimeouts have passed        only the throughput has fallen by then
//	Helped      Measuring   the queue overflows again
//	DidNotHelp  Helped      latency stays within the target  latency halves, which ends the trial
//	any         no trial    the limit expires                the endpoint stalls, or the result expires
type TrialPhase uint8

// The phases of a trial.
const (
	Measuring  TrialPhase = iota // the load is lower, and the result is open
	Helped                       // load was the cause, so it stays lower
	DidNotHelp                   // the latency is accepted as the baseline
)

// TrialTimeouts is the time, in caller timeouts, that a lower load needs to drain a queue.
const TrialTimeouts = 4

// TrialResultTime returns how long the result of a trial applies, given the caller timeout. That
// bounds the harm of a wrong result.
func TrialResultTime(timeout time.Duration) time.Duration { return 30 * max(timeout, time.Second) }
