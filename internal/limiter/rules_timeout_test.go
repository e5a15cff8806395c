package limiter

import (
	"testing"
	"time"
)

func TestTimeoutAssumedForUntimedCallers(t *testing.T) {
	assumed := func(baseline, timedAt time.Duration) time.Duration {
		e := timeoutEstimator{timedAt: timedAt}
		return e.assumedTimeout(t0, baseline)
	}
	checkRules(t, []rule{
		{"before the first response", assumed(0, 0), 3 * time.Minute},
		{"at least 10 s", assumed(20*ms, 0), 10 * sec},
		{"a hundred times the latency", assumed(sec, 0), 100 * sec},
		{"up to three minutes", assumed(30*sec, 0), 3 * time.Minute},
		{"at least four times the latency", assumed(time.Minute, 0), 4 * time.Minute},
		{"beside callers with a timeout", assumed(sec, t0-30*sec), 10 * sec},
		{"after those have left", assumed(sec, t0-31*sec), 100 * sec},
	})
}

func TestUpdateTimeout(t *testing.T) {
	// after returns the estimate in seconds, after n requests that follow one with the given timeout.
	after := func(first, gap time.Duration, n int, req Request) float64 {
		l := limited()
		l.updateTimeout(t0, &Request{Timeout: first})
		for range n {
			l.updateTimeout(t0+gap, &req)
		}
		return l.timeout.Seconds()
	}
	const many = 20 * timeoutSmoothingSamples
	impatient := Request{Timeout: ms, TimeoutFromClient: true}
	checkRules(t, []rule{
		{"an unset one is assumed", after(sec, time.Minute, 1, Request{TimeoutUnset: true}), 20},
		{"clients do not lower it for others", after(5*sec, 0, many, impatient), 5},
		{"that holds up to 10 s", after(time.Minute, 0, many, impatient), 10},
		{"without others they lower it to 1 s", after(5*sec, time.Minute, many, impatient), 1},
	})
}

func TestOwnLatencyDelaysMisses(t *testing.T) {
	missed := func(own time.Duration) int {
		return limited(silentFor(sec), pending(3, 800*ms)).ask(Request{OwnLatency: own}).missStreak
	}
	checkRules(t, []rule{
		{"no run queue", missed(0), 3},
		{"it explains a part of the excess", missed(100 * ms), 3},
		{"it explains all", missed(300 * ms), 0},
	})
}

func TestResponseDisprovesInferredTimeout(t *testing.T) {
	lifted := func(reason Reason, inferred time.Duration, r Result) bool {
		l := limited()
		l.reason, l.estimator.inferred, l.estimator.inferredAt = reason, inferred, t0
		l.estimator.leftEarly = true
		return l.end(r).limit == noLimit
	}
	checkRules(t, []rule{
		{"a later success lifts the limit", lifted(NoResponses, 150*ms, success(200*ms)), true},
		{"an earlier one does not", lifted(NoResponses, 250*ms, success(200*ms)), false},
		{"a failure does not", lifted(NoResponses, 150*ms, failure(200*ms)), false},
		{"no timeout was inferred", lifted(NoResponses, 0, success(200*ms)), false},
		{"latency has set the limit", lifted(Latency, 150*ms, success(200*ms)), false},
	})
}

func TestOnlyCallersThatLeftEarlyAreDisproved(t *testing.T) {
	disproved := func(timeout time.Duration, configured bool) bool {
		var e timeoutEstimator
		for range unresponsiveAfter {
			e.recordFailure(t0, &Result{TimedOut: true, Latency: sec, Timeout: timeout, Configured: configured}, 5*sec)
		}
		return e.disprovedBy(new(success(2 * sec)))
	}
	checkRules(t, []rule{
		{"they left before their AttemptTimeout", disproved(4*sec, true), true},
		{"their AttemptTimeout expired", disproved(sec, true), false},
		{"they had none", disproved(4*sec, false), false},
	})
}

func TestCacheHitsBetweenTimeoutsFormNoStreak(t *testing.T) {
	bypassed := func(between Result) bool {
		var e timeoutEstimator
		for range 100 {
			e.recordResponse(t0, 100*ms, 100*ms, true)
		}
		for range bypassStreak {
			e.recordFailure(t0, &between, sec)
			e.recordResponse(t0, ms, 100*ms, false)
		}
		return e.mayHaveBypassed()
	}
	checkRules(t, []rule{
		{"between timeouts they have bypassed the queue", bypassed(Result{TimedOut: true, Latency: sec}), true},
		{"between fast errors they show that there is none", bypassed(failure(ms)), false},
	})
}
