package model

import "time"

// Sample is a reading of one endpoint's counters.
type Sample struct {
	Endpoint string
	Phi      Phi  // the dimmer now applied
	Ordered  bool // Phi is an operator's
	Implicit bool `json:",omitempty"` // the attempts are those of retry.Do without a breaker; not sent to stewards
	Sorts    bool // not all first attempts are admitted, and those of higher classes go first
	Mix      Mix  // of the first attempts since the last reading that found any
	Tag      uint64
	Timeout  time.Duration
	Totals   Totals
	Tagged   TagCounts
	Pushback Pushback // seen in the last PushbackTold
	Flow     Flow
	Place    Place
	Grounds  Grounds
}

// Grounds is the evidence for a Phi below 1 that the cluster has set, as its stewards sent it.
// A newly appointed steward takes it over together with the Phi.
type Grounds struct {
	Failures, Outcomes uint64
	Window             time.Duration // reaches back from now
	Latency            time.Duration // mean of the successes
}

// Totals are a member's cumulative counters for one endpoint. They only grow.
type Totals struct {
	Demand    uint64        // first tries wanted, before dimming
	OK        uint64        // attempts that succeeded
	OKLatency time.Duration // summed over OK, in whole microseconds; see LatencySince
	FailSlow  uint64        // timed out, or took over half the attempt timeout
	FailFast  uint64        // failed in any other way
	Retries   uint64        // retries finished
	RetriesOK uint64        // retries that succeeded

	// ProbeDemand measures for how long the member has wanted to send while the shared circuit breaker
	// was not closed, in ProbeDemandUnit per tick. Unlike Demand, it includes calls that wait.
	ProbeDemand uint64
}

// Flow holds further counters, which packages plan and avoid use in addition to the Totals.
type Flow struct {
	Sent     uint64 // attempts
	Need     uint64 // calls whose first try failed, or was dimmed
	Strained uint64 // successes that took longer than when all is well
	Denied   uint64 // retries that the budget did not pay for
	Waiting  uint64 // attempts under way now, but for those that wait by their nature; this and Late are the only numbers here that also fall
	Late     uint64 // those of them that have had no answer for clearly longer than they should take
}

// TagCounts counts only the attempts that were sent under one tag.
type TagCounts struct {
	Sent      uint64 // neutral outcomes are taken out again
	OK        uint64
	OKLatency time.Duration
	FailSlow  uint64
	FailFast  uint64
}

// Resolved returns the number of attempts whose outcome is known.
func (c TagCounts) Resolved() uint64 { return c.OK + c.FailSlow + c.FailFast }

// LatencyWrap is where summed latencies start again from zero, in microseconds. It is 285
// years, which a thousand calls in flight add up in a hundred days.
const LatencyWrap = 1 << 53

// LatencySince returns the difference between two readings of the same summed latency.
func LatencySince(now, was time.Duration) time.Duration {
	if d := now - was; d >= 0 {
		return d
	}
	return now - was + LatencyWrap*time.Microsecond
}

// Place describes how a member uses an endpoint. The zero Place is that of a service without
// zones.
type Place struct {
	Zone     string  // the member's
	Capacity float64 // requests a second, as configured; 0: unknown
	Target   uint16  // stands for the server that is called; 0: unknown
	Away     bool    // the member is at home elsewhere: what it sends here is diverted
	Yields   bool    // the member's sheddable calls give way to critical-plus calls from other zones
}
