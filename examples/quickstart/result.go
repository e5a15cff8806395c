package main

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// outcome has the figures of one incident. Calls count from the start of the fault.
type outcome struct {
	Calls        int     `json:"calls"`
	Failed       int     `json:"failed"`
	AttemptsDown int     `json:"attempts_down"` // requests that reached the server during its fault
	RetriesDown  int     `json:"retries_down"`  // of these, the ones whose call had been there before
	MeanS        float64 `json:"mean_s"`        // mean duration of the calls, including those that failed
}

// result has the figures of a run. Those at the top level describe the stall.
type result struct {
	outcome
	Outage   outcome `json:"outage"`
	Failover outcome `json:"failover"`

	title            string
	Name             string   `json:"name"`
	Amplification    float64  `json:"amplification"` // requests per call, from the start of the stall to 10 s after its end
	Goodput          float64  `json:"goodput"`       // share of the calls that succeeded, from the start of the stall to the end
	RecoveryS        *float64 `json:"recovery_s"`    // from the end of the stall until 97 % of the calls of 5 s succeed; null: never
	Peak             float64  `json:"peak"`          // most requests in any second after the stall, divided by the capacity
	ThrottledRetries int64    `json:"retries_while_dimmed"`
	Refused          int64    `json:"refused"`           // calls that failed because a breaker or the cluster refused an attempt
	Unexplained      int64    `json:"unexplained"`       // of these, calls whose error lacks the source, the evidence or its age
	RefusedSpans     int64    `json:"refused_spans"`     // spans of refused calls; there should be one for each
	UnexplainedSpans int64    `json:"unexplained_spans"` // of these, spans that lack the source, the evidence or its age
	LateMS           float64  `json:"late_ms"`           // longest delay in starting a call, which is the measurement error
}

func (v *service) outcome() outcome {
	v.mu.Lock()
	defer v.mu.Unlock()
	ok, all := v.countCalls(v.fault.from, v.traffic.to)
	var total time.Duration
	for _, c := range v.calls {
		if c.due >= v.fault.from {
			total += c.done - c.due
		}
	}
	return outcome{
		Calls: all, Failed: all - ok, MeanS: testbed.Round(total.Seconds() / float64(max(all, 1))),
		AttemptsDown: testbed.Count(v.arrived, v.fault.from, v.fault.to),
		RetriesDown:  testbed.Count(v.retried, v.fault.from, v.fault.to),
	}
}

// countCalls counts the calls that were due in a period. The caller holds v.mu.
func (v *service) countCalls(from, to time.Duration) (ok, all int) {
	for _, c := range v.calls {
		if c.due >= from && c.due < to {
			all++
			if c.ok {
				ok++
			}
		}
	}
	return ok, all
}

// result must be called after all calls have ended.
func (r *run) result(s settings) result {
	v := r.services[stallIncident]
	res := result{
		title: r.title, Name: r.name,
		outcome: v.outcome(), Outage: r.services[outageIncident].outcome(), Failover: r.services[failoverIncident].outcome(),
		ThrottledRetries: v.tally.throttledRetries.Load(),
		Refused:          v.tally.refused.Load(), Unexplained: v.tally.unexplained.Load(),
		RefusedSpans: v.tally.spans.Failed.Load(), UnexplainedSpans: v.tally.spans.UnexplainedFailure.Load(),
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	settled := min(v.fault.to+10*time.Second, v.traffic.to)
	_, calls := v.countCalls(v.fault.from, settled)
	res.Amplification = testbed.Ratio(testbed.Count(v.arrived, v.fault.from, settled), calls)
	res.Goodput = testbed.Ratio(res.Calls-res.Failed, res.Calls)
	res.Peak = testbed.Round(testbed.Peak(v.arrived, time.Second, v.fault.to+time.Second, v.traffic.to) / s.capacity)
	res.RecoveryS = testbed.Recovery(v.fault.to, v.traffic.to, v.countCalls)
	for _, v := range r.services {
		res.LateMS = max(res.LateMS, float64(v.late.Microseconds())/1000)
	}
	return res
}
