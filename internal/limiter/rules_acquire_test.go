package limiter

import (
	"testing"
	"time"
)

// slots returns how many of 100 simultaneous requests fit.
func slots(req Request, state ...given) (n int) {
	l := limited(state...)
	for ; n < 100 && l.HasCapacity(t0, req); n++ {
		l.send(0, n+1)
		l.lastSent = t0
	}
	return n
}

func TestSlotsOfARequest(t *testing.T) {
	checkRules(t, []rule{
		{"a first attempt may use the whole limit", slots(Request{}), 10},
		{"a fraction of a slot is none", slots(Request{}, limitOf(10.9)), 10},
		{"waiting requests keep their slots", slots(Request{Ahead: 3}), 7},
		{"untracked requests occupy slots", slots(Request{}, untrackedRequests(4)), 6},
		{"requests count for two timeouts", slots(Request{}, pending(4, 2*sec)), 6},
		{"older requests are abandoned", slots(Request{}, pending(4, 2*sec+1)), 10},
		{"retries may use half", slots(Request{Retry: true}), 5},
		{"a low class may use its share", slots(Request{Share: 0.3}), 3},
		{"a low class keeps one slot", slots(Request{Share: 0.01}, sentAgo(0)), 1},
		{"a high class may exceed the limit", slots(Request{Share: 1.5}), 15},
		{"a high class gets at least two more slots", slots(Request{Share: 1.1}), 12},
		{"the limit lasts 30 s", slots(Request{}, slowAgo(30*sec)), 10},
		{"the limit then expires", slots(Request{}, slowAgo(31*sec)), 100},
		{"the limit does not expire in a stall", slots(Request{}, slowAgo(31*sec), stalled), 10},
		{"a stall stops retries", slots(Request{Retry: true}, stalled), 0},
		{"a nil limiter has no limit", (*Limiter)(nil).HasCapacity(t0, Request{}), true},
	})
}

func TestLenientRequestsAreLimitedOnlyAfterFiveTimeouts(t *testing.T) {
	admitted := func(results ...Result) bool {
		return limited().end(results...).HasCapacity(t0, Request{Lenient: true, Ahead: 50})
	}
	miss := timedOut(sec)
	checkRules(t, []rule{
		{"four timeouts", admitted(miss, miss, miss, miss), true},
		{"five timeouts", admitted(miss, miss, miss, miss, miss), false},
		{"a success in between", admitted(miss, miss, success(200*ms), miss, miss, miss), true},
		{"another kind of failure", admitted(miss, miss, miss, miss, failure(ms)), true},
	})
}

func TestTimeBetweenRequests(t *testing.T) {
	pause := func(req Request, state ...given) (d time.Duration) {
		for d < time.Minute && slots(req, append(state, sentAgo(d))...) == 0 {
			d += 10 * ms
		}
		return d
	}
	first, queued, one, quarter := Request{}, Request{Queued: true}, limitOf(1), limitOf(0.25)
	const none, forever = time.Duration(0), time.Minute
	checkRules(t, []rule{
		{"probes do not pause in the first 3 s", pause(first, one, stalled, silentFor(3*sec)), none},
		{"they then pause for half of the further time", pause(first, one, stalled, silentFor(5*sec)), sec},
		{"they pause for at most 2 s", pause(first, one, stalled, silentFor(time.Minute)), 2 * sec},
		{"a probe needs no free slot after 2 s", pause(first, one, stalled, pending(1, 0)), 2 * sec},
		{"other requests need a free slot", pause(first, one, pending(1, 0)), forever},
		{"a higher limit has no pauses", pause(first, stalled, silentFor(5*sec)), none},
		{"a responsive endpoint has no pauses", pause(first, one, silentFor(5*sec)), none},
		{"queued probes pause only after 10 s", pause(queued, one, stalled, silentFor(12*sec)), sec},
		{"a limit of a quarter waits four targets", pause(first, quarter, stalled), 4 * 600 * ms},
		{"a low class waits as long", pause(Request{Share: 0.5}, quarter), 4 * 600 * ms},
		{"a cold start waits a quarter of its age", pause(first, quarter, baselineOf(0), silentFor(4*sec)), sec},
		{"a limit below one admits no retry", pause(Request{Retry: true}, quarter), forever},
		{"a limit below one admits no second request", pause(first, quarter, pending(1, 0)), forever},
		{"tracked and untracked requests add up", pause(first, quarter, pending(1, 0), untrackedRequests(1)), forever},
		{"a spillover limit of a half waits two of its targets", pause(first, spilloverOf(0.5)), 2 * 280 * ms},
	})
}

func TestRequestsThatChangeTheLimit(t *testing.T) {
	limit := func(req Request, state ...given) float64 { return limited(state...).ask(req).limit }
	several, paused := Request{AmongSeveral: true}, idleFor(601*ms)
	checkRules(t, []rule{
		{"20 s without requests keep it", limit(Request{}, idleFor(20*sec)), 10},
		{"a longer time lifts it", limit(Request{}, idleFor(21*sec)), noLimit},
		{"a pause lifts it among several endpoints", limit(several, paused), noLimit},
		{"a gap within the target is no pause", limit(several, idleFor(600*ms)), 10},
		{"a request in flight is no pause", limit(several, paused, untrackedRequests(1)), 10},
		{"it outlasts a pause after a timeout", limit(several, paused, failedAgo(sec)), 10},
		{"it outlasts a pause after a refusal", limit(several, paused, refusedAgo(sec)), 10},
		{"it outlasts a pause after a stall", limit(several, paused, cutAgo(sec)), 10},
		{"a shared probe gets three slots", limit(Request{Probe: true}, limitOf(1)), 3},
		{"a shared probe lowers no limit", limit(Request{Probe: true}), 10},
	})
}

func TestStartingAfresh(t *testing.T) {
	idle := limited(idleFor(21*sec), silentFor(21*sec), misses(4), spilloverOf(1)).ask(Request{Yields: true})
	forgot := limited(stalled, (*Limiter).Forget)
	checkRules(t, []rule{
		{"idleness ends a streak", idle.State(t0).Missed, 0},
		{"idleness is no silence", idle.lastOnTarget, t0},
		{"idleness resets the rate", idle.rate.usual, 0},
		{"idleness resets the spillover limit", idle.spillover.limit, 4},
		{"Forget lifts the limit", forgot.limit, noLimit},
		{"Forget discards slow responses", forgot.limitExpired(t0), true},
		{"Forget allows retries", forgot.State(t0).Unresponsive, false},
		{"Forget discards the latency", forgot.estimator.median.Value(), time.Duration(0)},
		{"Forget ends a streak", limited(misses(4), (*Limiter).Forget).ask(Request{}).State(t0).Missed, 0},
	})
}

func TestSnapshot(t *testing.T) {
	state := func(state ...given) State { return limited(state...).State(t0) }
	asks := func(req Request) given { return func(l *Limiter) { l.ask(req) } }
	mostlyRefused := func(l *Limiter) { l.admitRatio = 0.2 }
	full, first := pending(10, 0), asks(Request{})
	checkRules(t, []rule{
		{"a nil limiter admits all", (*Limiter)(nil).State(t0), State{AdmitRatio: 1}},
		{"a limit alone sets no flag", state(), State{Limit: 10, AdmitRatio: 1, Baseline: 200 * ms}},
		{"an infinite limit is none", state(limitOf(noLimit)).Limit, 0},
		{"an expired limit is none", state(slowAgo(31*sec), peakOf(10)).Limit, 0},
		{"a limit is at least one", state(limitOf(0.5)).Limit, 1},
		{"a lower spillover limit shows", state(spilloverOf(4)).Limit, 4},
		{"a higher spillover limit does not", state(spilloverOf(40)).Limit, 10},
		{"a spillover limit without effect does not", state(unlimited, spilloverOf(4)).Limit, 0},
		{"abandoned requests are not in flight", state(pending(1, 3*sec), pending(2, 0), untrackedRequests(3)).InFlight, 5},
		{"a refusal counts as one of 32 attempts", state(full, first).AdmitRatio, 31. / 32},
		{"an admission counts as much", state(mostlyRefused, refusedAgo(sec), first).AdmitRatio, 0.2 + 0.8/32},
		{"refusals add up", state(full, first, first).AdmitRatio, 31. / 32 * 31 / 32},
		{"old refusals do not add up", state(mostlyRefused, refusedAgo(3*sec), full, first).AdmitRatio, 31. / 32},
		{"a refused retry does not count", state(full, asks(Request{Retry: true})).AdmitRatio, 1},
		{"refusals show for only 2 s", state(mostlyRefused, refusedAgo(3*sec)).AdmitRatio, 1},
		{"shedding shows for 10 s", state(mostlyRefused, refusedAgo(10*sec)).Shedding, true},
		{"shedding then ends", state(mostlyRefused, refusedAgo(11*sec)).Shedding, false},
		{"shedding needs a limit", state(mostlyRefused, refusedAgo(sec), unlimited).Shedding, false},
		{"one refusal is no shedding", state(full, first).Shedding, false},
		{"two misses and silence are unresponsive", state(misses(2), silentFor(sec)).MissingResponses, true},
		{"one miss is not", state(misses(1), silentFor(sec)).MissingResponses, false},
		{"misses beside responses are not", state(misses(2)).MissingResponses, false},
		{"a baseline above half the timeout is high", state(baselineOf(501 * ms)).HighBaseline, true},
		{"over twice the usual baseline is a slowdown", state(baselineOf(401 * ms)).SlowedDown, true},
	})
}

func TestFastPath(t *testing.T) {
	fast := func(after time.Duration, req Request, state ...given) bool {
		_, ok := limited(state...).ask(req).AcquireFast(t0 + after)
		return ok
	}
	checkRules(t, []rule{
		{"it follows a tracked request", fast(0, Request{}, unlimited), true},
		{"it ends with the tracking interval", fast(trackingInterval, Request{}, unlimited), false},
		{"a limit closes it", fast(0, Request{}), false},
		{"a miss closes it", fast(0, Request{}, unlimited, misses(1)), false},
		{"spillover closes it", fast(0, Request{Yields: true}, unlimited), false},
		{"a timeout ends the healthy state", limited(unlimited).ask(Request{}).end(timedOut(sec)).Healthy(), false},
		{"a timely response leaves the limit", limited().endUntracked(success(300 * ms)).limit, 10},
		{"a timely response frees its slot", limited().endUntracked(success(300 * ms)).untracked(), 0},
		{"a slow response frees its slot", limited().endUntracked(success(sec)).untracked(), 0},
		{"requests count for two timeouts after it closes", limited(untrackedRequests(3)).State(t0 + 2*sec).InFlight, 3},
		{"they are then abandoned", limited(untrackedRequests(3)).State(t0 + 3*sec).InFlight, 0},
		{"they count as long as it is open", limited(unlimited, untrackedRequests(3)).ask(Request{}).State(t0 + 3*sec).InFlight, 3},
	})
}

func TestRequestRate(t *testing.T) {
	after := func(requests uint64, state ...given) *Limiter {
		l := limited(append(state, untrackedRequests(requests))...)
		l.RecordDemand(t0 + sec)
		return l
	}
	negligible := func(req Request, state ...given) bool { return limited(state...).ask(req).rate.negligible() }
	burst := func(l *Limiter) { l.rate.count = 50 }
	twice := after(300)
	twice.RecordDemand(t0 + 2*sec)
	checkRules(t, []rule{
		{"the first request starts the measurement", New().ask(Request{}).rate, requestRate{since: t0, intervalStart: t0, count: 1}},
		{"the recent rate covers 2 s", after(300).rate.recent, 200},
		{"each request counts once", twice.rate.recent, (200 + 1) / 2.},
		{"the usual rate covers five minutes", after(160).rate.usual, 100 + 60./300},
		{"a spike counts as about twice the usual rate", after(9000).rate.usual, 100 + 101./300},
		{"a new process takes the plain mean", after(700, justStarted).rate.usual, (5*100 + 700) / 6},
		{"less than one request a second is negligible", negligible(Request{}, rateOf(0.9)), true},
		{"one request a second is not", negligible(Request{}, rateOf(1)), false},
		{"a large burst is not", negligible(Request{}, rateOf(0.5), burst), false},
		{"a fleet with four requests a second is not", negligible(Request{UsualRate: 0.5, FleetSize: 8}, rateOf(0.5)), false},
		{"unless the cluster admits all of them", negligible(Request{UsualRate: 0.5, FleetSize: 8, FleetHealthy: true}, rateOf(0.5)), true},
		{"the first requests are spread over 20 s", negligible(Request{}, rateOf(3), justStarted), true},
	})
}
