package main

import (
	"math"
	"slices"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Report holds the results of one run of a scenario. Times are in seconds unless the JSON key says
// ms.
type Report struct {
	Configuration string `json:"configuration"` // of Murmuration

	Scenario string      `json:"scenario"`
	Title    string      `json:"title"`
	Verdict  string      `json:"verdict"`           // which strategy won, and where Murmuration lost
	Invalid  string      `json:"invalid,omitempty"` // why the run is unreliable
	Protocol string      `json:"protocol"`
	Members  int         `json:"members"`
	Seed     uint64      `json:"seed"`
	Scale    float64     `json:"scale"`    // factor applied to the times in the title
	Capacity []float64   `json:"capacity"` // by zone or pod, in requests per second
	Onset    float64     `json:"onset_s"`
	End      float64     `json:"end_s"`     // of the fault
	Traffic  float64     `json:"traffic_s"` // when the last calls were made
	LateP99  float64     `json:"late_p99_ms"`
	LateMax  float64     `json:"late_max_ms"` // maximum delay in starting a call
	TickMax  float64     `json:"tick_max_ms"` // maximum delay of a 50 ms tick
	Zoned    bool        `json:"zoned"`
	Pods     int         `json:"pods,omitempty"` // the first one fails
	Results  []Result    `json:"results"`
	Step     float64     `json:"series_step_s"`
	Current  [][]float64 `json:"series_capacity"` // by zone or pod
	Offered  []float64   `json:"series_offered"`  // first attempts per second
}

// Result holds the results of one strategy.
type Result struct {
	Strategy      string   `json:"strategy"`
	Calls         int      `json:"calls"`         // calls from the onset on
	Failed        int      `json:"failed"`        // of these, calls that failed
	Goodput       float64  `json:"goodput"`       // share of these calls that succeeded
	FaultGoodput  float64  `json:"fault_goodput"` // goodput during the fault
	Amplification float64  `json:"amplification"` // attempts per call, from the onset to 10 s after the fault
	AttemptsDown  int      `json:"attempts_down"` // attempts that reached a server while it was down
	Recovery      *float64 `json:"recovery_s"`    // see recovery; null if it never recovered
	Peak          float64  `json:"peak"`          // most attempts in a second after the fault, relative to the capacity
	Refused       int      `json:"refused"`       // calls for which no attempt was sent
	Needless      float64  `json:"needless"`      // share of all calls that were refused although the server would have responded in time
	Unretried     float64  `json:"unretried"`     // likewise, for calls that failed and were not retried
	P50           float64  `json:"p50_ms"`        // of successful calls, from when they were due
	P99           float64  `json:"p99_ms"`
	P999          float64  `json:"p999_ms"`
	Own           float64  `json:"own_goodput,omitempty"` // of zone B's own users, from the onset to 10 s after the fault
	PeakB         float64  `json:"peak_b,omitempty"`      // most attempts in a second at zone B from the onset on, relative to its capacity
	AttemptsBad   int      `json:"attempts_bad"`          // attempts at the bad pod, from 2 s after the onset on
	P99All        float64  `json:"p99_all_ms"`            // of all calls from the onset on, including failed ones

	Latency []float64 `json:"latency_ms"` // at each value of the variable percentiles
	// Resumed is like Recovery, but counts each success when it arrives, not when its call was due.
	Resumed *float64 `json:"resumed_s"`

	Arrived   [][]float64 `json:"series_arrived"` // attempts per second, by zone or pod
	Succeeded []*float64  `json:"series_ok"`      // share of the calls due in each step; null if there were none
	Ratio     []*float64  `json:"series_amp"`     // attempts sent per call due
	Open      []float64   `json:"series_open"`    // mean admit ratio for the preferred endpoint
}

var percentiles = []float64{50, 75, 90, 95, 99, 99.5, 99.9, 100}

// The scheduling lag above which a run is invalid: a tenth of the shortest timeout at the 99th
// percentile, and one tick of the control loop at the maximum.
const (
	maxLagP99 = 100 * time.Millisecond
	maxLag    = 250 * time.Millisecond
)

// detectionGrace is the time after the onset in which attempts at the bad pod are not counted.
const detectionGrace = 2 * time.Second

// settleTime is how long after the fault amplification and the goodput of zone B are still
// measured.
const settleTime = 10 * time.Second

func (b *lab) report(protocol string) *Report {
	p := b.plan
	r := &Report{
		Scenario: p.ID, Title: p.Title, Protocol: protocol, Members: p.Members, Seed: p.Seed, Scale: p.Scale, Zoned: p.Zoned, Pods: p.Pods,
		Onset: p.Onset.Seconds(), End: p.End().Seconds(), Traffic: p.Traffic().Seconds(), Step: sampleInterval.Seconds(),
	}
	bins := int((p.Traffic() + sampleInterval - 1) / sampleInterval)
	for z := range p.Servers() {
		r.Capacity = append(r.Capacity, p.CapacityOf(z))
		l := make([]float64, bins)
		for i := range l {
			l[i] = testbed.Round(p.CapacityAt(z, time.Duration(i)*sampleInterval+sampleInterval/2))
		}
		r.Current = append(r.Current, l)
	}
	late := newHistogram()
	for _, e := range b.trials {
		for _, calls := range e.calls {
			for i := range calls {
				record(late, calls[i].began-calls[i].due)
			}
		}
		r.Results = append(r.Results, e.result(p, bins))
	}
	offered := make([]float64, bins)
	for _, calls := range b.trials[0].calls {
		for i := range calls {
			offered[calls[i].due/sampleInterval] += 1 / sampleInterval.Seconds()
		}
	}
	r.Offered = offered
	r.LateP99, r.LateMax = ms(late.ValueAtPercentile(99)), ms(late.Max())
	r.TickMax = ms(slices.Max(b.ticks).Microseconds())
	r.Invalid = starved(r)
	r.Verdict = verdict(r)
	return r
}

// starved returns why a run is invalid, or "" if the machine kept up.
func starved(r *Report) string {
	if r.LateP99 <= ms(maxLagP99.Microseconds()) && max(r.LateMax, r.TickMax) <= ms(maxLag.Microseconds()) {
		return ""
	}
	return "the machine did not keep up: calls or ticks were delayed too much for reliable results"
}

func (e *trial) result(p *world.Plan, bins int) Result {
	r := Result{Strategy: e.strategy.Name, Recovery: recovery(e.calls, p.End(), p.Traffic())}
	latency, all := newHistogram(), newHistogram()
	calls, ok, firsts, attempts, inFault, okInFault, own, okOwn := 0, 0, 0, 0, 0, 0, 0, 0
	due, good, sent := make([]int, bins), make([]int, bins), make([]int, bins)
	near := min(p.End()+settleTime, p.Traffic())
	var refused, unretried []world.Unsent
	for m, l := range e.calls {
		for i := range l {
			c := &l[i]
			due[c.due/sampleInterval]++
			good[c.due/sampleInterval] += one(c.ok)
			for _, t := range c.sent {
				if k := int(t / sampleInterval); k < bins {
					sent[k]++
				}
				attempts += one(t >= p.Onset && t < near)
			}
			if c.due < p.Onset {
				continue
			}
			calls++
			ok += one(c.ok)
			r.Refused += one(len(c.sent) == 0)
			switch x := (world.Unsent{At: c.ended, Server: p.ZoneOf(m)}); {
			case len(c.sent) == 0:
				refused = append(refused, x)
			case len(c.sent) == 1 && !c.ok:
				unretried = append(unretried, x)
			}
			if c.due < near {
				firsts++
				own += one(p.ZoneOf(m) > 0)
				okOwn += one(p.ZoneOf(m) > 0 && c.ok)
			}
			if c.due < p.End() {
				inFault++
				okInFault += one(c.ok)
			}
			record(all, c.ended-c.due)
			if c.ok {
				record(latency, c.ended-c.due)
			}
		}
	}
	r.Calls, r.Failed, r.Goodput, r.FaultGoodput = calls, calls-ok, testbed.Ratio(ok, calls), testbed.Ratio(okInFault, inFault)
	if p.Pods == 0 {
		r.Needless = testbed.Ratio(world.Servable(e.servers, refused, strategy.AttemptTimeout), calls)
		r.Unretried = testbed.Ratio(world.Servable(e.servers, unretried, strategy.AttemptTimeout), calls)
	}
	r.Resumed = resumption(e.calls, p.End(), p.Traffic())
	r.P99All = ms(all.ValueAtPercentile(99))
	r.Amplification = testbed.Ratio(attempts, firsts)
	if ok > 0 {
		for _, q := range percentiles {
			r.Latency = append(r.Latency, ms(latency.ValueAtPercentile(q)))
		}
		r.P50, r.P99, r.P999 = r.Latency[0], r.Latency[4], r.Latency[6]
	}
	for z, s := range e.servers {
		arrived := s.Arrived()
		load := make([]float64, bins)
		for _, t := range arrived {
			r.AttemptsDown += one(p.At(z, t-p.Onset).Down())
			if k := int(t / sampleInterval); k < bins {
				load[k] += 1 / sampleInterval.Seconds()
			}
		}
		r.Arrived = append(r.Arrived, load)
		if p.Pods > 0 && z == 0 {
			r.AttemptsBad = atBadPod(p, arrived)
		}
		if z == 0 {
			r.Peak = testbed.Round(testbed.Peak(arrived, time.Second, p.End()+time.Second, p.Traffic()) / p.CapacityOf(z))
		} else if p.Zoned {
			r.Own, r.PeakB = testbed.Ratio(okOwn, own), testbed.Round(testbed.Peak(arrived, time.Second, p.Onset+time.Second, p.Traffic())/p.CapacityOf(z))
		}
	}
	r.Open = e.open[:min(len(e.open), bins)]
	for i := range due {
		r.Succeeded = append(r.Succeeded, share(good[i], due[i]))
		r.Ratio = append(r.Ratio, share(sent[i], due[i]))
	}
	return r
}

// atBadPod counts the attempts that reach the bad pod after detectionGrace.
func atBadPod(p *world.Plan, arrived []time.Duration) int {
	return testbed.Count(arrived, p.Onset+detectionGrace, p.End())
}

// recovery returns the recovery time of the calls, as testbed.Recovery defines it.
func recovery(calls [][]call, end, traffic time.Duration) *float64 {
	return testbed.Recovery(end, traffic, func(from, to time.Duration) (ok, all int) {
		for _, member := range calls {
			for _, c := range member {
				if from <= c.due && c.due < to {
					all++
					ok += one(c.ok)
				}
			}
		}
		return ok, all
	})
}

// resumption returns the time from the end of the fault until successes arrive about as fast as
// calls are made.
func resumption(calls [][]call, end, traffic time.Duration) *float64 {
	return testbed.Recovery(end, traffic, func(from, to time.Duration) (ok, all int) {
		for _, member := range calls {
			for _, c := range member {
				ok += one(c.ok && from <= c.ended && c.ended < to)
				all += one(from <= c.due && c.due < to)
			}
		}
		return ok, all
	})
}

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(1, 60e6, 3) } // microseconds

func record(h *hdrhistogram.Histogram, d time.Duration) {
	_ = h.RecordValue(min(max(d.Microseconds(), 1), 60e6))
}

func ms(us int64) float64 { return math.Round(float64(us)/100) / 10 }

func one(b bool) int {
	if b {
		return 1
	}
	return 0
}

func share(n, of int) *float64 {
	if of == 0 {
		return nil
	}
	f := testbed.Ratio(n, of)
	return &f
}
