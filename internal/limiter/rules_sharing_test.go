package limiter

import (
	"testing"
	"time"
)

func TestSlotsOfSpillover(t *testing.T) {
	initial := func(req Request) float64 { return limited().ask(req).spillover.limit }
	checkRules(t, []rule{
		{"it starts with four", initial(Request{Yields: true}), 4},
		{"a large fleet shares 32", initial(Request{Yields: true, FleetSize: 16}), 2},
		{"three times the usual concurrency is added", initial(Request{Yields: true, UsualConcurrency: 2}), 4 + 6},
		{"an overload halves it", initial(Request{Yields: true, Overloaded: true}), 0.5},
		{"other traffic ends it", limited(spilloverOf(1)).ask(Request{}).State(t0).Limit, 10},
		{"the lower limit applies", slots(Request{}, spilloverOf(8)), 8},
		{"waiting requests keep their slots", slots(Request{Ahead: 3}, spilloverOf(8)), 5},
		{"untracked requests occupy slots", slots(Request{}, spilloverOf(8), untrackedRequests(3)), 5},
		{"retries may use half", slots(Request{Retry: true}, spilloverOf(8)), 4},
		{"a low class gets the square of its share", slots(Request{Share: 0.5}, spilloverOf(8)), 2},
		{"less than a slot admits no retry", slots(Request{Retry: true}, spilloverOf(1)), 0},
		{"less than a slot admits no second request", slots(Request{}, spilloverOf(0.5), pending(1, 0)), 0},
	})
}

// Spillover traffic may queue for a tenth of the 800 ms between the baseline and the timeout.
func TestResponseMovesTheSpilloverLimit(t *testing.T) {
	busy := func() *Limiter { return limited(spilloverOf(8), pending(8, 0)) }
	fast, slow := success(200*ms), success(700*ms)
	overtaken := func(d time.Duration) *Limiter {
		l := limited(spilloverOf(8))
		l.recordSpillover(t0, 1, 200*ms, false)
		return l.endOvertaken(success(d))
	}
	checkRules(t, []rule{
		{"a fast response adds a slot", busy().end(fast).spillover.limit, 9},
		{"an error adds none", busy().end(failure(ms)).spillover.limit, 8},
		{"one very slow response is chance", busy().end(slow).spillover.limit, 8},
		{"two halve it", busy().end(slow, slow).spillover.limit, 4},
		{"two timeouts halve it", busy().end(timedOut(sec), timedOut(sec)).spillover.limit, 4},
		{"a fast response ends the streak", busy().end(slow, fast, slow).spillover.limit, 9},
		{"one round trip halves it once", busy().end(slow, slow, slow).spillover.limit, 4},
		{"it grows slowly after a cut", busy().end(slow, slow, fast).spillover.limit, 4.3},
		{"a cut starts from the slots in use", limited(spilloverOf(8), pending(2, 0)).end(slow, slow).spillover.limit, 1},
		{"it has a minimum", limited(spilloverOf(0.06)).end(slow, slow).spillover.limit, 0.05},
		{"overtaking allows four times the variation", overtaken(250 * ms).allowedDelay(), 4 * 50 * ms},
		{"an outlier counts as twice the allowed delay", overtaken(5 * sec).allowedDelay(), 4 * 160 * ms},
		{"an overtaken response shows no queue", overtaken(5 * sec).spillover.slowStreak, int32(0)},
		{"responses in order lower the variation", overtaken(290 * ms).end(fast).spillover.variation.Seconds(), 0.09 / 1.125},
	})
}

// The baseline is 200 ms, so the endpoint's own callers are assumed to wait for 2 s.
func TestQueueThatSpilloverMayCause(t *testing.T) {
	patient := Request{Yields: true, Timeout: 10 * sec}
	impatient := Request{Yields: true, Timeout: 10 * sec, Impatient: true}
	allowed := func(since time.Duration, first, second Request) time.Duration {
		l := limited()
		l.followSpillover(t0-since, &first)
		l.followSpillover(t0, &second)
		l.timeout = second.Timeout
		l.lastRequest = t0
		return l.allowedDelay()
	}
	checkRules(t, []rule{
		{"a long timeout does not lengthen it", allowed(sec, patient, patient), 180 * ms},
		{"it does for calls that cannot wait", allowed(sec, patient, impatient), 980 * ms},
		{"other calls between them do not shorten it", allowed(sec, impatient, patient), 980 * ms},
		{"it is short again once they have ceased", allowed(21*sec, impatient, patient), 180 * ms},
	})
}

func TestUsualConcurrencyCountsHealthyResponses(t *testing.T) {
	usual := func(state ...given) float64 { return limited(state...).end(success(200 * ms)).UsualConcurrency() }
	earlier := func(l *Limiter) { l.recordConcurrency(10) }
	checkRules(t, []rule{
		{"the first response", usual(unlimited), 20},
		{"the mean of two", usual(unlimited, earlier), 15},
		{"a burst that has since grown", usual(unlimited, untrackedRequests(29)), 30},
		{"after a slow response", usual(), 0},
		{"after a miss", usual(unlimited, misses(1)), 0},
		{"after a refusal", usual(unlimited, refusedAgo(sec)), 0},
		{"while latency rises", usual(unlimited, meanLatency(400*ms)), 0},
	})
}
