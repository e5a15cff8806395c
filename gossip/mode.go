package gossip

import (
	"context"
	"log/slog"
	"strings"
	"time"
)

// modeInForce holds the mode in force. A change to or from ModeAlone counts at once, except from
// ModeAlone to ModeDegraded. Any other change counts once it has lasted for the time settle.
type modeInForce struct {
	mode   Mode
	reason string
	want   Mode
	since  time.Duration // when want last changed
	told   bool          // a reason has been logged
	toldAt time.Duration // when a reason was last logged
	log    string        // the reason last logged
}

// move takes the mode that fits the situation, and reports whether the mode in force changes.
func (m *modeInForce) move(now time.Duration, mode Mode, reason string) bool {
	if mode != m.want {
		m.want, m.since = mode, now
	}
	switch {
	case mode == m.mode:
		m.reason = reason
		return false
	case mode == ModeAlone, m.mode == ModeAlone && mode == ModeCoordinated, now-m.since >= settle:
		m.mode, m.reason = mode, reason
		return true
	}
	return false
}

// settle is how long a change between ModeCoordinated and ModeDegraded must last before it counts.
const settle = 2 * time.Second

// modeLogEvery is the shortest time between two log lines about the same mode with new reasons.
const modeLogEvery = time.Minute

// say logs each change of mode. While the member is alone it also logs new reasons for that.
func (m *modeInForce) say(log *slog.Logger, now time.Duration, changed bool, from Mode, s *situation) {
	switch {
	case changed:
	case m.mode != ModeAlone || !s.alone.tried:
		return
	case m.told && (digits(m.reason) == digits(m.log) || now-m.toldAt < modeLogEvery):
		return
	}
	level := slog.LevelWarn
	if m.mode == ModeCoordinated || s.left || m.mode == ModeAlone && !s.alone.met && len(s.alone.seeds) == 0 {
		level = slog.LevelInfo
	}
	m.told, m.toldAt, m.log = true, now, m.reason
	what := "gossip: mode is " + m.mode.String()
	if s.left {
		what = "gossip: this process is stopping"
	}
	log.Log(context.Background(), level, what, "was", from.String(), "reason", m.reason, "members", s.members)
}

// digits removes the digits from a reason, so that a changed number does not make it a new one.
func digits(s string) string {
	return strings.Map(func(r rune) rune {
		if '0' <= r && r <= '9' {
			return -1
		}
		return r
	}, s)
}
