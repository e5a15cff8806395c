package switchover

import (
	"slices"
	"time"
)

// This file collects and sums up the evidence of the peers.

const (
	pollTimeout  = 300 * time.Millisecond // how long a poll waits for replies
	vetoTimeout  = 600 * time.Millisecond // the same, for a poll about a minority's Choice
	pollInterval = 500 * time.Millisecond // between two polls of a member
	// refutedInterval replaces pollInterval after a poll has found that a switch is unwarranted.
	// It is also how long a message shows that its sender lists the chosen server.
	refutedInterval = 2 * time.Second
	// lateSuccess is the time after the first failure within which a success may have been in
	// flight already, and so proves nothing.
	lateSuccess = 250 * time.Millisecond
	// freshSuccess is how long another member's success refutes an outage.
	freshSuccess = 5 * time.Second
	// recentMessage is how long a message shows that a lost peer can be reached.
	recentMessage = 4 * time.Second
	// idleAfter is the time without a success after which a peer has no evidence.
	idleAfter = 30 * time.Second
)

// poll collects the evidence of the members that have this member's Choice.
type poll struct {
	deadline time.Duration
	awaited  []string // the peers that have not replied
	replies  []reply

	contested *Choice       // a minority's Choice that the poll is about, or nil
	since     time.Duration // when that was made
}

type reply struct {
	Report
	from string
	at   time.Duration
}

// newPoll begins a poll. It includes lost peers that have just sent a message, because the membership
// notices the end of a partition only seconds later.
func (m *Machine) newPoll(now, timeout time.Duration) *poll {
	p := &poll{deadline: now + timeout, awaited: slices.Clone(m.peers)}
	for _, name := range m.lost {
		if last, ok := m.heard[name]; ok && now-last.at < recentMessage {
			p.awaited = append(p.awaited, name)
		}
	}
	return p
}

func (p *poll) add(now time.Duration, in *Message, own *Choice) {
	if i := slices.Index(p.awaited, in.From); i >= 0 {
		p.awaited = slices.Delete(p.awaited, i, i+1)
		if in.Choice.Epoch == own.Epoch && in.Choice.Active == own.Active {
			p.replies = append(p.replies, reply{in.Report, in.From, now})
		}
	}
}

// succeededAfter reports whether a call of any member has succeeded after the given time.
func (p *poll) succeededAfter(t time.Duration) bool {
	return slices.ContainsFunc(p.replies, func(r reply) bool { return r.Succeeded && r.at-r.SuccessAge > t })
}

// checkOf returns a member's check of an entry, or nil. A match by server wins over one by name.
func (m *Machine) checkOf(r *Report, entry int) (found *Check) {
	for i, c := range r.Checks {
		if id := (ID{c.Endpoint, c.Server}); m.find(id) == entry && (found == nil || m.local(id).sameServer(m.ids[entry])) {
			found = &r.Checks[i]
		}
	}
	return found
}

// votes counts the members whose check of an entry meets a condition.
func (m *Machine) votes(p *poll, entry int, condition func(*Check) bool) (n int) {
	for i := range p.replies {
		if c := m.checkOf(&p.replies[i].Report, entry); c != nil && condition(c) {
			n++
		}
	}
	return n
}

func passes(c *Check) bool { return c.Passing }
func fails(c *Check) bool  { return !c.Passing }

// findings summarizes a poll's evidence about the active endpoint.
type findings struct {
	weight      uint64        // total weight of all members' failures
	calls       uint64        // different calls among them
	witnesses   int           // members that have only failures
	lastFailure time.Duration // the latest failure of any witness
	lastSuccess time.Duration // the latest success of any member; 0 if there is none
	succeeds    bool          // a member has had a success since this member's first failure
	worked      bool          // a member without failures has had a success within idleAfter
	served      []string      // the peers with a success within freshSuccess

	failedChecks uint64        // in a row, summed over the members
	passes       bool          // the check passes at some member
	passingFor   time.Duration // the longest time for which it has done so
	reachable    bool          // it does so at a member without failures
	ineligible   bool          // it keeps failing at some member, and passes at none
	failsServed  bool          // it fails at a member whose calls succeed, so no network path is the cause
}

func (m *Machine) findings(now time.Duration, p *poll) (f findings) {
	for _, r := range p.replies {
		if r.Failures > 0 {
			f.weight += r.Failures
			f.calls += r.Calls
			f.witnesses++
			f.lastFailure = max(f.lastFailure, r.at-r.FailureAge)
		}
		success := r.at - r.SuccessAge
		if r.Succeeded {
			f.lastSuccess = max(f.lastSuccess, success)
		}
		served := r.Succeeded && now-success < freshSuccess
		if served && r.from != m.config.Self {
			f.served = append(f.served, r.from)
		}
		if r.Succeeded && r.Failures == 0 && r.SuccessAge < idleAfter {
			f.worked = true
		}
		// A member that has failed since its success refutes an outage only for the grace period.
		withinGrace := r.Succeeded && r.SuccessAge < m.config.Grace
		fresh := withinGrace || served && r.Failures == 0
		if fresh && success > m.evidence.streak.first+lateSuccess {
			f.succeeds = true
		}
		f.addCheck(m.checkOf(&r.Report, m.active), &r.Report)
	}
	f.ineligible = f.ineligible && !f.passes
	return f
}

// demoted reports whether the endpoint keeps failing its check although it can be reached.
func (f *findings) demoted() bool { return f.ineligible && f.failsServed }

func (f *findings) addCheck(c *Check, r *Report) {
	switch {
	case c == nil:
	case c.Passing:
		f.passes = true
		f.reachable = f.reachable || r.Failures == 0
		f.passingFor = max(f.passingFor, c.PassingFor)
	default:
		f.failedChecks += max(c.Failures, 1)
		f.ineligible = f.ineligible || c.Persistent
		f.failsServed = f.failsServed || c.Served
	}
}
