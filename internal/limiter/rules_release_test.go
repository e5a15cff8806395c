package limiter

import (
	"math"
	"slices"
	"testing"
	"time"
)

// Each response moves a limit of 10 by a twentieth of the way to the count that fits.
func TestResponseMovesTheLimit(t *testing.T) {
	limit := func(r Result, state ...given) float64 { return limited(state...).end(r).State(t0).Limit }
	towards := func(fits float64) float64 { return 10 + (fits-10)/20 }
	risen, grown := meanLatency(500*ms), untrackedRequests(59)
	checkRules(t, []rule{
		{"twice the allowed delay fits half of 20 requests", limit(success(sec)), 10},
		{"four times the delay fits a quarter", limit(success(1800 * ms)), towards(5)},
		{"no delay fits twice the limit", limit(success(200 * ms)), towards(20)},
		{"a short delay fits no more than that", limit(success(210 * ms)), towards(20)},
		{"the caller's own timeout sets the target", limit(Result{OK: true, Latency: sec, Timeout: 600 * ms}), towards(5)},
		{"two timely requests do not lower it", stepLimit(10, 2, sec, sec, limitStep), 10},
		{"three timely requests do", stepLimit(10, 3, sec, sec, limitStep), towards(3)},
		{"two slow requests do", stepLimit(10, 2, 2*sec, sec, limitStep), towards(1)},
		{"a fast failure leaves it", limit(failure(ms)), 10},
		{"an overtaken response leaves it", limited().endOvertaken(success(1800 * ms)).limit, 10},
		{"one slow response sets none", limit(success(700*ms), unlimited), 0},
		{"a risen mean sets one above the peak", limit(success(sec), unlimited, risen, peakOf(9)), 10},
		{"a queue that has outgrown the target sets one", limit(success(400*ms), unlimited, risen, grown) > 0, true},
		{"a delay that may be chance sets none", limited(risen).queueTooLong(1, 99, 280*ms, 600*ms), false},
		{"a new limit is above all requests in flight", limited(unlimited, pending(2, 0), untrackedRequests(3), (*Limiter).ensureLimit).limit, 6},
		{"a queue that has not grown sets none", limit(success(400*ms), unlimited, risen), 0},
		{"growth at the usual mean sets none", limit(success(400*ms), unlimited, grown), 0},
		{"a slow success lifts it at negligible traffic", limit(success(sec), rateOf(0.5)), 0},
		{"a timely success does too", limit(success(200*ms), rateOf(0.5)), 0},
	})
}

func TestLongestWait(t *testing.T) {
	wait := func(r Result) time.Duration { return limited(pending(3, sec)).end(r).State(t0).LongestWait }
	checkRules(t, []rule{
		{"it is the age of the oldest request", wait(failure(ms)), sec},
		{"a response that has overtaken all others leaves none", wait(success(200 * ms)), time.Duration(0)},
	})
}

func TestOvertaking(t *testing.T) {
	left := func(r Result, state ...given) int {
		return limited(append(state, pending(3, sec))...).end(r).State(t0).InFlight
	}
	checkRules(t, []rule{
		{"a timely response overtakes earlier requests", left(success(200 * ms)), 0},
		{"a slow response does not", left(success(700 * ms)), 3},
		{"a failure does not", left(failure(ms)), 3},
		{"a cache hit does while responses arrive", left(success(ms)), 0},
		{"a cache hit does not once they have stopped", left(success(ms), silentFor(sec)), 3},
	})
}

func TestBaselineEstimate(t *testing.T) {
	unlimited := math.Inf(1)
	from := func(baseline time.Duration, limit float64, n, busy int, latency time.Duration) time.Duration {
		l := limited(rateOf(1))
		l.baseline, l.usualBaseline, l.limit = baseline, baseline, limit
		l.lastOnTarget = t0 - latency
		l.updateBaseline(t0, n, busy, latency)
		return l.baseline
	}
	afterTimelyResponse := func(ago time.Duration) time.Duration {
		l := limited(limitOf(unlimited), baselineOf(50*ms))
		l.usualBaseline, l.lastOnTarget = l.baseline, t0-ago
		l.updateBaseline(t0, 4, 10, sec)
		return l.baseline
	}
	type response struct {
		inFlightThen, inFlightNow int
		latency                   time.Duration
	}
	after := func(responses []response) time.Duration {
		l := limited()
		for _, r := range responses {
			l.updateBaseline(t0, r.inFlightThen, r.inFlightNow, r.latency)
		}
		return l.baseline
	}
	hit := success(ms)
	checkRules(t, []rule{
		{"a faster response lowers it", after([]response{{9, 9, 100 * ms}}), 100 * ms},
		{"one lone request does not raise it", after([]response{{1, 1, sec}}), 200 * ms},
		{"two raise it to the faster one", after([]response{{1, 1, sec}, {1, 1, 2 * sec}}), sec},
		{"a falling latency does not", after([]response{{1, 1, sec}, {1, 1, 500 * ms}}), 200 * ms},
		{"a request behind another is not alone", after([]response{{1, 1, sec}, {2, 1, sec}}), 200 * ms},
		{"a request before another is not alone", after([]response{{1, 2, sec}, {1, 1, sec}}), 200 * ms},
		{"the front of a burst raises it", after([]response{{2, 8, sec}}), sec},
		{"so does the front of a pile-up above the target", from(50*ms, unlimited, 4, 10, sec), sec},
		{"not if requests have only doubled", from(50*ms, unlimited, 4, 9, sec), 50 * ms},
		{"not if two requests have followed a lone one", from(50*ms, unlimited, 1, 3, sec), 50 * ms},
		{"not within the target", from(50*ms, unlimited, 4, 10, 400*ms), 50 * ms},
		{"not at a slow server", from(200*ms, unlimited, 4, 10, sec), 200 * ms},
		{"not once a queue has set a limit", from(50*ms, 20, 4, 10, sec), 50 * ms},
		{"not just after a timely response", afterTimelyResponse(499 * ms), 50 * ms},
		{"but after a gap of half its latency", afterTimelyResponse(500 * ms), sec},
		{"a queue within the burst is discounted", after([]response{{1, 8, sec}, {2, 8, 3 * sec}}), 1500 * ms},
		{"the next burst starts afresh", after([]response{{1, 8, sec}, {8, 8, sec}, {2, 8, 2 * sec}}), 2 * sec},
		{"three cache hits do not lower it", limited().end(hit, hit, hit).baseline, 200 * ms},
		{"four in a row do", limited().end(hit, hit, hit, hit).baseline, ms},
		{"four with a gap do not", limited().end(hit, hit, success(200*ms), hit, hit).baseline, 200 * ms},
		{"a failure does not lower it", limited().end(failure(ms)).baseline, 200 * ms},
	})
}

func TestMissedResponses(t *testing.T) {
	checkRules(t, []rule{
		{"a failure after the target is one", limited().end(failure(601 * ms)).missStreak, 1},
		{"a failure within the target is none", limited().end(failure(600 * ms)).missStreak, 0},
		{"an untracked timeout is one", limited().endUntracked(timedOut(sec)).missStreak, 1},
		{"an overtaken timeout is none", limited().endOvertaken(timedOut(sec)).missStreak, 0},
		{"an overtaken timeout is a lost request", limited().endOvertaken(timedOut(sec)).lost, int8(1)},
		{"an overtaken error is not lost", limited().endOvertaken(failure(sec)).lost, int8(0)},
		{"a timeout in order is not lost", limited().end(timedOut(sec)).lost, int8(0)},
		{"responses make up for lost requests", limited().endOvertaken(timedOut(sec)).end(success(200 * ms)).lost, int8(0)},
		{"overdue requests are missed", limited(pending(2, 601*ms), pending(1, 600*ms)).ask(Request{}).missStreak, 2},
		{"a process pause makes none overdue", limited(pending(2, sec)).ask(Request{PauseEnd: t0}).missStreak, 0},
		{"a slow success ends the streak", limited(misses(3)).end(success(sec)).missStreak, 0},
		{"it does so at negligible traffic too", limited(misses(3), rateOf(0.5)).end(success(sec)).missStreak, 0},
		{"the snapshot keeps the last streak", limited().end(timedOut(sec), success(200*ms)).State(t0).Missed, 1},
	})
}

func TestOverdueRequestIsMissedOnce(t *testing.T) {
	l := limited()
	p := l.send(sec, 1)
	l.ask(Request{}).Release(t0, p, timedOut(sec))
	if got := l.State(t0).Missed; got != 1 {
		t.Errorf("%d responses are missed, want 1", got)
	}
}

func TestStallAndRecovery(t *testing.T) {
	type effect struct {
		limit   float64
		noRetry bool
	}
	after := func(r Result, state ...given) effect {
		s := limited(append([]given{silentFor(sec)}, state...)...).end(r).State(t0)
		return effect{s.Limit, s.Unresponsive}
	}
	miss, ownMiss := timedOut(sec), Result{TimedOut: true, Latency: sec, PeersSucceed: true}
	none, halved := effect{10, false}, effect{5, true}
	lossy := func(l *Limiter) { l.lost = 6 }
	downstream := func(l *Limiter) { l.RecordDownstreamFailure(t0) }
	checkRules(t, []rule{
		{"the fourth miss is chance", after(miss, misses(3)), none},
		{"the fifth halves the limit and stops retries", after(miss, misses(4)), halved},
		{"19 are chance while peers succeed", after(ownMiss, misses(18)), none},
		{"20 are not", after(ownMiss, misses(19)), halved},
		{"lost requests excuse a streak", after(miss, misses(4), lossy), none},
		{"a recent response excuses it", after(miss, misses(4), silentFor(500*ms)), none},
		{"a process pause excuses it", after(Result{Latency: sec, PauseEnd: t0}, misses(4)), none},
		{"negligible traffic waits a whole timeout", after(miss, misses(4), rateOf(0.5)), none},
		{"the first cut starts above the peak", after(miss, misses(4), unlimited, peakOf(9)), halved},
		{"the next cut follows after half a timeout", after(miss, misses(4), cutAgo(500*ms)), halved},
		{"it comes no sooner", after(miss, misses(4), cutAgo(499*ms)), effect{10, true}},
		{"a timely response ends the stall", after(success(200*ms), stalled, limitOf(1)), effect{1.5, false}},
		{"a dependency's failure ends it", after(failure(ms), stalled, limitOf(1), downstream), effect{1.5, false}},
		{"10 s of only fast failures allow a retry", after(failure(ms), stalled, limitOf(1), failedAgo(11*sec)), effect{2, false}},
		{"a fast failure among timeouts does not", after(failure(ms), stalled, limitOf(1), failedAgo(sec)), effect{1, true}},
	})
}

func TestNearlyIdleOnlyEndpointToleratesMisses(t *testing.T) {
	only, quiet := Request{OnlyEndpoint: true, FleetSize: 2}, rateOf(1)
	checkRules(t, []rule{
		{"the fleet shares 2 s of work", limited(quiet).ask(only).harmlessMisses(), 5},
		{"the fleet shares at most 500 requests", limited(quiet, baselineOf(ms)).ask(only).harmlessMisses(), 250},
		{"a busy endpoint tolerates none", limited().ask(only).harmlessMisses(), 0},
		{"an unknown endpoint tolerates none", limited(quiet, baselineOf(0)).ask(only).harmlessMisses(), 0},
		{"one of several tolerates none", limited(quiet).ask(Request{FleetSize: 2}).harmlessMisses(), 0},
		{"the snapshot shows the tolerance", limited(quiet).ask(only).State(t0).ToleratesMisses, true},
		{"a cut ends the tolerance", limited(quiet, cutAgo(0)).ask(only).State(t0).ToleratesMisses, false},
	})
}

func TestCallerTimeoutFollowsRequests(t *testing.T) {
	timeout := func(req Request, state ...given) time.Duration { return limited(state...).ask(req).CallerTimeout() }
	checkRules(t, []rule{
		{"a longer one applies at once", timeout(Request{Timeout: 5 * sec}), 5 * sec},
		{"a shorter one applies gradually", timeout(Request{Timeout: sec - 64*ms}), sec - ms},
		{"a client raises it gradually", timeout(Request{Timeout: 5 * sec, TimeoutFromClient: true}), sec + sec/64},
		{"the first client sets it", New().ask(Request{TimeoutFromClient: true}).CallerTimeout(), sec},
		{"a nil limiter has none", (*Limiter)(nil).CallerTimeout(), time.Duration(0)},
	})
}

func TestShorterTimeoutIsLearned(t *testing.T) {
	const configured = 10 * sec
	patient := func(l *Limiter) { l.timeout = configured }
	timeout := func(events ...given) time.Duration {
		return limited(append([]given{patient}, events...)...).ask(Request{Timeout: configured}).CallerTimeout()
	}
	times := func(n int, r Result) given { return func(l *Limiter) { l.end(slices.Repeat([]Result{r}, n)...) } }
	proxy := func(ago, latency time.Duration) given {
		return func(l *Limiter) { l.RecordProxyTimeout(t0-ago, latency) }
	}
	stopped, left, cut := silentFor(sec), timedOut(sec), proxy(0, sec)
	usual, longer := times(1, success(200*ms)), times(1, success(2*sec))
	checkRules(t, []rule{
		{"five callers give up", timeout(stopped, times(5, left)), sec},
		{"they count as missed responses", limited(patient, stopped, times(5, left)).State(t0).Unresponsive, true},
		{"four callers give up", timeout(stopped, times(4, left)), configured},
		{"the longest wait counts", timeout(stopped, times(1, timedOut(2*sec)), times(4, left)), 2 * sec},
		{"a response restarts the count", timeout(times(4, left), usual, stopped, times(4, left)), configured},
		{"a response discards earlier waits", timeout(times(1, timedOut(2*sec)), usual, stopped, times(5, left)), sec},
		{"other responses still arrive", timeout(stopped, usual, times(5, left)), configured},
		{"no response was due yet", timeout(stopped, times(5, timedOut(150*ms))), configured},
		{"callers wait beyond the target", timeout(stopped, times(5, timedOut(6*sec))), configured},
		{"errors take ten times the median", timeout(stopped, times(5, failure(2*sec))), 2 * sec},
		{"errors come sooner", timeout(stopped, times(5, failure(sec))), configured},
		{"a usual response ends it", timeout(stopped, times(5, left), usual), configured},
		{"a delayed response keeps it", timeout(stopped, times(5, left), times(1, success(500*ms))), sec},
		{"a proxy gives up once", timeout(cut), configured},
		{"a proxy gives up twice", timeout(cut, cut), sec},
		{"the proxy's longest wait counts", timeout(proxy(0, 2*sec), cut), 2 * sec},
		{"callers confirm a single proxy timeout", timeout(cut, stopped, times(5, left)), sec},
		{"a usual response keeps the proxy's timeout", timeout(cut, cut, usual), sec},
		{"a longer response disproves it", timeout(cut, cut, longer), configured},
		{"an earlier longer response disproves it", timeout(longer, usual, cut, cut), configured},
		{"it is at least twice the median", timeout(proxy(0, 300*ms), proxy(0, 300*ms)), configured},
		{"a new process does not learn it", timeout(justStarted, cut, cut), configured},
		{"it expires after 30 s", timeout(proxy(31*sec, sec), proxy(31*sec, sec)), configured},
		{"an expired one confirms nothing", timeout(proxy(31*sec, sec), cut), configured},
		{"an expired one is replaced", timeout(proxy(31*sec, 2*sec), cut, cut), sec},
	})
}

func TestMeanGapBetweenResponses(t *testing.T) {
	gap := func(state ...given) time.Duration { return limited(state...).end(success(200 * ms)).estimator.gap }
	outage := func(l *Limiter) { l.estimator.abandonedStreak = 5 }
	checkRules(t, []rule{
		{"it covers 16 responses", gap(silentFor(170 * ms)), (15*10*ms + 170*ms) / 16},
		{"it omits an outage", gap(silentFor(sec), outage), 10 * ms},
	})
}

func TestReasonForTheLimit(t *testing.T) {
	reason := func(l *Limiter) Reason { return l.State(t0).Reason }
	checkRules(t, []rule{
		{"the first limit", reason(limited(limitOf(noLimit), (*Limiter).ensureLimit)), Onset},
		{"a slow response", reason(limited().end(success(900 * ms))), Latency},
		{"missed responses", reason(limited(silentFor(2*sec), pending(8, 2*sec)).ask(Request{})), NoResponses},
		{"a probe", reason(limited(limitOf(1)).ask(Request{Probe: true})), Recovery},
		{"a probe that changes nothing", reason(limited().end(success(900 * ms)).ask(Request{Probe: true})), Latency},
		{"a lower limit for spillover", reason(limited(spilloverOf(2)).end(success(900 * ms))), Spillover},
		{"a higher limit for spillover", reason(limited(limitOf(1), spilloverOf(20)).ask(Request{Probe: true})), Recovery},
	})
}

func TestEachReasonHasItsOwnText(t *testing.T) {
	seen := map[string]bool{}
	for r := Reset; r <= Spillover; r++ {
		text := r.String()
		if text == "" || seen[text] {
			t.Errorf("reason %d has the text %q", r, text)
		}
		seen[text] = true
	}
}

// At a high request rate, the usual baseline catches up with a stall long before its backlog has gone.
func TestASlowdownStaysRecent(t *testing.T) {
	l := limited()
	l.usualBaseline = l.baseline
	l.updateBaseline(t0, 2, 8, sec)
	for range 10 * baselineSamples {
		l.updateBaseline(t0, 8, 8, sec)
	}
	checkRules(t, []rule{
		{"the average has caught up", l.State(t0).SlowedDown, false},
		{"it is recent for some timeouts", l.State(t0 + 3*l.timeout).RecentSlowdown, true},
		{"and not after that", l.State(t0 + 5*l.timeout).RecentSlowdown, false},
	})
}
