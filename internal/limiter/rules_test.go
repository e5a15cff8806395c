package limiter

import (
	"cmp"
	"math"
	"testing"
	"time"
)

// The tests in the files rules_*_test.go start from a known state, and check the effect of one event.

const (
	ms  = time.Millisecond
	sec = time.Second
	t0  = time.Hour // This is the time of the event.
)

var noLimit = math.Inf(1)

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

// given is a deviation from the state that limited describes.
type given func(*Limiter)

// limited returns the limiter of a process that sends 100 requests a second under a limit of 10. The
// baseline is 200 ms and the timeout 1 s, so the target is 600 ms and allows 400 ms in a queue.
func limited(state ...given) *Limiter {
	l := New()
	l.limit, l.timeout = 10, sec
	l.baseline, l.usualBaseline = 200*ms, 200*ms
	l.lastSlow, l.lastOnTarget, l.lastRequest, l.healthChanged = t0-sec, t0-ms, t0, t0
	l.rate = requestRate{since: t0 - 10*time.Minute, intervalStart: t0, recent: 100, usual: 100}
	l.estimator = timeoutEstimator{mean: 200 * ms, gap: 10 * ms, lastResponse: t0}
	l.estimator.median.Add(200 * ms)
	for _, apply := range state {
		apply(l)
	}
	return l
}

func limitOf(n float64) given           { return func(l *Limiter) { l.limit = n } }
func peakOf(n float64) given            { return func(l *Limiter) { l.peak = n } }
func rateOf(n float64) given            { return func(l *Limiter) { l.rate.recent, l.rate.usual = n, n } }
func misses(n int) given                { return func(l *Limiter) { l.missStreak = n } }
func baselineOf(d time.Duration) given  { return func(l *Limiter) { l.baseline = d } }
func meanLatency(d time.Duration) given { return func(l *Limiter) { l.estimator.mean = d } }
func slowAgo(d time.Duration) given     { return func(l *Limiter) { l.lastSlow = t0 - d } }
func sentAgo(d time.Duration) given     { return func(l *Limiter) { l.lastSent = t0 - d } }
func cutAgo(d time.Duration) given      { return func(l *Limiter) { l.lastCut = t0 - d } }
func refusedAgo(d time.Duration) given  { return func(l *Limiter) { l.lastRefusal = t0 - d } }
func failedAgo(d time.Duration) given   { return func(l *Limiter) { l.lastSlowFailure = t0 - d } }
func idleFor(d time.Duration) given     { return func(l *Limiter) { l.lastRequest = t0 - d } }
func untrackedRequests(n uint64) given {
	return func(l *Limiter) { l.untrackedCounts.Store(n<<32 + n) }
}
func stalled(l *Limiter)     { l.unresponsive = true }
func unlimited(l *Limiter)   { l.limit, l.lastSlow = noLimit, never }
func justStarted(l *Limiter) { l.rate.since = t0 - 5*sec }

func silentFor(d time.Duration) given {
	return func(l *Limiter) { l.lastOnTarget, l.estimator.lastResponse = t0-d, t0-d }
}

func spilloverOf(limit float64) given {
	return func(l *Limiter) { l.spillover = &spilloverLimit{limit: limit, lastCut: never} }
}

func pending(n int, age time.Duration) given {
	return func(l *Limiter) {
		for range n {
			l.send(age, l.tracked+1)
		}
	}
}

// send adds a request of the given age, which was sent as one of n in flight, whatever the limit.
func (l *Limiter) send(age time.Duration, n int) Permit {
	l.tracked++
	return l.track(t0-age, n)
}

// ask offers a request, whose timeout defaults to 1 s.
func (l *Limiter) ask(req Request) *Limiter {
	req.Timeout = cmp.Or(req.Timeout, sec)
	l.Acquire(t0, req)
	return l
}

// end completes a request for each result. Each was sent as one of 20 in flight.
func (l *Limiter) end(results ...Result) *Limiter {
	for _, r := range results {
		l.Release(t0, l.send(r.Latency, 20), r)
	}
	return l
}

// endOvertaken completes a request that a later one has overtaken.
func (l *Limiter) endOvertaken(r Result) *Limiter {
	first, second := l.send(r.Latency, 20), l.send(0, 20)
	l.dropOvertaken(second)
	l.Cancel(second)
	l.Release(t0, first, r)
	return l
}

// endUntracked completes a request that took the fast path.
func (l *Limiter) endUntracked(r Result) *Limiter {
	untrackedRequests(1)(l)
	l.updateFastPath(t0)
	l.Release(t0, newPermit(0, 1), r)
	return l
}

func success(d time.Duration) Result  { return Result{OK: true, Latency: d} }
func failure(d time.Duration) Result  { return Result{Latency: d} }
func timedOut(d time.Duration) Result { return Result{TimedOut: true, Latency: d} }
