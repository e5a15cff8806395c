package gossip

import (
	"context"
	"log/slog"
	"strings"
	"time"
)

// modeTracker debounces changes of the member's mode. A change to or from ModeAlone applies
// immediately, except from ModeAlone to ModeDegraded. Any other change applies once it has lasted
// for modeSettleTime.
type modeTracker struct {
	mode         Mode
	reason       string
	want         Mode
	since        time.Duration // when want last changed
	logged       bool          // a reason has been logged
	loggedAt     time.Duration // when a reason was last logged
	loggedReason string        // the reason last logged
	startupEnds  time.Duration // 0 until the first round of joining has ended
	owesWarning  bool          // the last line had level Info only because the member was starting
	withheld     bool          // the change to ModeCoordinated has not been logged yet
	withheldFrom Mode          // the mode before that change
}

// update records the mode that the current inputs call for, and reports whether the effective mode
// has changed.
func (m *modeTracker) update(now time.Duration, mode Mode, reason string) bool {
	if mode != m.want {
		m.want, m.since = mode, now
	}
	switch {
	case mode == m.mode:
		m.reason = reason
		return false
	case mode == ModeAlone, m.mode == ModeAlone && mode == ModeCoordinated, now-m.since >= modeSettleTime:
		m.mode, m.reason = mode, reason
		return true
	}
	return false
}

// modeSettleTime is how long a change between ModeCoordinated and ModeDegraded must last before it
// applies.
const modeSettleTime = 2 * time.Second

// modeLogInterval is the shortest time between two log lines with new reasons for the same mode.
const modeLogInterval = time.Minute

// startupPeriod is how long a new member may find no peer before that is worth a warning. The first
// replica of a fleet always starts alone.
const startupPeriod = 30 * time.Second

// starting reports whether the member is alone, most likely because its peers have not started yet.
func (m *modeTracker) starting(now time.Duration, s *standaloneCauses) bool {
	if m.mode != ModeAlone || s.hadPeer || s.misconfigured() {
		return false
	}
	return len(s.seeds) > 0 && now < m.startupEnds
}

// logChange logs each change of mode. While the member is standalone, it also logs new reasons.
//
// Operators take the line for ModeCoordinated as proof that the network is right. But members join by
// TCP, and one that has no endpoint in use yet has that mode even if UDP is blocked. So the line is
// withheld until a datagram has arrived. The mode itself does not wait, because programs may read it
// as soon as they have joined.
func (m *modeTracker) logChange(log *slog.Logger, now time.Duration, changed bool, from Mode, s *modeInputs) {
	if m.startupEnds == 0 && s.alone.tried {
		m.startupEnds = now + startupPeriod
	}
	if m.mode == ModeCoordinated && s.noDatagram {
		if changed {
			m.withheld, m.withheldFrom = true, from
		}
		return
	}
	if m.withheld {
		m.withheld = false
		from = m.withheldFrom
		changed = m.mode != from
	}
	starting := m.starting(now, &s.alone)
	switch {
	case changed, m.owesWarning && !starting:
	case m.mode != ModeAlone || !s.alone.tried:
		return
	case m.logged && (stripDigits(m.reason) == stripDigits(m.loggedReason) || now-m.loggedAt < modeLogInterval):
		return
	}
	level := slog.LevelWarn
	expectsNoPeers := m.mode == ModeAlone && !s.alone.hadPeer && len(s.alone.seeds) == 0
	if m.mode == ModeCoordinated || s.left || expectsNoPeers || starting {
		level = slog.LevelInfo
	}
	m.owesWarning = starting
	m.logged = true
	m.loggedAt = now
	m.loggedReason = m.reason
	what := "gossip: mode is " + m.mode.String()
	if s.left {
		what = "gossip: this process is stopping"
	}
	log.Log(context.Background(), level, what, "was", from.String(), "reason", m.reason, "members", s.members)
}

// stripDigits removes the digits from a reason, so that a changed number does not make it a new
// one.
func stripDigits(s string) string {
	return strings.Map(func(r rune) rune {
		if '0' <= r && r <= '9' {
			return -1
		}
		return r
	}, s)
}
