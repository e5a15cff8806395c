package switchover

import (
	"hash/fnv"
	"math"
	"slices"
	"time"
)

// This file tracks the evidence from a member's own attempts and health checks.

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
)

// evidence describes the active endpoint since the last switch.
type evidence struct {
	succeeded   bool
	lastSuccess time.Duration
	failureRate float64 // averaged over rateSamples, before the streak
	onsetRate   float64 // averaged over onsetSamples, before the streak
	streak      streak
}

// streak holds the failures since the last success.
type streak struct {
	weight      uint64
	first, last time.Duration
	calls       bool // not all of them are health checks
	refuted     bool // a poll since the last failure has shown that the endpoint works
}

// checkState is the result of the health checks of one endpoint.
type checkState struct {
	passing     bool
	since, last time.Duration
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
	e.succeeded, e.lastSuccess, e.streak, m.blocked = true, now, streak{}, ""
}

// Failed records an attempt that has failed at the active endpoint.
func (m *Machine) Failed(now time.Duration, timedOut bool) {
	weight := uint64(failureWeight)
	if timedOut {
		weight = timeoutWeight
	}
	m.evidence.streak.add(now, weight)
	m.evidence.streak.calls = true
}

func (r *streak) add(now time.Duration, weight uint64) {
	if !r.current(now) {
		*r = streak{first: now}
	}
	r.weight, r.last, r.refuted = r.weight+weight, now, false
}

func (r *streak) current(now time.Duration) bool { return r.weight > 0 && now-r.last < streakExpiry }

// significant returns the total streak weight, over the given number of members, that chance does
// not explain. Callers back off after a few failures, so under random errors many members have a
// short streak at any time. Each member therefore raises the threshold.
func (e *evidence) significant(members int) uint64 {
	rate := min(max(e.failureRate, e.onsetRate), 0.99)
	n := uint64(min(max(math.Log(falseAlarmRate)/math.Log(rate), minFailures), maxFailures))
	return failureWeight * (n + uint64(max(members-1, 0))*2*(n-minFailures))
}

func (m *Machine) isChecker() bool { return slices.Contains(m.checkers, m.config.Self) }

// ToCheck returns the endpoints whose health this member should check, given its check interval.
// The active one is included unless calls succeed there.
func (m *Machine) ToCheck(now, interval time.Duration) []string {
	if !m.joined || !m.isChecker() {
		return nil
	}
	if e := &m.evidence; e.succeeded && e.streak.weight == 0 && now-e.lastSuccess < interval {
		delete(m.checks, m.Active())
		return slices.DeleteFunc(slices.Clone(m.endpoints), func(name string) bool { return name == m.Active() })
	}
	return m.endpoints
}

// Checked records the result of a health check.
func (m *Machine) Checked(now time.Duration, endpoint string, passed bool) {
	if !m.isChecker() || !slices.Contains(m.endpoints, endpoint) {
		return
	}
	c, known := m.checks[endpoint]
	if !known || c.passing != passed {
		c = checkState{passing: passed, since: now}
	}
	c.last = now
	m.checks[endpoint] = c
	switch r := &m.evidence.streak; {
	case endpoint != m.Active():
	case !passed:
		r.add(now, failureWeight)
	case !r.calls: // a check may pass although calls fail
		*r, m.blocked = streak{}, ""
	}
}

// ForgetChecks drops the results of the health checks, which no longer run.
func (m *Machine) ForgetChecks() { clear(m.checks) }

// works reports whether this member has recent evidence that the active endpoint works, and none to
// the contrary.
func (m *Machine) works(now time.Duration) bool {
	e, check := &m.evidence, m.checks[m.Active()]
	return !e.streak.current(now) && (e.succeeded && now-e.lastSuccess < workingEvidence || check.passing && now-check.last < workingEvidence)
}

func (m *Machine) report(now time.Duration) Report {
	e := &m.evidence
	if m.choiceUnknown() {
		return Report{Pinned: m.pinned()}
	}
	r := Report{Succeeded: e.succeeded, Pinned: m.pinned()}
	if e.succeeded {
		r.SuccessAge = max(now-e.lastSuccess, 0)
	}
	if e.streak.current(now) {
		r.Failures, r.FailureAge = e.streak.weight, max(now-e.streak.last, 0)
	}
	for _, name := range m.endpoints {
		if c, known := m.checks[name]; known {
			check := Check{Endpoint: hash(name), Passing: c.passing, Preferred: slices.Contains(m.preferred(), name)}
			if c.passing {
				check.PassingFor = c.last - c.since
			}
			r.Checks = append(r.Checks, check)
		}
	}
	return r
}

func hash(endpoint string) uint32 {
	h := fnv.New32a()
	h.Write([]byte(endpoint))
	return h.Sum32()
}
