package switchover

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// This file decides on switches.

const (
	pollTimeout  = 300 * time.Millisecond // how long a poll waits for replies
	pollInterval = 500 * time.Millisecond // between two polls of a member
	// refutedInterval replaces pollInterval after a poll has found the endpoint working.
	refutedInterval = 2 * time.Second
	// lateSuccess is the time after the first failure within which a success may have been in
	// flight already, and so proves nothing.
	lateSuccess = 250 * time.Millisecond
	// freshSuccess is how long another member's success refutes an outage.
	freshSuccess = 5 * time.Second
	// loneGrace is the minimum grace period for a member whose peers have no evidence.
	loneGrace = 5 * time.Second
	// idleAfter is the time without a success after which a peer has no evidence.
	idleAfter = 30 * time.Second
	// holdDown is the time after a failover in which the fleet does not return to an endpoint
	// without evidence that it works.
	holdDown = time.Minute
	// relapseWindow is the time after a failback in which a failover counts as a relapse.
	relapseWindow = 5 * time.Minute
	// maxRelapses is the number of relapses at which the failback delay stops doubling.
	maxRelapses = 6
	// overrideSettles is the time that all members need to learn of an override that replaces
	// another.
	overrideSettles = time.Second
)

// poll collects the evidence of the peers.
type poll struct {
	began   time.Duration
	replies map[string]reply
}

type reply struct {
	Report
	at time.Duration
}

func (p *poll) add(now time.Duration, in *Message, peers []string) {
	if slices.Contains(peers, in.From) {
		p.replies[in.From] = reply{in.Report, now}
	}
}

// votes counts the members whose checks of an endpoint pass, and those whose checks fail.
func (p *poll) votes(endpoint string) (passing, failing int) {
	key := hash(endpoint)
	for _, r := range p.replies {
		switch i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.Endpoint == key }); {
		case i < 0:
		case r.Checks[i].Passing:
			passing++
		default:
			failing++
		}
	}
	return passing, failing
}

// failbackVotes counts the members that prefer an endpoint, and whose checks of it have been
// passing for the given time. Without the first condition, members with opposite rankings would
// switch back and forth.
func (p *poll) failbackVotes(endpoint string, passingFor time.Duration) (n int) {
	key := hash(endpoint)
	for _, r := range p.replies {
		if slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Endpoint == key && c.Preferred && c.Passing && c.PassingFor >= passingFor }) {
			n++
		}
	}
	return n
}

func (m *Machine) pinned() bool { return m.view.Frozen || m.view.Prefer != "" }

func (m *Machine) decide(now time.Duration) {
	if m.obey(now) {
		m.poll = nil
		return
	}
	if m.poll == nil {
		if !m.evidence.streak.current(now) {
			m.blocked = ""
		}
		if now < m.nextPoll || !m.suspects(now) && !m.mayFailBack(now) {
			return
		}
		m.poll = &poll{began: now, replies: map[string]reply{}}
		m.sendToAll(now, Poll)
	}
	p := m.poll
	if len(p.replies) < len(m.peers) && now-p.began < pollTimeout {
		return
	}
	m.poll, m.nextPoll = nil, now+pollInterval
	p.replies[m.config.Self] = reply{m.report(now), now}
	for _, r := range p.replies {
		if r.Pinned {
			return
		}
	}
	if m.suspects(now) {
		m.failOver(now, p)
	} else if m.mayFailBack(now) {
		m.failBack(now, p)
	}
}

// obey applies an operator's override, and reports whether it suspends all other decisions.
func (m *Machine) obey(now time.Duration) bool {
	to := m.view.Prefer
	if to == "" && slices.Contains(m.view.Drained, m.Active()) {
		if i := slices.IndexFunc(m.endpoints, m.available); i >= 0 {
			to = m.endpoints[i]
		}
	}
	if to != "" && to != m.Active() && (m.choice.By != model.SourceOperator || now-m.since >= overrideSettles) {
		m.switchTo(now, Choice{Active: to, Reason: model.SwitchOverride, By: model.SourceOperator})
	}
	if m.pinned() {
		m.blocked = ""
		if m.suspects(now) {
			m.blocked = model.BlockedByOverride
		}
	}
	return to != "" || m.pinned()
}

// available reports whether the fleet may switch to an endpoint.
func (m *Machine) available(endpoint string) bool {
	return endpoint != m.Active() && !slices.Contains(m.view.Drained, endpoint)
}

// suspects reports whether this member has had only failures for the grace period.
func (m *Machine) suspects(now time.Duration) bool {
	r := &m.evidence.streak
	return r.current(now) && !r.refuted && now-r.first >= m.config.Grace
}

// findings summarizes a poll's evidence about the active endpoint.
type findings struct {
	weight      uint64        // total weight of all members' failures
	witnesses   int           // members that have only failures
	lastFailure time.Duration // the latest failure of any witness
	succeeds    bool          // a peer has had a success since this member's first failure
	worked      bool          // a peer without failures has had a recent success
	checksPass  bool          // the health checks of a peer without failures pass
}

func (m *Machine) findings(now time.Duration, p *poll) (f findings) {
	f.lastFailure = m.evidence.streak.last
	key := hash(m.Active())
	for _, r := range p.replies {
		if r.Failures > 0 {
			f.weight, f.witnesses, f.lastFailure = f.weight+r.Failures, f.witnesses+1, max(f.lastFailure, r.at-r.FailureAge)
		} else {
			f.worked = f.worked || r.Succeeded && r.SuccessAge < idleAfter
			f.checksPass = f.checksPass || slices.ContainsFunc(r.Checks, func(c Check) bool { return c.Endpoint == key && c.Passing })
		}
		// A member that has failed since its success refutes an outage only for the grace period.
		fresh := r.SuccessAge < m.config.Grace || r.Failures == 0 && now-(r.at-r.SuccessAge) < freshSuccess
		f.succeeds = f.succeeds || r.Succeeded && fresh && r.at-r.SuccessAge > m.evidence.streak.first+lateSuccess
	}
	return f
}

// failOver leaves the active endpoint if the poll confirms that it is down.
func (m *Machine) failOver(now time.Duration, p *poll) {
	f, own := m.findings(now, p), &m.evidence.streak
	alone := f.witnesses < 2
	if f.succeeds || alone && f.checksPass {
		own.refuted, m.nextPoll = true, now+refutedInterval
		if !m.choiceUnknown() && own.weight >= m.evidence.significant(1) && (alone || f.worked) {
			m.blocked = model.BlockedByOwnPath
		}
		return
	}
	if !m.view.Down && (f.weight < m.evidence.significant(f.witnesses) || f.lastFailure-own.first < m.config.Grace/2) {
		return
	}
	if alone && len(m.peers) > 0 && (f.worked || now-own.first < loneGrace || now < m.vetoedTo) {
		m.blocked = model.BlockedUnconfirmed
		return
	}
	to := m.standby(now, p)
	switch {
	case !m.hasMajority(p):
		m.blocked = model.BlockedByMajority
	case to == "":
		m.blocked = model.BlockedNoStandby
	default:
		c := Choice{Active: to, Reason: model.SwitchFailure, By: model.SourceCluster, Unconfirmed: alone}
		if alone {
			c.By = model.SourceLocal
		}
		if now-m.since < relapseWindow {
			c.Relapses = m.choice.Relapses
			if m.choice.Reason == model.SwitchFailback {
				c.Relapses = min(c.Relapses+1, maxRelapses)
			}
		}
		m.switchTo(now, c)
	}
}

// standby returns the endpoint to fail over to: the first whose health checks pass, or else the
// next one without failing checks. It returns "" if there is none.
func (m *Machine) standby(now time.Duration, p *poll) string {
	at := slices.Index(m.endpoints, m.Active())
	passing, failing := p.votes(m.Active())
	// Unless the checks detect this outage, a passing check elsewhere proves nothing.
	checksDetect := failing > passing
	held := func(i int) bool {
		return m.choice.Reason == model.SwitchFailure && now-m.since < holdDown && (i < at || m.endpoints[i] == m.choice.Previous)
	}
	for i, name := range m.endpoints {
		if passing, failing := p.votes(name); m.available(name) && passing > failing && (checksDetect || !held(i)) {
			return name
		}
	}
	for k := range m.endpoints {
		i := (at + k) % len(m.endpoints)
		if _, failing := p.votes(m.endpoints[i]); m.available(m.endpoints[i]) && failing == 0 && !held(i) {
			return m.endpoints[i]
		}
	}
	return ""
}

func (m *Machine) hasMajority(p *poll) bool { return 2*len(p.replies) > m.config.FleetSize }

// failbackDelay returns how long the checks of a preferred endpoint must have been passing.
func (m *Machine) failbackDelay() time.Duration {
	if n := min(m.choice.Relapses, maxRelapses); n > 0 {
		return max(m.config.FailbackAfter, holdDown<<(n-1))
	}
	return m.config.FailbackAfter
}

// preferred returns the endpoints that rank before the active one.
func (m *Machine) preferred() []string { return m.endpoints[:slices.Index(m.endpoints, m.Active())] }

// mayFailBack reports whether this member's own checks support a failback.
func (m *Machine) mayFailBack(now time.Duration) bool {
	delay := m.failbackDelay()
	return m.config.FailbackAfter > 0 && now-m.since >= delay && slices.ContainsFunc(m.preferred(), func(name string) bool {
		c := m.checks[name]
		// Checks that have passed throughout the outage cannot tell whether it is over.
		blind := m.choice.Reason == model.SwitchFailure && name == m.choice.Previous && c.since < m.since && now-m.since < holdDown
		return !blind && m.available(name) && c.passing && c.last-c.since >= delay
	})
}

// failBack returns to the first preferred endpoint that most checkers find healthy.
func (m *Machine) failBack(now time.Duration, p *poll) {
	for _, name := range m.preferred() {
		if m.available(name) && 2*p.failbackVotes(name, m.failbackDelay()) > len(m.checkers) && m.hasMajority(p) {
			c := Choice{Active: name, Reason: model.SwitchFailback, By: model.SourceCluster, Relapses: m.choice.Relapses}
			if len(m.peers) == 0 {
				c.By, c.Unconfirmed = model.SourceLocal, true
			}
			m.switchTo(now, c)
			return
		}
	}
}

// switchTo makes c the next Choice, and announces it to all peers.
func (m *Machine) switchTo(now time.Duration, c Choice) {
	c.Epoch, c.Previous = m.choice.Epoch+1, m.Active()
	m.adopt(now, c, now)
	m.sendToAll(now, Announce)
}
