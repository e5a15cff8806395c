package upstream

import (
	"cmp"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file summarises this process's recent outcomes at an endpoint.

const (
	failureStreak       = 3  // failed attempts in a row that make an endpoint unhealthy
	failureStreakExpiry = 60 // seconds after the last of them until the streak is forgotten

	// recoveredAfter is the number of consecutive successes after which an endpoint that was ejected for
	// failures has recovered, although it gets its traffic back only gradually.
	recoveredAfter = 8
)

// recentOutcomes summarises an endpoint's latest attempts. The counts are readings of cumulative
// counters and may wrap, since only their differences matter.
type recentOutcomes struct {
	ok, timedOut, failed, rejected, retries, excused, throttled, late uint32

	okAt, failedAt int64 // the seconds of the last success and of the last failure
	streak         uint8 // failures since the last reading with a success, up to failureStreak
	timeouts       bool  // the latest failures were mostly timeouts
	everOK         bool
	streakSince    time.Duration // when the streak's first failure was counted

	runs   runs
	shares failureShares
}

// countOutcomes adds the attempts that have ended since the last reading to e.recent and to the
// service's call counts. The caller holds mu, and has collected the counters.
func (e *Endpoint) countOutcomes(now time.Duration) {
	r := &e.recent
	t := cmp.Or(e.tallied.Load(), &noTally)
	n := &e.sums.attempts
	grown := func(was *uint32, is uint64) uint64 {
		d := uint32(is) - *was
		*was = uint32(is)
		return uint64(d)
	}
	ok := grown(&r.ok, n.OK+t.wouldRefuse.ok.Load()+t.wouldHold.ok.Load())
	timedOut := grown(&r.timedOut, n.FailSlow)
	failed := grown(&r.failed, n.FailFast+t.wouldRefuse.failed.Load()+t.wouldHold.failed.Load())
	rejected := grown(&r.rejected, t.refused.Load()+t.byBreaker.Load())
	retries := grown(&r.retries, t.retries.Load())
	if timedOut+failed > 0 {
		r.failedAt = secondOf(now)
		if r.streak == 0 {
			r.streakSince = now
		}
		r.timeouts = timedOut >= failed
		r.streak = uint8(min(uint64(r.streak)+timedOut+failed, failureStreak))
	}
	if ok > 0 {
		r.okAt = secondOf(now)
		r.everOK = true
		r.streak = 0
	}
	d := inspect.CallCounts{Succeeded: ok}
	c := &e.service.calls
	downstream := grown(&r.excused, e.DownstreamFailures()) // failures of a downstream dependency are not part of a streak
	failed += downstream
	throttled := grown(&r.throttled, e.throttledResponses())
	late := grown(&r.late, e.LateCalls())
	r.runs.add(secondOf(now), ok, timedOut+failed)
	r.shares.add(secondOf(now), ok, timedOut+failed+throttled+late, timedOut+failed-downstream)
	if c.estimated() {
		d.Failed = timedOut + failed - min(retries, timedOut+failed) + rejected
		d.Rejected = rejected
		c.retried.CompareAndSwap(false, retries > 0)
	}
	if d != (inspect.CallCounts{}) || timedOut+failed+throttled+late > 0 || c.pending() {
		c.add(now, d, model.FailedAttempts{TimedOut: timedOut + late, Other: failed, Downstream: downstream, Throttled: throttled})
	}
}

func (r *recentOutcomes) serving(now time.Duration) bool {
	return r.everOK && secondOf(now)-r.okAt < windowSeconds
}

func (r *recentOutcomes) failedLately(now time.Duration) bool {
	return secondOf(now)-r.failedAt < failureStreakExpiry
}

// cause returns the cause that the current streak of failures suggests, or "" if there is no
// streak.
func (r *recentOutcomes) cause(now time.Duration) inspect.Cause {
	switch {
	case r.streak < failureStreak || !r.failedLately(now):
		return ""
	case r.timeouts:
		return inspect.CauseUnresponsive
	}
	return inspect.CauseFailing
}

// partialCause returns the cause of an endpoint at which many attempts still fail among successes, or "".
func (r *recentOutcomes) partialCause(now time.Duration) inspect.Cause {
	switch {
	case !r.shares.frequent() || secondOf(now)-r.failedAt > shareHalfLifeSeconds:
		return ""
	case r.timeouts:
		return inspect.CauseSlow
	}
	return inspect.CauseFailing
}

// recentOutcomes returns a copy of e.recent.
func (e *Endpoint) recentOutcomes() recentOutcomes {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.recent
}

// runs follows the latest run of successes at an endpoint, and the run of failures before it.
type runs struct {
	failures, successes uint8 // up to recoveredAfter each
	inBlock             uint8 // successes in the current block
	failedAt            int64 // the second of the last failure

	// since is the second in which the last complete block of successes began, or else the run did.
	// A block has recoveredAfter of them.
	since, blockSince int64
}

func (r *runs) add(second int64, ok, failed uint64) {
	if failed > 0 {
		if r.successes > 0 || ok > 0 {
			r.failures = 0
		}
		*r = runs{failures: uint8(min(uint64(r.failures)+failed, recoveredAfter)), failedAt: second}
		return
	}
	// Errors return sooner than responses, so the rest of a batch at a flaky pod would look like a recovery.
	if ok == 0 || r.failures > 0 && second-r.failedAt < 2 {
		return
	}
	if r.successes == 0 {
		r.since = second
	}
	if r.inBlock == 0 {
		r.blockSince = second
	}
	r.successes = uint8(min(uint64(r.successes)+ok, recoveredAfter))
	r.inBlock = uint8(min(uint64(r.inBlock)+ok, recoveredAfter))
	if r.inBlock == recoveredAfter {
		r.since = r.blockSince
		r.inBlock = 0
	}
}

// succeededSince reports whether recoveredAfter attempts in a row have succeeded after the given second.
func (r *runs) succeededSince(second int64) bool {
	return r.successes == recoveredAfter && r.since > second
}

// showRecovery reports whether an endpoint that was ejected in the second ejectedAt serves its calls again.
// The first successes show that if it was down. A flaky endpoint needs a longer run.
func (r *runs) showRecovery(ejectedAt int64, timedOut bool) bool {
	if r.successes == 0 {
		return false
	}
	if r.since < ejectedAt {
		return false // The cluster can eject an endpoint before this process has seen it fail.
	}
	wasDown := r.failures >= failureStreak || timedOut // A few requests suffice to eject a hung endpoint.
	return wasDown || r.failures+r.successes >= recoveredAfter
}

// failureShares weighs the attempts at an endpoint since it began to fail. Older ones weigh less.
type failureShares struct {
	ok, failed float32
	own        float32 // of failed, the errors and timeouts for which the server has not blamed a dependency
	since, at  int64   // the seconds of the first failure, and of the last update
}

const (
	shareHalfLifeSeconds = 2
	negligibleFailures   = 0.25 // below this weight, the failures are forgotten
	significantFailures  = 1.5  // from this weight, they are more than one recent failure
	frequentFailures     = 4    // from this weight, they are no chance
	significantOneIn     = 10   // attempts of which one must fail for a significant share
)

func (s *failureShares) add(second int64, ok, failed, own uint64) {
	if s.failed == 0 {
		if failed == 0 {
			return
		}
		*s = failureShares{since: second, at: second}
	}
	weight := float32(math.Exp2(float64(min(s.at-second, 0)) / shareHalfLifeSeconds))
	s.at = second
	s.ok = s.ok*weight + float32(ok)
	s.failed = s.failed*weight + float32(failed)
	s.own = s.own*weight + float32(own)
	if s.failed < negligibleFailures {
		*s = failureShares{}
	}
}

func (s *failureShares) significant() bool {
	return s.failed >= significantFailures && s.failed*significantOneIn >= s.ok+s.failed
}

// frequent reports whether the endpoint's own failures are many, and a significant share.
func (s *failureShares) frequent() bool {
	return s.own >= frequentFailures && s.own*significantOneIn >= s.ok+s.failed
}

func (s *failureShares) mostFail() bool { return s.significant() && s.failed > s.ok }

// snapshotInterval is the time between two snapshots of a localHistory.
const snapshotInterval = time.Second

// localHistory holds the totals of this process's attempts at the last tick, and at the start of a
// rolling window that is about one to two snapshot intervals long.
type localHistory struct {
	latest    reading
	snapshots [2]reading // newest first
}

// reading is the part of model.Totals that LocalEvidence needs. The counts may wrap, since only
// their differences matter.
type reading struct {
	at, latency                    time.Duration
	demand, ok, failSlow, failFast uint32
}

func (h *localHistory) record(now time.Duration, t *model.Totals) {
	previous := h.latest
	h.latest = reading{now, t.OKLatency, uint32(t.Demand), uint32(t.OK), uint32(t.FailSlow), uint32(t.FailFast)}
	switch {
	case previous.at == 0:
		h.snapshots = [2]reading{h.latest, h.latest}
	case previous.at-h.snapshots[0].at >= snapshotInterval:
		h.snapshots = [2]reading{previous, h.snapshots[0]}
	}
}

// LocalEvidence returns this process's recent outcomes at the endpoint. It explains decisions of
// the concurrency limiter.
func (e *Endpoint) LocalEvidence() inspect.Evidence {
	if e == nil {
		return inspect.Evidence{}
	}
	now := clock.Now()
	w := e.limiter.State(now)
	e.mu.Lock()
	defer e.mu.Unlock()
	is, was := &e.history.latest, &e.history.snapshots[1]
	v := inspect.Evidence{Reporters: 1, State: "closed", Baseline: w.Baseline, Window: (is.at - was.at).Round(10 * time.Millisecond), TimedOut: uint64(is.failSlow - was.failSlow)}
	if w.AdmitRatio < 1 {
		v.State = "dim"
	}
	v.Failures = v.TimedOut + uint64(is.failFast-was.failFast)
	ok := uint64(is.ok - was.ok)
	v.Outcomes = v.Failures + ok
	if ok > 0 {
		v.Latency = model.LatencySince(is.latency, was.latency) / time.Duration(ok)
	}
	if v.Window > 0 {
		v.Demand = float64(is.demand-was.demand) / v.Window.Seconds()
	}
	return v
}

// SentRatio returns the share of recent calls that the concurrency limit has let through, at once or
// after a wait. The limiter's own admit ratio would count a call that has only been delayed as refused.
func (e *Endpoint) SentRatio(now time.Duration) model.Ratio {
	if e.LimiterState(now).AdmitRatio == 1 {
		return model.AdmitAll
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	is, was := &e.history.latest, &e.history.snapshots[1]
	ended := is.ok - was.ok + is.failSlow - was.failSlow + is.failFast - was.failFast
	calls := max(is.demand-was.demand, 1)
	return model.RatioOf(float64(ended) / float64(calls))
}
