package switchover

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/chance"
)

// This file tracks the evidence from a member's own attempts.

const (
	failureWeight  = 2    // weight of an attempt that fails fast
	timeoutWeight  = 3    // weight of a timeout; higher, since a caller makes fewer such attempts
	minFailures    = 3    // consecutive failed attempts that indicate an outage
	maxFailures    = 30   // the number needed if most attempts have been failing anyway
	falseAlarmRate = 1e-4 // accepted probability that such a streak is due to chance
	rateSamples    = 64   // attempts over which the failure rate is averaged
	onsetSamples   = 12   // attempts in a second average, which notices random errors sooner
	// maxStreakSamples caps the failures of one streak that count in the failure rate, so that an
	// outage does not dominate it.
	maxStreakSamples = 8
	// streakExpiry is the time without a failure after which a streak is forgotten.
	streakExpiry = 15 * time.Second
	// maxCarriedCalls caps the calls of one streak that count towards a chronic failure, so that two
	// short outages do not add up to one.
	maxCarriedCalls = 3
)

// evidence describes the active endpoint since the last switch.
//
// A success ends the streak, which also expires after streakExpiry. Only successes lower the rates
// and clear the carried calls. They do not expire, because a member that rarely calls has no other
// way to tell random errors from an outage.
type evidence struct {
	succeeded   bool
	lastSuccess time.Duration
	failureRate float64 // averaged over rateSamples, before the streak
	onsetRate   float64 // averaged over onsetSamples, before the streak
	streak      streak

	carried      uint64        // failed calls of the streaks that have expired since the last success
	carriedSince time.Duration // when the first of these streaks ended
}

// streak holds the failures since the last success.
type streak struct {
	weight      uint64
	first, last time.Duration
	calls       uint64 // different calls among them; the rest are retries and health checks
	refuted     bool   // a poll since the last failure has shown that the endpoint works
	weak        bool   // it has only attempts that were Suspected
}

// Succeeded records a call that has succeeded at the active endpoint.
func (m *Machine) Succeeded(now time.Duration) {
	e := &m.evidence
	for range min(e.streak.weight/failureWeight, maxStreakSamples) {
		e.failureRate += (1 - e.failureRate) / rateSamples
		e.onsetRate += (1 - e.onsetRate) / onsetSamples
	}
	e.failureRate -= e.failureRate / rateSamples
	e.onsetRate -= e.onsetRate / onsetSamples
	e.succeeded = true
	e.lastSuccess = now
	e.streak = streak{}
	e.carried = 0
	if m.blocked != "" && !m.keepsFailingCheck() {
		m.blocked = ""
	}
	m.commit(now)
}

// Failed records an attempt that has failed at the active endpoint. retry says that an earlier
// attempt of its call has failed too.
func (m *Machine) Failed(now time.Duration, timedOut, retry bool) {
	weight := uint64(failureWeight)
	if timedOut {
		weight = timeoutWeight
	}
	e := &m.evidence
	e.add(now, weight)
	if !retry || e.failedCalls() == 0 {
		e.streak.calls++
	}
}

// Suspected is Failed for an attempt that began at the given time, and whose timeout need not be the
// fault of the endpoint. A streak of only such attempts weighs as if the endpoint passed a check.
func (m *Machine) Suspected(now, began time.Duration, retry bool) {
	r := &m.evidence.streak
	isNew := !r.current(now)
	weak := isNew || r.weak
	m.Failed(now, true, retry)
	r.weak = weak
	if isNew {
		r.first = max(began, m.evidence.lastSuccess)
	}
}

// Unusable records proof that this member has been unable to use the active endpoint since the given
// time. It needs no further failures.
func (m *Machine) Unusable(now, since time.Duration) {
	e := &m.evidence
	e.add(now, e.significant(1))
	e.streak.calls++
	e.streak.first = min(e.streak.first, max(since, e.lastSuccess))
}

// Hanging records that calls without a timeout get no response from the active endpoint.
func (m *Machine) Hanging(now time.Duration, calls int) {
	e := &m.evidence
	e.add(now, timeoutWeight)
	e.streak.calls = max(e.streak.calls, uint64(calls))
}

// add records a failure, which begins a new streak if the last one has expired.
func (e *evidence) add(now time.Duration, weight uint64) {
	r := &e.streak
	if !r.current(now) {
		if e.carried == 0 {
			e.carriedSince = r.last
		}
		e.carried = e.failedCalls()
		*r = streak{first: now}
	}
	r.weight += weight
	r.last = now
	r.refuted = false
	r.weak = false
}

func (r *streak) current(now time.Duration) bool { return r.weight > 0 && now-r.last < streakExpiry }

// failedCalls returns how many calls count towards a chronic failure.
func (e *evidence) failedCalls() uint64 { return e.carried + min(e.streak.calls, maxCarriedCalls) }

// chronic reports whether many calls in a row have failed, over several streaks. A member that calls
// rarely has no other evidence, because each of its streaks expires before the next call.
func (e *evidence) chronic() bool {
	if e.streak.calls == 0 {
		return false // A failed check does not revive old evidence.
	}
	return e.failedCalls() >= max(manyCalls, e.significant(1)/failureWeight)
}

func (e *evidence) manyFailed() bool { return e.streak.calls >= manyCalls || e.chronic() }

// significant returns the total streak weight, over the given number of members, that chance does
// not explain. Callers back off after a few failures, so under random errors many members have a
// short streak at any time. Each member therefore raises the threshold.
func (e *evidence) significant(members int) uint64 {
	n := uint64(chance.UnlikelyStreak(max(e.failureRate, e.onsetRate), falseAlarmRate, minFailures, maxFailures))
	return failureWeight * (n + uint64(max(members-1, 0))*2*(n-minFailures))
}

func (m *Machine) report(now time.Duration) Report {
	e := m.evidence
	if m.choiceUnknown() {
		e = evidence{}
	}
	r := Report{Succeeded: e.succeeded, Pinned: m.pinned()}
	if e.succeeded {
		r.SuccessAge = max(now-e.lastSuccess, 0)
	}
	if e.streak.current(now) || e.chronic() {
		r.Failures = e.streak.weight
		r.Calls = e.streak.calls
		r.FailureAge = max(now-e.streak.last, 0)
	}
	r.Checks = m.reportChecks(now)
	return r
}

// reportChecks returns this member's results without the premature passes. It also leaves out the
// passes that rank below such a one, so that the fleet does not skip an entry for a faster check.
func (m *Machine) reportChecks(now time.Duration) (checks []Check) {
	premature := false
	for i, id := range m.ids {
		c := m.checks[id]
		premature = premature || m.passIsPremature(now, i)
		check := Check{Endpoint: id.Name, Server: id.Server, Passing: c.passing, Preferred: i < m.active, Failures: c.failures}
		switch {
		case !c.known():
			continue
		case c.passing && premature && i != m.active:
			continue
		case c.passing:
			check.PassingFor = c.last - c.since
		case i == m.active:
			check.Persistent = m.keepsFailingCheck()
			check.Served = c.served
		default:
			check.Persistent = c.persistent(m.config.Grace)
			check.Served = m.failureIsMeaningless(i)
		}
		checks = append(checks, check)
	}
	return checks
}
