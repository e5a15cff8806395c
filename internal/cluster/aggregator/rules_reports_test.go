package aggregator

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

func TestIntakeOfReports(t *testing.T) {
	offer := func(f *fleet, from wire.Origin, ok uint64) Intake {
		var row wire.ReportRow
		row.Totals.OK = ok
		return f.agg.Report(f.now, from, &row)
	}
	counted := func(from wire.Origin, ok uint64) float64 {
		f := fleetOf(1).tick(saw{ok: 10})
		offer(f, from, ok)
		return f.wait(Tick).pool.ok
	}
	crowded := fleetOf(1)
	for i := 1; i < MaxReporters; i++ {
		offer(crowded, wire.Origin{Member: fmt.Sprintf("m%05d", i)}, 0)
	}
	newer, stranger := wire.Origin{Member: "0", Seq: math.MaxInt64}, wire.Origin{Member: "new"}
	checkRules(t, []rule{
		{"a newer row adds its increase", counted(newer, 13), 3},
		{"a counter that runs backwards adds nothing", counted(newer, 5), 0},
		{"a first row adds nothing", counted(stranger, 13), 0},
		{"a restart adds nothing", counted(wire.Origin{Member: "0", Incarnation: 1}, 13), 0},
		{"an older row is stale", offer(fleetOf(1), wire.Origin{Member: "0"}, 0), Stale},
		{"a full table refuses new members", offer(crowded, stranger, 0), Full},
		{"a full table accepts its members", offer(crowded, newer, 0), Recorded},
		{"a member is present for 5 s", working().wait(5*sec - 1).Reporters, 4},
		{"it is then absent", working().wait(5 * sec).Reporters, 0},
		{"an outage keeps the last count", failingFleet().wait(5 * sec).Reporters, 4},
		{"a member is kept for 30 s", working().wait(30*sec - 1).agg.Reporters(), 4},
		{"it is then dropped", working().wait(30 * sec).agg.Reporters(), 0},
		{"an aggregator without members is idle", fleetOf(0).agg.Idle(t0 + 61*sec), true},
		{"a new one is not", fleetOf(0).agg.Idle(t0 + 60*sec), false},
		{"one with members is not", fleetOf(1).agg.Idle(t0 + 61*sec), false},
	})
}

func TestReportersBesideANewMember(t *testing.T) {
	reporters := func(callers int, sent uint64) int {
		f := fleetOf(callers).tick(saw{ok: 10})
		var row wire.ReportRow
		row.Flow.Sent = sent
		f.agg.Report(f.now, wire.Origin{Member: "new"}, &row)
		return f.wait(Tick).Reporters
	}
	checkRules(t, []rule{
		{"without a call it does not confirm an only caller", reporters(1, 0), 1},
		{"with a request it does", reporters(1, 1), 2},
		{"beside several callers it counts for the size of the fleet", reporters(2, 0), 3},
	})
}

// The aggregator's own admit ratio is 0.5.
func TestRatioThatMembersApply(t *testing.T) {
	ratio := func(state ...given) float64 { return steady(append(state, admitting(0.5))...).effectiveRatio(t0) }
	peer := func(name string, age time.Duration, r float64) given {
		return func(s *scene) {
			s.RecordPeer(t0-age, wire.Origin{Member: name, Seq: uint64(t0 - age)}, model.RatioOf(r))
		}
	}
	onlyA := func(s *scene) { s.SetPeers([]string{"a"}) }
	checkRules(t, []rule{
		{"its own applies without peers", ratio(), 0.5},
		{"the second lowest applies", ratio(peer("a", 0, 0.1), peer("b", 0, 0.2)), 0.2},
		{"one peer cannot lower it", ratio(peer("a", 0, 0.1)), 0.5},
		{"it is never zero", ratio(peer("a", 0, 0), peer("b", 0, 0)) > 0, true},
		{"a verdict expires after 5 s", ratio(peer("a", 5*sec, 1)), 0.5},
		{"a newer verdict replaces the last", ratio(peer("a", sec, 1), peer("a", 0, 0.8)), 0.8},
		{"an older verdict does not", ratio(peer("a", 0, 1), peer("a", sec, 0.8)), 1},
		{"a former peer is forgotten", ratio(peer("a", 0, 0.8), peer("b", 0, 0.1), onlyA), 0.8},
	})
}

func TestCapsOnOneReporter(t *testing.T) {
	pooled := func(seen ...saw) *Pool { return &working().tick(seen...).pool }
	usual := saw{ok: 10}
	shrunk := contribution{ok: 2, slow: 2, fast: 2, slowOK: 2, failedRetries: 2, latency: 2}
	shrunk.shrink(0.5)
	checkRules(t, []rule{
		{"outcomes count up to four medians", pooled(saw{fast: 999}, usual).fast, 40},
		{"all its outcomes shrink alike", shrunk, contribution{ok: 1, slow: 1, fast: 1, slowOK: 1, failedRetries: 1, latency: 1}},
		{"demand counts up to four medians", pooled(saw{withheld: 999}, usual).demand, 40 + 30},
		{"spillover does not set that median", pooled(usual, saw{ok: 1, place: model.Place{Spillover: true}}).demand, 10 + 3},
		{"a lone claim counts up to four average demands", clampDemand([]float64{999}, 10, 30), 4 * 3},
		{"the lower of two claims sets the cap", clampDemand([]float64{999, 5}, 10, 30), 4 * 5},
		{"three claims have a median", clampDemand([]float64{999, 5, 6}, 10, 30), 4 * 6},
		{"the cap is at least four", clampDemand([]float64{999}, 10, 0), 4},
		{"latency counts up to the second highest", pooled(saw{ok: 10, latency: sec}, usual).latency.value(), 0.2},
		{"latency counts up to the timeout", fleetOf(1).tick(saw{ok: 1, latency: 9 * sec}).Latency, sec},
		{"five latencies lose their extremes", trimmed([]mean{{1, 3}, {1, 99}, {1, 0}, {1, 3}, {1, 3}}), mean{3, 9}},
		{"successes are ignored if two others time out", fleetOf(3).tick(saw{ok: 1}, saw{slow: 1}).pool.ok, 0},
		{"they are ignored if two others hang", fleetOf(3).tick(saw{ok: 1}, saw{slow: 1}).pool.ok, 0},
		{"they count against one other", fleetOf(2).tick(saw{ok: 1}, saw{slow: 1}).pool.ok, 1},
		{"they count if another confirms them", fleetOf(4).tick(saw{ok: 1}, saw{ok: 1}, saw{slow: 1}).pool.ok, 2},
		{"they count 2 s after the timeouts", fleetOf(3).tick(saw{slow: 1}).run(2*sec, saw{ok: 1}, saw{}).pool.ok, 1},
		{"a backlog counts up to four medians", pooled(saw{backlog: 999}, saw{backlog: 10}).backlog(), 40 + 30},
		{"the lower of two backlogs sets the cap", pooled(saw{backlog: 999}, saw{backlog: 10}, saw{}).backlog(), 40 + 10},
		{"a backlog expires after 2 s", working().tick(saw{backlog: 10}).wait(2 * sec).pool.backlog(), 0},
	})
}

func TestOutlierStatsNeedTwoMembers(t *testing.T) {
	stats := func(f *fleet, seen ...saw) OutlierStats { return f.tick(seen...).pool.Traffic.Outlier }
	bad := saw{slow: 9, inFlight: 9}
	checkRules(t, []rule{
		{"equal reports add up", stats(working(), saw{ok: 3, slow: 1, fast: 1, inFlight: 5}), OutlierStats{OK: 12, Failed: 8, Slow: 4, InFlight: 20}},
		{"one member among several does not count", stats(working(), bad, saw{}), OutlierStats{}},
		{"the only member counts", stats(fleetOf(1), bad), OutlierStats{Failed: 9, Slow: 9, InFlight: 9}},
		{"the worst counts as the second worst", stats(fleetOf(2), bad, saw{slow: 2, inFlight: 3}), OutlierStats{Failed: 4, Slow: 4, InFlight: 6}},
		{"an earlier witness confirms one failure", stats(failingFleet(), bad, saw{}).Failed, 1},
		{"a witness is forgotten after 10 s", stats(failingFleet().run(11*sec, saw{ok: 1}), bad, saw{}).Failed, 0},
		{"over half the timeout is near it", stats(fleetOf(2).tick(saw{ok: 1, latency: 501 * ms}), saw{}).NearTimeout, true},
	})
}

func TestContentsOfADecision(t *testing.T) {
	mixed := working().run(2*Tick, saw{ok: 6, slow: 1, fast: 2})
	stall := fleetOf(2).tick(saw{slow: 15, withheld: 15})
	echo := func(n uint64) saw {
		return saw{withheld: 5, grounds: model.Grounds{Failures: n, Outcomes: n, Window: 3 * sec}}
	}
	heir := fleetOf(4)
	heir.agg.Inherit(heir.now, model.Outage{State: model.Unresponsive})
	heir.tick(echo(999), echo(1), echo(50), saw{withheld: 5})
	checkRules(t, []rule{
		{"outcomes cover two ticks", mixed.Outcomes, uint64(2 * 4 * 9)},
		{"failures include both kinds", mixed.Failures, uint64(2 * 4 * 3)},
		{"timeouts are silent", mixed.Silent, uint64(2 * 4)},
		{"latency is that of the successes", mixed.Latency.Seconds(), 0.2},
		{"the window is two ticks", mixed.Window, 2 * Tick},
		{"it grows in an outage without outcomes", failingFleet().run(4*Tick, saw{}).Window, 5 * Tick},
		{"a healthy endpoint keeps no old outcomes", working().run(sec, saw{}).Outcomes, uint64(0)},
		{"overrun requests replace missing outcomes", fleetOf(2).tick(saw{late: 15, withheld: 15}).Silent, uint64(30)},
		{"the median of echoed evidence comes first", heir.Failures, uint64(50)},
		{"echoed evidence keeps its window", heir.Window, 3 * sec},
		{"many failures are unhealthy", mixed.State, wire.NotLoad},
		{"few failures are healthy", working().run(sec, saw{ok: 19, fast: 1}).State, wire.Closed},
		{"a small sample is healthy", fleetOf(4).tick(saw{ok: 1, fast: 3}).State, wire.Closed},
		{"an open breaker is unhealthy", fleetOf(4).tick(saw{fast: 2}).State, wire.NotLoad},
		{"throttling shows in the state", stall.State, wire.Throttled},
		{"throttling stops retries", stall.Mode, inspect.RetryNone},
		{"throttling names its timeout", stall.CallerTimeout, sec},
		{"a hang names its timeout", working().tick(saw{slow: 2}).CallerTimeout, sec},
		{"errors concern any timeout", failingFleet().CallerTimeout, time.Duration(0)},
		{"four times that timeout is exempt", Exempt(sec, 4*sec), true},
		{"a shorter one is not", Exempt(sec, 4*sec-1), false},
		{"none is exempt from a restriction for all", Exempt(0, sec), false},
	})
}

func TestHealthyLatency(t *testing.T) {
	paced := fleetOf(2)
	paced.agg.backlog = &backlogPacer{rate: 5}
	learned := func(s saw) float64 { return working().run(10*sec, saw{ok: 10}).tick(s).Baseline.Seconds() }
	checkRules(t, []rule{
		{"it starts as a plain mean", fleetOf(2).tick(saw{ok: 1}).tick(saw{ok: 1, latency: 100 * ms}).Baseline.Seconds(), 0.15},
		{"it later moves by a hundredth", learned(saw{ok: 10, latency: 300 * ms}), 0.201},
		{"a sample counts as at most twice as much", learned(saw{ok: 10, latency: 500 * ms}), 0.202},
		{"a tick with failures does not count", learned(saw{ok: 10, slow: 1, latency: 300 * ms}), 0.2},
		{"a tick without successes does not count", learned(saw{}), 0.2},
		{"a paced backlog does not count", paced.tick(saw{ok: 1, backlog: 99}).Baseline.Seconds(), 0},
		{"a tenth of the timeout more is slow", working().SlowFrom.Seconds(), 0.3},
		{"eleven times as much is slow", fleetOf(2).tick(saw{ok: 1, latency: ms}).SlowFrom.Seconds(), 0.011},
		{"a quarter of the timeout is slow until it is known", fleetOf(2).SlowFrom, sec / 4},
	})
}

// Callers may use 380 of a capacity of 400 attempts a second.
func TestSpilloverShareOfTheCapacity(t *testing.T) {
	own := func(rate uint64) saw { return saw{ok: rate / 4, place: model.Place{Capacity: 400}} }
	guest := func(rate uint64) saw { return saw{ok: rate / 4, place: model.Place{Capacity: 400, Spillover: true}} }
	limit := func(seen ...saw) (rate float64) {
		f := fleetOf(len(seen))
		for range 80 {
			rate = f.tick(seen...).agg.Spillover(&f.pool)
		}
		return rate
	}
	checkRules(t, []rule{
		{"an unknown capacity sets no limit", limit(saw{ok: 1, place: model.Place{Spillover: true}}), 0},
		{"no spillover sets no limit", limit(own(124), guest(0)), 0},
		{"members share what the own callers leave", limit(own(124), guest(40), guest(40)), (380 - 124) / 2},
		{"an idle member takes no share", limit(own(124), guest(40), guest(0)), 380 - 124},
		{"unused shares raise it to twice the busiest rate", limit(own(124), guest(64), guest(32), guest(32)), 128},
		{"an excess at most halves it", limit(own(124), guest(9000), guest(40)), 64},
		{"a full endpoint leaves the least rate", limit(own(400), guest(40)), minRate},
		{"own callers are those with traffic", fleetOf(4).run(8*sec, own(4), own(4), own(0), guest(4)).pool.OwnCallers(), uint8(2)},
		{"they are counted up to 255", fleetOf(300).tick(guest(4), own(4)).pool.OwnCallers(), uint8(255)},
		{"they are omitted without spillover", working().pool.OwnCallers(), uint8(0)},
	})
}

func TestServerWhoseReportsArePooled(t *testing.T) {
	pooled := func(targets ...uint16) int {
		var all []*reporter
		for _, target := range targets {
			all = append(all, &reporter{target: target})
		}
		return int(majorityTarget(all))
	}
	checkRules(t, []rule{
		{"one server excludes none", pooled(0, 7, 0, 7), 0},
		{"the majority wins", pooled(7, 8, 8), 8},
		{"reporters without a target do not vote", pooled(0, 0, 0, 7, 8, 8), 8},
		{"the lower number wins a tie", pooled(8, 7), 7},
		{"a server for each member excludes none", pooled(7, 8, 9), 0},
		{"a few other servers are excluded", pooled(7, 8, 9, 9, 9, 9), 9},
		{"reporters without a target are always pooled", new(reporter).calls(7), true},
	})
}

func TestCallerTimeoutIsTheMedian(t *testing.T) {
	timeout := func(age time.Duration, timeouts ...time.Duration) float64 {
		f := fleetOf(0)
		for i, d := range timeouts {
			var row wire.ReportRow
			row.Timeout = d
			f.agg.Report(f.now, wire.Origin{Member: fmt.Sprint(i)}, &row)
		}
		return f.wait(age).agg.timeout
	}
	checkRules(t, []rule{
		{"the middle one applies", timeout(Tick, 9*sec, 2*sec, 3*sec), 3},
		{"members without one do not count", timeout(Tick, 0, 0, 3*sec), 3},
		{"absent members do not count", timeout(5*sec, 3*sec), coord.DefaultAttemptTimeout.Seconds()},
	})
}

func TestTwoMembersEndAStall(t *testing.T) {
	ok, idle := saw{ok: 1, withheld: 9}, saw{withheld: 10}
	resumed := func(gap time.Duration) bool {
		return working().tick(saw{slow: 5}).tick(ok, idle).run(gap-Tick, idle).tick(idle, ok, idle).AdmitRatio == model.AdmitAll
	}
	checkRules(t, []rule{
		{"successes within 2 s confirm each other", resumed(2*sec - Tick), true},
		{"later ones do not", resumed(2 * sec), false},
		{"those before the stall do not", working().tick(saw{slow: 5}).tick(ok, idle).AdmitRatio == model.AdmitAll, false},
	})
}

func TestMissedResponsesOfTheFleet(t *testing.T) {
	slow := saw{slow: 3}
	checkRules(t, []rule{
		{"timeouts add up over ticks", working().tick(slow).tick(slow).Reason, Unresponsive},
		{"overrun requests add to them", working().tick(saw{slow: 3, late: 2}).Reason, Unresponsive},
		{"any success resets them", working().tick(slow).tick(saw{ok: 1}, saw{}).tick(slow).Reason, Healthy},
		{"the worst member counts as the second worst", working().tick(saw{slow: 99}, saw{slow: 4}).Reason, Healthy},
	})
}
