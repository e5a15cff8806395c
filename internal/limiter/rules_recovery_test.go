package limiter

import (
	"testing"
	"time"
)

func TestRecoveryOfTheLimit(t *testing.T) {
	recovering := func(l *Limiter) { l.expectRecovery() }
	after := func(n int, latency time.Duration, overtaken bool, state ...given) *Limiter {
		l := limited(state...)
		l.followRecovery(t0, n, latency, overtaken)
		return l
	}
	later := func(l *Limiter, d time.Duration) float64 {
		l.followRecovery(t0+d, 12, 200*ms, false)
		return l.limit
	}
	halved := func(l *Limiter) { l.halveLimit(t0) }
	checkRules(t, []rule{
		{"a cut is followed by a recovery", after(5, 200*ms, false, halved).limit, 10},
		{"there is none without a cut", after(10, 200*ms, false).limit, 10},
		{"the limit doubles", after(10, 200*ms, false, recovering).limit, 20},
		{"a full endpoint would still respond in time", after(10, 500*ms, false, recovering).limit, 15},
		{"the usual traffic bounds it", after(10, 200*ms, false, recovering, rateOf(40)).limit, 12},
		{"a queue lowers it", after(10, 800*ms, false, recovering).limit, 7.5},
		{"a queue ends the recovery", later(after(10, 800*ms, false, recovering), ms), 7.5},
		{"an overtaken request shows no queue", later(after(10, 800*ms, true, recovering), ms), 24},
		{"nor does one of two", later(after(2, 800*ms, false, recovering), ms), 24},
		{"the recovery expires", later(after(1, 200*ms, false, recovering), 5*sec), 10},
	})
}

func TestWaitingDoesNotShortenTheCallerTimeout(t *testing.T) {
	checkRules(t, []rule{
		{"a call that has waited", limited().ask(Request{Timeout: 360 * ms, Queued: true}).timeout, sec},
		{"a new call", limited().ask(Request{Timeout: 360 * ms}).timeout, 990 * ms},
	})
}
