package switchover

import (
	"slices"
	"time"
)

// This file handles checks that fail at all entries. Either all are unreachable (rule 6), or the
// check is broken (rule 7). Only a member that runs the checks has the history that tells, so it
// applies both rules to its Report.

const (
	// refutedAfter is how long the check must have failed at all entries before a successful call
	// shows that it is broken. An outage need not reach all connections at the same instant.
	refutedAfter = time.Second
	// conclusiveChecks is how many checks in a row an entry must fail while another one passes, so
	// that the two results cannot merely straddle the beginning of a common failure.
	conclusiveChecks = 2
)

// comeback describes the end of an outage of all entries.
//
// It ends with a later check, or with a switch.
type comeback struct {
	pending bool          // a passive entry has responded first, and the active one has not had its chance yet
	at      time.Duration // of that response
}

// anyResponds reports whether the last check of any entry has shown that its server works.
func (m *Machine) anyResponds() bool {
	return slices.ContainsFunc(m.ids, func(id ID) bool { return m.checks[id].passing || m.checks[id].result == Standby })
}

// trackComeback applies rule 6 to a result for entry i that has not been recorded yet.
func (m *Machine) trackComeback(now time.Duration, i int, h Health) {
	responds := h == Passing || h == Standby
	active := m.checks[m.ids[m.active]]
	if responds && m.checks[m.ids[i]].failures > 0 && !m.anyResponds() {
		m.comeback = comeback{pending: true, at: now}
		if m.checkIsBroken() { // Its failures so far do not count towards a demotion either.
			m.checks[m.ids[m.active]] = checkState{failures: 1, since: now, last: active.last}
		}
	}
	if !m.comeback.pending {
		return
	}
	waited := now - m.comeback.at
	switch {
	case i == m.active && h == Passing:
		m.comeback.pending = false
		m.evidence.streak, m.evidence.carried = streak{}, 0
	case i == m.active && h == Standby:
		m.comeback.pending = false
	case !active.known(): // Only calls can show its recovery, and they may be backing off.
		m.comeback.pending = waited < max(m.config.Grace, longGrace)
	case i == m.active:
		// This check may have begun as soon as the previous one ended.
		beganTooSoon := active.last-m.comeback.at < m.config.Grace/2
		m.comeback.pending = beganTooSoon || waited < m.config.Grace
	}
}

// passIsPremature reports whether a passive entry passes its check, but has not been seen to do so
// while the active one fails (rule 6).
func (m *Machine) passIsPremature(now time.Duration, i int) bool {
	c := m.checks[m.ids[i]]
	if i == m.active || !c.passing {
		return false
	}
	if i == m.find(m.choice.Origin) {
		return false // Undoing a switch deposes nothing.
	}
	if m.comeback.pending {
		return true
	}
	if m.checks[m.ids[m.active]].served {
		return false // The active entry can be reached.
	}
	return m.evidence.streak.current(now) && c.last < m.evidence.streak.first
}

// allFailingSince returns since when no entry has passed its check or been Standby. It returns
// false unless that is known of all entries.
func (m *Machine) allFailingSince() (since time.Duration, ok bool) {
	for _, id := range m.ids {
		c := m.checks[id]
		if c.failures == 0 && c.untested == 0 {
			return 0, false
		}
		since = max(since, c.since)
	}
	return since, !m.anyResponds()
}

// judgeCheck records what the latest result shows about the check itself.
func (m *Machine) judgeCheck(h Health) {
	if h == Passing {
		for id, c := range m.checks {
			if c.failures >= conclusiveChecks {
				c.conclusive = true
				m.checks[id] = c
			}
		}
	}
	if m.anyResponds() {
		m.checkRefuted = false
	} else if m.evidence.succeeded {
		m.refuteCheck(m.evidence.lastSuccess)
	}
}

// refuteCheck weighs a call that has succeeded at the given time against the check.
func (m *Machine) refuteCheck(success time.Duration) {
	if since, ok := m.allFailingSince(); ok && success > since+refutedAfter {
		m.checkRefuted = true
	}
}

// failureIsMeaningless reports whether a passive entry fails only because the check is broken
// (rule 7).
func (m *Machine) failureIsMeaningless(i int) bool {
	if m.config.OneWay {
		return false // The entry may be unwritable or stale, and the switch would be final.
	}
	c := m.checks[m.ids[i]]
	if i == m.active || c.conclusive {
		return false
	}
	// A 404 or a redirect at this entry alone may be how a standby says that it is not the leader.
	missingOnlyHere := c.result == NotFound && !m.checks[m.ids[m.active]].wasRejected
	checkIsBroken := c.result.rejected() && !missingOnlyHere
	if !checkIsBroken && !m.checkRefuted {
		return false
	}
	_, allFail := m.allFailingSince()
	return allFail
}

// checkIsBroken reports whether this member disregards the failures of its check.
func (m *Machine) checkIsBroken() bool { return m.firstEntry(m.failureIsMeaningless) >= 0 }

// excused reports whether most checkers in a poll find the failures of a passive entry meaningless.
// Members that recheck have no vote, because they have not seen how the failures began.
func (m *Machine) excused(p *poll, entry int) bool {
	if entry == m.active || m.config.OneWay {
		return false
	}
	lead := 0
	for _, r := range p.replies {
		c := m.checkOf(&r.Report, entry)
		switch {
		case c == nil || !slices.Contains(m.checkers, r.from):
		case c.Served:
			lead++
		default:
			lead--
		}
	}
	return lead > 0
}
