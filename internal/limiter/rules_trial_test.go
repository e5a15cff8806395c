package limiter

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// rounds feeds the trial with rounds of responses, each of which lasts one round trip.
type rounds struct {
	*Limiter
	now time.Duration
}

// starved returns a limiter that keeps refusing the usual 100 requests a second under a limit of 20. The
// baseline is 20 ms and the timeout 1 s, so the target is 510 ms.
func starved(state ...given) *rounds {
	l := limited(append([]given{limitOf(20), baselineOf(20 * ms)}, state...)...)
	l.usualBaseline = l.baseline
	return &rounds{l, t0}
}

// then adds a round for each latency, with n requests in flight.
func (r *rounds) then(n int, latencies ...time.Duration) *rounds {
	for _, latency := range latencies {
		for range minRoundResponses {
			r.now += latency / minRoundResponses
			r.lastSlow, r.lastRefusal = r.now, r.now
			r.followTrial(r.now, n, latency)
		}
	}
	return r
}

func (r *rounds) timesOut(n int) *rounds {
	r.estimator.lastResponse = r.now
	for range n {
		r.now += ms
		r.recordSlowFailure(r.now, sec)
	}
	return r
}

func TestWhenATrialBegins(t *testing.T) {
	const high = 700 * ms
	checkRules(t, []rule{
		{"a steady latency above the target raises the limit by half", starved().then(20, high, high).limit, 31},
		{"it becomes the baseline", starved().then(20, high, high).baseline, 630 * ms},
		{"near the target, the baseline stays", starved().then(20, 510*ms, 510*ms).baseline, 20 * ms},
		{"not while the latency rises", starved().then(20, 600*ms, high).limit, 20},
		{"not while it falls", starved().then(20, 800*ms, high).limit, 20},
		{"not while the load rises", starved().then(15, high).then(20, high).limit, 20},
		{"not if the limit serves the usual demand", starved(limitOf(60)).then(60, high, high).limit, 60},
		{"not while a standby serves the other calls", starved(func(l *Limiter) { l.standbyServes = true }).then(20, high, high).limit, 20},
		{"not after timeouts in a row", starved().timesOut(2).then(20, high, high).limit, 20},
		{"but after a single one", starved().timesOut(1).then(20, high, high).limit, 31},
		{"not at a server that is always slow", starved(baselineOf(200*ms)).then(20, high, high).limit, 20},
		{"not in a process that has just started", starved(func(l *Limiter) { l.rate.since = t0 - sec }).then(20, high, high).limit, 20},
	})
}

func TestTheResultOfATrial(t *testing.T) {
	const high = 700 * ms
	begun := func() *rounds { return starved().then(20, high, high).then(20, high) }
	cautious := func() *rounds { return starved().then(20, 510*ms, 510*ms).then(20, 510*ms) }
	reverted := func() *rounds { return cautious().then(31, 790*ms, 790*ms) }
	checkRules(t, []rule{
		{"requests from before it decide nothing", starved().then(20, high, high, 950*ms).trial.state, raised},
		{"the same latency shows no queue", begun().then(31, high).trial.state, foundNoQueue},
		{"a cautious trial then accepts it", cautious().then(31, 510*ms).baseline, 459 * ms},
		{"and the next one triples the limit", cautious().then(31, 510*ms, 510*ms).limit, 94},
		{"but stays within the usual demand", starved(limitOf(30)).then(30, high, high, high).then(46, high, high).limit, 101},
		{"while it is open, calls need time for a longer queue", begun().TrialLatency(), 1085 * ms},
		{"afterwards they do not", reverted().TrialLatency(), 0 * ms},
		{"a higher latency restores the limit", reverted().limit, 20},
		{"and the baseline", begun().then(30, 950*ms, 950*ms).baseline, 20 * ms},
		{"so do timeouts", begun().timesOut(2).limit, 20},
		{"no trial follows at that queue", reverted().then(20, 510*ms, 510*ms, 510*ms, 510*ms).limit, 20},
		{"nor while the trial's queue drains", reverted().then(30, 765*ms, 765*ms).trial.state, foundQueue},
		{"one does if the latency stays high", reverted().then(20, 790*ms, 790*ms).limit, 31},
	})
}

func TestAStepInLatencyAfterAnOutage(t *testing.T) {
	// Only a probe is in flight, while the other calls wait in the queue.
	probed := func(latency time.Duration, state ...given) *Limiter {
		l := limited(append([]given{unlimited, baselineOf(20 * ms), silentFor(3 * sec)}, state...)...)
		l.usualBaseline = l.baseline
		l.followBaseline(t0, 1, 1, latency)
		return l
	}
	// Missing responses have cut the limit, and the first one arrives.
	afterCuts := func(latency time.Duration, state ...given) float64 {
		l := limited(append([]given{limitOf(5), baselineOf(20 * ms)}, state...)...)
		l.followBaseline(t0, 2, 40, latency)
		return l.limit
	}
	checkRules(t, []rule{
		{"the probe's latency becomes the baseline", probed(700 * ms).baseline, 700 * ms},
		{"not if hardly any call has waited", probed(700*ms, rateOf(2)).baseline, 20 * ms},
		{"not for spillover traffic", probed(700*ms, spilloverOf(4)).baseline, 20 * ms},
		{"a step raises the limit to the usual demand", afterCuts(700 * ms), 101},
		{"not a step within the target", afterCuts(400 * ms), 5},
		{"not after an overflow", afterCuts(700*ms, func(l *Limiter) { l.lastOverflow = t0 - sec }), 5},
	})
}

func TestATrialDoesNotRiskAHigherClass(t *testing.T) {
	// limitBeside returns the limit if every tenth request has the given class, and the others the default one.
	limitBeside := func(class inspect.Class) float64 {
		r := starved().then(20, 700*ms)
		r.trial.countRequest(&Request{Class: class})
		for range 9 {
			r.trial.countRequest(&Request{})
		}
		return r.then(20, 700*ms).limit
	}
	checkRules(t, []rule{
		{"the limit has capacity for the higher class", limitBeside(inspect.CriticalPlus), 20},
		{"a lower class prevents no trial", limitBeside(inspect.Sheddable), 31},
	})
}
