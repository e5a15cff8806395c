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

// logChange logs each change of mode. While the member is standalone, it also logs new reasons.
func (m *modeTracker) logChange(log *slog.Logger, now time.Duration, changed bool, from Mode, s *modeInputs) {
	switch {
	case changed:
	case m.mode != ModeAlone || !s.alone.tried:
		return
	case m.logged && (stripDigits(m.reason) == stripDigits(m.loggedReason) || now-m.loggedAt < modeLogInterval):
		return
	}
	level := slog.LevelWarn
	expectsNoPeers := m.mode == ModeAlone && !s.alone.hadPeer && len(s.alone.seeds) == 0
	if m.mode == ModeCoordinated || s.left || expectsNoPeers {
		level = slog.LevelInfo
	}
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
