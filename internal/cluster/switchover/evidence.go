package switchover

import (
	"hash/fnv"
	"math"
	"slices"
	"time"
)

// This file has what a member knows from its own attempts and health checks.

const (
	failureWeight  = 2                // of an attempt that fails fast
	timeoutWeight  = 3                // of one that times out, since a caller makes fewer of those
	minFailures    = 3                // failed attempts in a row that show an outage
	maxFailures    = 30               // the same if most attempts have been failing anyway
	falseAlarmRate = 1e-4             // accepted probability that such a row is chance
	rateSamples    = 64               // attempts over which the failure rate is averaged
	onsetSamples   = 12               // the same for a second average, which notices the onset of random errors sooner
	maxRowSamples  = 8                // failures of one row that count in that rate, so that an outage does not dominate it
	rowExpiry      = 15 * time.Second // without a failure, after which a row is forgotten
)

// evidence is about the active endpoint since the last switch.
type evidence struct {
	succeeded   bool
	lastSuccess time.Duration
	failureRate float64 // before the row
	onsetRate   float64 // likewise
	row         row
}

// row is the failures since the last success.
type row struct {
	weight      uint64
	first, last time.Duration
	calls       bool // not all of them are health checks
	refuted     bool // a poll since the last of them has shown that the endpoint works
}

// checkState is the result of the health checks of one endpoint.
type checkState struct {
	passing     bool
	since, last time.Duration
}

// Succeeded records a call that has succeeded at the active endpoint.
func (m *Machine) Succeeded(now time.Duration) {
	e := &m.evidence
	for range min(e.row.weight/failureWeight, maxRowSamples) {
		e.failureRate += (1 - e.failureRate) / rateSamples
		e.onsetRate += (1 - e.onsetRate) / onsetSamples
	}
	e.failureRate -= e.failureRate / rateSamples
	e.onsetRate -= e.onsetRate / onsetSamples
	e.succeeded, e.lastSuccess, e.row, m.blocked = true, now, row{}, ""
}

// Failed records an attempt that has failed at the active endpoint.
func (m *Machine) Failed(now time.Duration, timedOut bool) {
	weight := uint64(failureWeight)
	if timedOut {
		weight = timeoutWeight
	}
	m.evidence.row.add(now, weight)
	m.evidence.row.calls = true
}

func (r *row) add(now time.Duration, weight uint64) {
	if !r.current(now) {
		*r = row{first: now}
	}
	r.weight, r.last, r.refuted = r.weight+weight, now, false
}

func (r *row) current(now time.Duration) bool { return r.weight > 0 && now-r.last < rowExpiry }

// significant returns the total weight of the rows of so many members that chance does not explain.
// Callers back off after a few failures, so under random errors many members are in a short row at
// any time. Each of them therefore raises the threshold.
func (e *evidence) significant(members int) uint64 {
	rate := min(max(e.failureRate, e.onsetRate), 0.99)
	n := uint64(min(max(math.Log(falseAlarmRate)/math.Log(rate), minFailures), maxFailures))
	return failureWeight * (n + uint64(max(members-1, 0))*2*(n-minFailures))
}

func (m *Machine) isChecker() bool { return slices.Contains(m.checkers, m.config.Self) }

// ToCheck returns the endpoints whose health this member should check, if it does so at the given
// interval. The active one is among them unless calls succeed there.
func (m *Machine) ToCheck(now, interval time.Duration) []string {
	if !m.joined || !m.isChecker() {
		return nil
	}
	if e := &m.evidence; e.succeeded && e.row.weight == 0 && now-e.lastSuccess < interval {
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
	switch r := &m.evidence.row; {
	case endpoint != m.Active():
	case !passed:
		r.add(now, failureWeight)
	case !r.calls: // a check may pass although calls fail
		*r, m.blocked = row{}, ""
	}
}

// works reports whether this member has recent evidence that the active endpoint works, and none that it does not.
func (m *Machine) works(now time.Duration) bool {
	e, check := &m.evidence, m.checks[m.Active()]
	return !e.row.current(now) && (e.succeeded && now-e.lastSuccess < workingEvidence || check.passing && now-check.last < workingEvidence)
}

func (m *Machine) report(now time.Duration) Report {
	e := &m.evidence
	if m.astray() {
		return Report{Pinned: m.pinned()}
	}
	r := Report{Succeeded: e.succeeded, Pinned: m.pinned()}
	if e.succeeded {
		r.SuccessAge = max(now-e.lastSuccess, 0)
	}
	if e.row.current(now) {
		r.Failures, r.FailureAge = e.row.weight, max(now-e.row.last, 0)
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
