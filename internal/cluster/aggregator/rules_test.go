package aggregator

import (
	"cmp"
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
)

// The tests in the files rules_*_test.go start from a known state, and check the effect of a few ticks.

const (
	ms  = time.Millisecond
	sec = time.Second
	t0  = time.Hour
)

// rule is a named case of a specification.
type rule struct {
	name      string
	got, want any
}

// checkRules runs each rule as a subtest. A float64 may differ from the wanted number by 0.1 %.
func checkRules(t *testing.T, rules []rule) {
	t.Helper()
	for _, r := range rules {
		t.Run(r.name, func(t *testing.T) {
			if !matches(r.got, r.want) {
				t.Errorf("got %+v, want %+v", r.got, r.want)
			}
		})
	}
}

func matches(got, want any) bool {
	if x, ok := got.(float64); ok {
		switch y := want.(type) {
		case int:
			return matches(x, float64(y))
		case float64:
			return x == y || math.Abs(x/y-1) < 0.001
		}
	}
	return got == want
}

// saw is what a member has seen in one tick.
type saw struct {
	ok, slow, fast    uint64
	retries           uint64        // These failures were retries.
	withheld          uint64        // These calls were not sent.
	probes            uint64        // This is 1 if the member has offered a probe.
	latency           time.Duration // The default is 200 ms.
	inFlight, backlog uint64
	late              uint64 // These further attempts are in flight, and have overrun.
	place             model.Place
	grounds           model.Grounds
	overridden        bool
}

// fleet is an aggregator without peers. Its members are named "0", "1" and so on, and have a timeout of 1 s.
type fleet struct {
	agg  Aggregator
	pool Pool
	rows []wire.ReportRow
	now  time.Duration
	Decision
}

func fleetOf(members int) *fleet {
	f := &fleet{agg: New(t0), rows: make([]wire.ReportRow, members), now: t0}
	return f.tick(saw{})
}

// report sends the next report of each member. The last argument also applies to all further members.
func (f *fleet) report(seen ...saw) *fleet {
	f.now += Tick
	for i := range f.rows {
		s, row := seen[min(i, len(seen)-1)], &f.rows[i]
		row.Timeout, row.Place, row.Grounds, row.Overridden = sec, s.place, s.grounds, s.overridden
		row.Totals.Demand += s.ok + s.slow + s.fast + s.withheld - s.retries
		row.Totals.OK += s.ok
		row.Totals.OKLatency += time.Duration(s.ok) * cmp.Or(s.latency, 200*ms)
		row.Totals.FailSlow += s.slow
		row.Totals.FailFast += s.fast
		row.Totals.Retries += s.retries
		row.Totals.ProbeDemand += s.probes * model.ProbeDemandUnit
		row.Flow.Sent += s.ok + s.slow + s.fast
		row.Flow.InFlight, row.Flow.Late, row.Flow.Backlog = s.inFlight+s.late, s.late, s.backlog
		f.agg.Report(f.now, wire.Origin{Member: fmt.Sprint(i), Seq: uint64(f.now)}, row)
	}
	return f
}

func (f *fleet) tick(seen ...saw) *fleet { return f.run(Tick, seen...) }

// run repeats the same reports for the given time.
func (f *fleet) run(d time.Duration, seen ...saw) *fleet {
	for range d / Tick {
		f.report(seen...)
		f.Decision = f.agg.Step(f.now, &f.pool)
	}
	return f
}

// wait lets time pass without reports.
func (f *fleet) wait(d time.Duration) *fleet {
	f.now += d
	f.Decision = f.agg.Step(f.now, &f.pool)
	return f
}

// working returns four members that have each had 40 successes a second for 3 s.
func working() *fleet { return fleetOf(4).run(3*sec, saw{ok: 10}) }

// scene is an aggregator at t0, with the observation that it is about to process.
type scene struct {
	Aggregator
	obs    observation
	reason Reason
}

// given is a deviation from the state that steady describes.
type given func(*scene)

// steady returns an endpoint that serves all 400 calls a second of 200 quiet members. The baseline is
// 0.2 s and the timeout 1 s, so a queue shows from 0.28 s and the target is 0.6 s.
func steady(state ...given) *scene {
	s := &scene{Aggregator: New(0)}
	s.baseline.value = 0.2
	s.controller = controller{
		admitRatio: 1, baseline: 0.2, latency: 0.2, lastRate: 400, throughput: 400, capacity: 400,
		lastSuccess: t0 - Tick, recent: recentOutcomes{ok: 100, latencySum: 20},
	}
	s.obs = observation{demand: 400, ok: 100, latency: 0.2, baseline: 0.2, timeout: 1, present: 200, succeeding: 100, effectiveRatio: 1}
	for _, apply := range state {
		apply(s)
	}
	return s
}

// stepped applies one tick of admission control to steady.
func stepped(state ...given) *scene {
	s := steady(state...)
	s.reason = s.controller.step(t0, &s.obs)
	return s
}

func admitting(r float64) given {
	return func(s *scene) { s.controller.admitRatio, s.obs.effectiveRatio = r, r }
}
func demandOf(n float64) given         { return func(s *scene) { s.obs.demand = n } }
func capacityOf(n float64) given       { return func(s *scene) { s.controller.capacity = n } }
func inFlightOf(n float64) given       { return func(s *scene) { s.obs.inFlight = n } }
func rejections(n float64) given       { return func(s *scene) { s.obs.fast, s.obs.rejected = n, 2 } }
func successAgo(d time.Duration) given { return func(s *scene) { s.controller.lastSuccess = t0 - d } }
func queueAgo(d time.Duration) given   { return func(s *scene) { s.controller.lastQueued = t0 - d } }
func stalledFor(d time.Duration) given {
	return func(s *scene) { s.controller.unresponsiveSince = t0 - d }
}
func probingFor(d time.Duration) given { return func(s *scene) { s.controller.probingSince = t0 - d } }
func noSuccess(s *scene)               { s.obs.ok, s.obs.succeeding = 0, 0 }
func oneSucceeds(s *scene)             { s.obs.succeeding = 1 }
func oneMember(s *scene)               { s.obs.onlyCaller = true }
func lasting(s *scene)                 { s.controller.slowTicks = pauseTicks }

// latencyOf sets a latency that has been reached gradually.
func latencyOf(latency float64) given {
	return func(s *scene) {
		s.obs.latency, s.controller.latency = latency, latency
		s.controller.recent.latencySum = s.controller.recent.ok * float32(latency)
	}
}

func timeoutsAt(members int, n float64) given {
	return func(s *scene) { s.obs.waiting, s.obs.slow, s.obs.missing = members, n, n }
}

func slowdownAgo(d time.Duration) given {
	return func(s *scene) {
		s.controller.slowdown = &slowdownDetector{latency: 0.7, foundAt: t0 - d, before: 0.2}
	}
}
