package main

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// report has the figures of an incident.
type report struct {
	Scenario string        `json:"scenario"`
	Members  int           `json:"members"`
	Seed     uint64        `json:"seed"`
	How      string        `json:"how"`
	GRPC     bool          `json:"grpc"`
	Alone    bool          `json:"alone"`
	Phases   []phaseReport `json:"phases"`
	Shift    shift         `json:"shift"`
	Refusals refusals      `json:"refusals"`
	Reasons  explanations  `json:"reasons"`
	LateMS   float64       `json:"late_ms"` // longest delay in starting a call, which is the measurement error
}

// explanations counts the calls that were refused or diverted. A call is unexplained if its error
// or span lacks the source of the decision, the evidence, or the age of that evidence.
type explanations struct {
	Diverted                 int   `json:"diverted"`                   // diverted calls
	UnexplainedDiverted      int   `json:"unexplained_diverted"`       // of these, calls that failed with an unexplained error
	Refused                  int   `json:"refused"`                    // calls for which no attempt was sent
	UnexplainedRefused       int   `json:"unexplained_refused"`        // of these, calls with an unexplained error
	DivertedSpans            int64 `json:"diverted_spans"`             // spans of diverted calls; one for each call that ended in the other zone
	RefusedSpans             int64 `json:"refused_spans"`              // spans of calls with any refused attempt or retry
	UnexplainedSpans         int64 `json:"unexplained_spans"`          // unexplained spans of refused calls
	UnexplainedDivertedSpans int64 `json:"unexplained_diverted_spans"` // unexplained spans of diverted calls
}

func (f *fleet) countExplanations(calls []call) explanations {
	g := explanations{
		DivertedSpans: f.spans.Diverted.Load(), UnexplainedDivertedSpans: f.spans.UnexplainedDiversion.Load(),
		RefusedSpans: f.spans.Refused.Load(), UnexplainedSpans: f.spans.Unexplained.Load(),
	}
	for i := range calls {
		c := &calls[i]
		if c.diverted {
			g.Diverted++
		}
		if c.unexplained {
			g.UnexplainedDiverted++
		}
		if c.err == nil {
			continue
		}
		g.Refused++
		if open, ok := c.refusal(); !ok || !reasons.Refusal(open) {
			g.UnexplainedRefused++
		}
	}
	return g
}

// phaseReport has the figures of a phase.
type phaseReport struct {
	Name  string  `json:"name"`
	FromS float64 `json:"from_s"`
	ToS   float64 `json:"to_s"`
	A     users   `json:"a"`
	B     users   `json:"b"`
	// Load is the highest rate at which requests arrived at a zone in any second and in any
	// 5 s of the phase, divided by the zone's full capacity.
	LoadA1 float64 `json:"load_a_1s"`
	LoadA5 float64 `json:"load_a_5s"`
	LoadB1 float64 `json:"load_b_1s"`
	LoadB5 float64 `json:"load_b_5s"`
}

// users counts how the calls of one zone's users ended.
type users struct {
	Calls    int     `json:"calls"`
	Goodput  float64 `json:"goodput"`  // the share that succeeded
	Diverted int     `json:"diverted"` // calls that succeeded in the other zone
	Refused  int     `json:"refused"`  // calls that failed before any attempt was sent
}

// shift describes how the traffic of zone a moved to zone b during the outage.
type shift struct {
	SpareCapacity float64  `json:"room_per_s"`    // see settings.spareCapacity
	Reached       float64  `json:"reached_per_s"` // calls per second that succeeded in b, in the second half of the outage
	DoneS         *float64 `json:"done_s"`        // seconds until the rate was 90 % of Reached; null if it never was
}

// refusals describes the calls for which no attempt was sent.
type refusals struct {
	Count    int     `json:"count"`
	Typed    int     `json:"typed"` // calls whose error is a *breaker.OpenError
	MedianMS float64 `json:"median_ms"`
	P99MS    float64 `json:"p99_ms"`
	Example  string  `json:"example,omitempty"` // text of the last such error
}

func (f *fleet) report() *report {
	r := &report{Scenario: "zone dies", Members: len(f.members), Seed: f.seed, How: f.how, GRPC: f.grpc, Alone: f.alone}
	calls := f.log.all()
	var load [2][]time.Duration
	for i, z := range f.zones {
		load[i] = z.Arrived()
	}
	for _, p := range f.phases() {
		over := func(zone int, window time.Duration) float64 {
			return testbed.Round(testbed.Peak(load[zone], window, p.from, p.to) / window.Seconds() / f.capacity[zone])
		}
		r.Phases = append(r.Phases, phaseReport{
			Name: p.name, FromS: p.from.Seconds(), ToS: p.to.Seconds(),
			A: count(calls, 0, p), B: count(calls, 1, p),
			LoadA1: over(0, time.Second), LoadA5: over(0, 5*time.Second),
			LoadB1: over(1, time.Second), LoadB5: over(1, 5*time.Second),
		})
	}
	r.Shift = measureShift(calls, f.phases()[1])
	r.Shift.SpareCapacity = f.spareCapacity()
	r.Refusals, r.Reasons = summarizeRefusals(calls), f.countExplanations(calls)
	for _, c := range calls {
		r.LateMS = max(r.LateMS, testbed.Round(1000*(c.began-c.due).Seconds()))
	}
	return r
}

// count summarizes the calls of one zone's users that were due in a phase.
func count(calls []call, zone int, p phase) users {
	u, ok := users{}, 0
	for _, c := range calls {
		if c.zone != zone || !p.contains(c.due) {
			continue
		}
		u.Calls++
		switch {
		case c.ok:
			ok++
			if c.at != zone {
				u.Diverted++
			}
		case c.at == nowhere:
			u.Refused++
		}
	}
	u.Goodput = testbed.Ratio(ok, u.Calls)
	return u
}

// measureShift measures how fast the traffic of zone a moved to zone b in the outage p. The shift
// is complete at the start of the first 3 s in which b served 90 % of the rate that it served in
// the second half of the outage.
func measureShift(calls []call, p phase) shift {
	const window, step = 3 * time.Second, 250 * time.Millisecond
	rate := func(from, to time.Duration) float64 {
		n := 0
		for _, c := range calls {
			if c.zone == 0 && c.ok && c.at == 1 && c.ended >= from && c.ended < to {
				n++
			}
		}
		return float64(n) / (to - from).Seconds()
	}
	s := shift{Reached: testbed.Round(rate((p.from+p.to)/2, p.to))}
	for t := p.from; t+window <= p.to && s.Reached > 0; t += step {
		if rate(t, t+window) >= .9*s.Reached {
			done := (t - p.from).Seconds()
			s.DoneS = &done
			break
		}
	}
	return s
}

// summarizeRefusals counts the refused calls and measures their latency.
func summarizeRefusals(calls []call) refusals {
	var r refusals
	var took []time.Duration
	for _, c := range calls {
		if c.ok || c.at != nowhere || c.ended == 0 {
			continue
		}
		r.Count++
		took = append(took, c.ended-c.began)
		if open, ok := c.refusal(); ok {
			r.Typed++
			r.Example = open.Error()
		}
	}
	if len(took) > 0 {
		slices.Sort(took)
		r.MedianMS = testbed.Round(1000 * took[len(took)/2].Seconds())
		r.P99MS = testbed.Round(1000 * took[len(took)*99/100].Seconds())
	}
	return r
}
