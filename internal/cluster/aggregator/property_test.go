package aggregator

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// tested is an aggregator with its pool and its last decision.
type tested struct {
	Aggregator
	pool Pool
	d    Decision
}

func newTested(now time.Duration) *tested {
	return &tested{Aggregator: New(now), d: Decision{AdmitRatio: model.AdmitAll}}
}

func (s *tested) step(now time.Duration) Decision {
	s.d = s.Step(now, &s.pool)
	return s.d
}

// op is one input to an aggregator.
type op struct {
	what  string
	after time.Duration
	from  wire.Origin
	row   wire.ReportRow
	name  string
	phi   model.Ratio
}

func (o op) apply(s *tested, now time.Duration) {
	switch o.what {
	case "report":
		s.Report(now, o.from, &o.row)
	case "heard":
		s.RecordPeer(now, wire.Origin{Member: o.name, Seq: uint64(now)}, o.phi)
	case "appoint":
		s.SetPeers([]string{"self", o.name})
	case "step":
		s.step(now)
	}
}

var (
	counts = rapid.OneOf(rapid.Uint64Range(0, 50), rapid.Uint64Range(0, 5000),
		rapid.SampledFrom([]uint64{0, 1, wire.MaxCount - 1, wire.MaxCount}))
	spans = rapid.OneOf(rapid.Map(rapid.Int64Range(0, 2e6), func(us int64) time.Duration { return time.Duration(us) * time.Microsecond }),
		rapid.SampledFrom([]time.Duration{0, time.Microsecond, wire.MaxSpan}))
	sums = rapid.OneOf(spans, rapid.SampledFrom([]time.Duration{wire.MaxSum - time.Microsecond, wire.MaxSum}))
	phis = rapid.OneOf(rapid.SampledFrom([]model.Ratio{0, 1, 164, 4096, 6554, 16384, model.AdmitAll}),
		rapid.Map(rapid.Uint16(), func(p uint16) model.Ratio { return model.Ratio(p) }))
)

var names = []string{"self", "b", "c", "d", "e", "f"}

// world draws histories. Most reports continue the member's earlier counters, as real ones do;
// a few contain anything that the wire format allows.
type world struct {
	rows map[string]*wire.ReportRow
	seqs map[string]uint64
	sent []op // the reports so far, so that some can be repeated
}

func (w *world) draw(t *rapid.T) op {
	member := rapid.SampledFrom(names)
	switch what := rapid.SampledFrom([]string{"report", "report", "report", "report", "repeat", "step", "step", "heard", "appoint"}).Draw(t, "what"); what {
	case "step":
		return op{what: what, after: rapid.SampledFrom([]time.Duration{0, Tick, Tick, Tick, Tick, 3 * time.Second, 40 * time.Second}).Draw(t, "after")}
	case "heard":
		return op{what: what, name: member.Draw(t, "steward"), phi: phis.Draw(t, "phi")}
	case "appoint":
		return op{what: what, name: member.Draw(t, "steward")}
	case "repeat":
		if len(w.sent) > 0 {
			return w.sent[rapid.IntRange(0, len(w.sent)-1).Draw(t, "which")]
		}
	}
	return w.report(t, member.Draw(t, "member"))
}

func (w *world) report(t *rapid.T, name string) op {
	r := w.rows[name]
	if r == nil {
		r = &wire.ReportRow{Health: 255}
		r.AdmitRatio, r.Timeout = model.AdmitAll, time.Second
		w.rows[name] = r
	}
	tot, flow := &r.Totals, &r.Flow
	fields := []*uint64{&tot.Demand, &tot.OK, &tot.FailSlow, &tot.FailFast, &flow.Sent, &flow.SlowOK}
	if rapid.IntRange(0, 9).Draw(t, "odd") == 0 { // counters run backwards, or overflow
		for _, f := range fields {
			*f = counts.Draw(t, "count")
		}
		flow.InFlight = counts.Draw(t, "waiting")
		tot.OKLatency = sums.Draw(t, "sum")
		r.Place = model.Place{Zone: rapid.StringN(0, 2, 4).Draw(t, "zone"), Spillover: rapid.Bool().Draw(t, "away"), Capacity: rapid.Float64Range(0, 1e9).Draw(t, "capacity")}
		r.Timeout, r.Health = spans.Draw(t, "timeout"), rapid.Uint8().Draw(t, "health")
	}
	if r.Pushback = (model.Pushback{}); rapid.IntRange(0, 3).Draw(t, "pushed back") == 0 {
		r.Pushback = model.Pushback{Left: spans.Draw(t, "left"), Ago: spans.Draw(t, "ago")}
	}
	n := rapid.Uint64Range(0, 500).Draw(t, "n")
	ok := rapid.Uint64Range(0, n).Draw(t, "ok")
	slow := rapid.Uint64Range(0, n-ok).Draw(t, "slow")
	for i, more := range []uint64{n, ok, slow, n - ok - slow, n, ok / 4} {
		*fields[i] = min(*fields[i]+more, wire.MaxCount)
	}
	tot.OKLatency = min(tot.OKLatency+time.Duration(ok)*spans.Draw(t, "latency")%wire.MaxSpan, wire.MaxSum)
	w.seqs[name]++
	o := op{what: "report", from: wire.Origin{Member: name, Incarnation: 1, Seq: w.seqs[name]}, row: *r}
	if rapid.IntRange(0, 30).Draw(t, "restart") == 0 {
		o.from.Incarnation = 2
	}
	w.sent = append(w.sent, o)
	return o
}

func history(t *rapid.T) []op {
	w := &world{rows: map[string]*wire.ReportRow{}, seqs: map[string]uint64{}}
	var ops []op
	for range rapid.IntRange(1, 400).Draw(t, "length") {
		ops = append(ops, w.draw(t))
	}
	return ops
}

// TestInvariants checks, for any reports and peer verdicts, that probes are always admitted, that a
// decision is consistent, and that it contains no NaN or infinity.
func TestInvariants(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		now := time.Hour
		s, again := newTested(now), newTested(now)
		for _, o := range history(t) {
			now += o.after
			o.apply(s, now)
			o.apply(again, now)
			check(t, s)
			checkTraffic(t, &s.pool.Traffic)
			if fmt.Sprintf("%+v", s.d) != fmt.Sprintf("%+v", again.d) {
				t.Fatalf("two stewards with the same history disagree: %+v, %+v", s.d, again.d)
			}
		}
	})
}

func check(t *rapid.T, s *tested) {
	d, r := s.d, &s.controller
	var fit regression
	if r.shedding.fit != nil {
		fit = *r.shedding.fit
	}
	for i, x := range []float64{r.admitRatio, r.baseline, r.lastRate, r.throughput, r.capacity, r.shedding.shedRatio, fit.product, fit.squared, s.demand.value, s.baseline.value, s.timeout, s.slowThreshold()} {
		if math.IsNaN(x) || math.IsInf(x, 0) || x < 0 {
			t.Fatalf("number %d is %v", i, x)
		}
	}
	floor := 1. // minimum admit ratio: enough for the probes, or 1 if demand is lower than that
	if demand := d.Demand; demand > 0 {
		floor = min(max(stalledProbeRPS/demand, minAdmitFraction), 1)
	}
	switch {
	case d.AdmitRatio == 0 || d.AdmitRatio.Float() < .99*floor && d.Reason != Overridden && d.AdmitRatio > 1:
		t.Fatalf("phi is %v where %.1f calls a second are wanted: too few probes to find out when it ends", d.AdmitRatio, d.Demand)
	case d.State != wire.Throttled && d.AdmitRatio != model.AdmitAll:
		t.Fatalf("state %v at phi %v", d.State, d.AdmitRatio)
	case d.State == wire.Throttled && (d.Mode != inspect.RetryNone || d.CallerTimeout == 0 && s.timeout > 0):
		t.Fatalf("dimmed: %+v", d)
	case d.State != wire.Throttled && d.Outage.State != model.Unresponsive && d.CallerTimeout != 0 || d.State == wire.Closed && d.Mode != inspect.RetryAll:
		t.Fatalf("not dimmed: %+v", d)
	case d.Baseline < 0 || d.SlowFrom < 0 || d.Latency < 0 || d.Demand < 0 || d.Failures > wire.MaxCount || d.Outcomes > wire.MaxCount,
		d.Silent > d.Failures, d.Failures > d.Outcomes,
		d.Pushback < 0, d.Pushback > model.MaxPushback, d.Failing < 0, d.Failing > s.reporters.Len():
		t.Fatalf("%+v", d)
	case len(s.peers) > 6 || s.reporters.Len() > 6:
		t.Fatalf("%d stewards, %d reporters", len(s.peers), s.reporters.Len())
	}
}

// checkTraffic checks that no part is larger than its whole, and that zones are few and unique.
func checkTraffic(t *rapid.T, x *Traffic) {
	const round = 1 + 1e-9
	for i, n := range []float64{x.OK, x.SlowOK, x.Capacity} {
		if math.IsNaN(n) || math.IsInf(n, 0) || n < 0 {
			t.Fatalf("number %d is %v", i, n)
		}
	}
	if x.SlowOK > x.OK*round || len(x.Zones) > wire.MaxZones {
		t.Fatalf("%+v", x)
	}
	for i, z := range x.Zones {
		if i > 0 && z.Zone <= x.Zones[i-1].Zone || math.IsNaN(z.Demand) || z.Demand < 0 || !z.Preferred && z.Demand > 0 {
			t.Fatalf("%+v", x.Zones)
		}
	}
}

// TestSingleReporterCannotRestrict checks that no report of one member restricts an endpoint that
// is healthy for two others.
func TestSingleReporterCannotRestrict(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		now, s := time.Hour, newTested(time.Hour)
		w := &world{rows: map[string]*wire.ReportRow{}, seqs: map[string]uint64{}}
		honest := [2]wire.ReportRow{}
		for seq := range rapid.Uint64Range(8, 200).Draw(t, "ticks") {
			now += Tick
			for range rapid.IntRange(0, 2).Draw(t, "reports") {
				w.report(t, "liar").apply(s, now)
			}
			for i := range honest {
				r := &honest[i]
				n := uint64(rapid.IntRange(5, 50).Draw(t, "calls"))
				r.Health, r.AdmitRatio, r.Timeout = 255, model.AdmitAll, time.Second
				r.Totals.Demand, r.Totals.OK, r.Flow.Sent = r.Totals.Demand+n, r.Totals.OK+n, r.Flow.Sent+n
				r.Totals.OKLatency += time.Duration(n) * 10 * time.Millisecond
				s.Report(now, wire.Origin{Member: names[1+i], Incarnation: 1, Seq: seq}, r)
			}
			if d := s.step(now); d.AdmitRatio < model.AdmitAll {
				t.Fatalf("tick %d: %+v", seq, d)
			}
		}
	})
}

// TestReportOrderIsIrrelevant checks that reports which are repeated, late or shuffled within a
// tick change neither the decisions nor the aggregator's state.
func TestReportOrderIsIrrelevant(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		now := time.Hour
		s, shuffled := newTested(now), newTested(now)
		var tick, past []op
		for _, name := range names { // A process's first report only sets the baseline of its counters.
			first := op{what: "report", from: wire.Origin{Member: name, Incarnation: 1}, row: wire.ReportRow{Health: 255}}
			first.row.AdmitRatio = model.AdmitAll
			first.apply(s, now)
			first.apply(shuffled, now)
		}
		for _, o := range history(t) {
			if o.what == "report" && o.from.Incarnation == 1 {
				tick = append(tick, o)
			}
			if o.what != "step" {
				continue
			}
			now += Tick
			for _, r := range tick {
				r.apply(s, now)
			}
			for _, r := range rapid.Permutation(slices.Concat(tick, tick, past)).Draw(t, "shuffled") {
				r.apply(shuffled, now)
			}
			past, tick = append(past, tick...), nil
			past = past[max(0, len(past)-20):]
			if a, b := s.step(now), shuffled.step(now); a != b {
				t.Fatalf("in order %+v, shuffled %+v", a, b)
			}
			if a, b := state(s), state(shuffled); a != b {
				t.Fatalf("in order\n%s\nshuffled\n%s", a, b)
			}
		}
	})
}

func state(s *tested) string {
	controller := s.controller
	controller.shedding.fit = nil // The addresses would differ.
	controller.shedding.retries = nil
	controller.slowdown = nil
	text := fmt.Sprint(controller, s.controller.shedding.fit, s.controller.shedding.retries, s.controller.slowdown, s.demand, s.baseline, s.timeout, s.pushbackUntil)
	for _, r := range s.reporters.All() {
		plain := *r // without the addresses
		plain.distress.Set(distress{})
		plain.missed.Set(missedResponses{})
		text += fmt.Sprintf("\n%+v %+v %+v", plain, r.distress.Get(), r.missed.Get())
	}
	return text
}
