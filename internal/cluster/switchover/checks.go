package switchover

import (
	"slices"
	"time"
)

// This file tracks a member's own health checks.

const (
	// persistentChecks is how many checks in a row must fail to outweigh calls that succeed. It
	// doubles if a shorter run of failures has ended within flakyWindow.
	persistentChecks = 6
	flakyWindow      = time.Minute
	// recheckFor is how long a member runs the checks in addition to the three checkers.
	recheckFor = 10 * time.Second
	// urgentInterval caps the check interval while a failover waits for a result.
	urgentInterval = time.Second
)

// Health is the result of a health check.
type Health uint8

// The results of a health check.
const (
	Failing  Health = iota
	Passing         // the endpoint is eligible
	Standby         // it fails because it follows another endpoint, so it is no longer deposed
	Untested        // the check could not run
	Rejected        // it fails because the server objects to the check itself
	NotFound        // it is Rejected because the server lacks what it asks for
)

// rejected reports whether the server objects to the check itself.
func (h Health) rejected() bool { return h == Rejected || h == NotFound }

// checkState is the result of the health checks of one endpoint.
//
// Checks run without calls, and a pass clears what the failures have set, apart from flakyUntil.
// The state is dropped when the member stops checking.
type checkState struct {
	passing     bool
	result      Health        // the last one; Failing if there is none
	wasRejected bool          // a result since it last passed was Rejected or NotFound
	conclusive  bool          // since it last passed, it has been Standby, or has kept failing while another entry passed
	failures    uint64        // in a row
	served      bool          // a call has succeeded between two of them
	since, last time.Duration // the first and the latest result of this run of passes or failures
	flakyUntil  time.Duration // see persistentChecks
	untested    int           // checks in a row that could not run
}

func (c checkState) known() bool { return c.passing || c.failures > 0 }

// persistent reports whether the endpoint keeps failing its check.
func (c checkState) persistent(grace time.Duration) bool {
	needed := uint64(persistentChecks)
	if c.since < c.flakyUntil {
		needed *= 2
	}
	return c.failures >= needed && c.last-c.since >= grace
}

// shouldCheck reports whether this member runs the health checks.
func (m *Machine) shouldCheck(now time.Duration) bool {
	if !m.joined {
		return m.first || m.mayHurry()
	}
	return slices.Contains(m.checkers, m.config.Self) || now < m.recheckUntil
}

// ToCheck returns the entries whose health this member should check, and the interval. That is
// shorter than the configured one while calls wait for a result.
func (m *Machine) ToCheck(now, interval time.Duration) (entries []Entry, _ time.Duration) {
	if m.shouldCheck(now) {
		entries = m.entries
	}
	switch {
	case !m.joined && m.first && m.view.Called:
		interval = min(interval, Tick)
	case m.comeback.pending:
		interval = min(interval, urgentInterval, max(m.config.Grace/4, Tick))
	case m.pollNeedsCheck(now):
		interval = min(interval, urgentInterval, max(m.config.Grace, Tick))
	}
	return entries, interval
}

// pollNeedsCheck reports whether a poll has lacked a newer result than this member has.
func (m *Machine) pollNeedsCheck(now time.Duration) bool {
	for i, id := range m.ids {
		c := m.checks[id]
		if !c.known() || c.last >= m.doubted {
			continue
		}
		if i == m.active && c.failures < minFailures-1 {
			return true
		}
		if m.passIsPremature(now, i) {
			return true
		}
	}
	return false
}

// Checked records the result of a health check. Only the Name and the Address of e count.
func (m *Machine) Checked(now time.Duration, e Entry, h Health) {
	failed := h == Failing || h.rejected()
	i := slices.IndexFunc(m.entries, func(own Entry) bool { return own.Name == e.Name && own.Address == e.Address })
	switch {
	case i < 0 || !m.shouldCheck(now):
	case failed && i == m.active && m.config.CheckStandbysOnly:
		delete(m.checks, m.ids[i])
	case h != Untested:
		m.recordCheck(now, i, h)
	case m.joined || m.view.Called: // until the first call, the program may still be creating its transport
		m.checks[m.ids[i]] = checkState{untested: m.checks[m.ids[i]].untested + 1}
	}
	if !m.joined {
		m.start(now)
	}
}

func (m *Machine) recordCheck(now time.Duration, i int, h Health) {
	m.trackComeback(now, i, h)
	c := m.checks[m.ids[i]]
	if passed := h == Passing; !c.known() || c.passing != passed {
		if c.failures > 0 && c.failures < persistentChecks {
			c.flakyUntil = now + flakyWindow
		}
		c.passing = passed
		c.since = now
		c.failures = 0
		c.untested = 0
	}
	c.last = now
	if !c.passing {
		c.failures++
	}
	c.result = h
	c.wasRejected = h.rejected() || c.wasRejected && !c.passing
	c.conclusive = h == Standby || c.conclusive && !c.passing
	succeededMeanwhile := m.evidence.succeeded && m.evidence.lastSuccess > c.since+lateSuccess
	c.served = !c.passing && i == m.active && succeededMeanwhile
	m.checks[m.ids[i]] = c
	m.judgeCheck(h)
	switch r := &m.evidence.streak; {
	case h == Standby && m.deposed(i):
		m.choice.Deposed = m.without(m.choice.Deposed, i)
		m.poll = nil
		m.revise(now)
	case i != m.active:
	case !c.passing && !m.checkIsBroken():
		m.evidence.add(now, failureWeight)
	case r.calls == 0: // a check may pass although calls fail
		*r, m.blocked = streak{}, ""
	}
}

// dropStaleChecks forgets the results of checks that this member no longer runs.
func (m *Machine) dropStaleChecks(now time.Duration) {
	for id := range m.checks {
		if !slices.Contains(m.ids, id) || !m.view.Checks || !m.shouldCheck(now) {
			delete(m.checks, id)
		}
	}
	if len(m.checks) == 0 {
		m.comeback = comeback{}
		m.checkRefuted = false
	}
}

// keepsFailingCheck reports whether this member's check of the active endpoint keeps failing, and
// is not disregarded as broken.
func (m *Machine) keepsFailingCheck() bool {
	return m.checks[m.ids[m.active]].persistent(m.config.Grace) && !m.checkIsBroken()
}
