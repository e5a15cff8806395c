package gossip

import (
	"bytes"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestTrust(t *testing.T) {
	for delay, want := range map[time.Duration]float64{
		-time.Second: 1, 0: 1, 100 * time.Millisecond: 1, 550 * time.Millisecond: .5, time.Second: 0, time.Hour: 0,
	} {
		if got := trustOf(delay); got != want {
			t.Errorf("%v late: trust %v, want %v", delay, got, want)
		}
	}
}

func TestEvaluateMode(t *testing.T) {
	ok := modeInputs{members: 3, trust: 1, endpoints: 2}
	tests := []struct {
		name   string
		change func(*modeInputs)
		mode   Mode
		reason string
	}{
		{"well", func(*modeInputs) {}, ModeCoordinated, "3 members"},
		{"short", func(s *modeInputs) { s.uncovered = 1 }, ModeDegraded, "1 of 2 endpoints"},
		{"late", func(s *modeInputs) { s.trust, s.delay = .4, 700*time.Millisecond }, ModeDegraded, "up to 700ms late"},
		{"left", func(s *modeInputs) { s.left = true }, ModeAlone, "has left"},
		{"first", func(s *modeInputs) { s.members = 1 }, ModeAlone, "no seeds are configured"},
		{"waiting", func(s *modeInputs) { s.members, s.alone.seeds = 1, []string{"a:1"} }, ModeAlone, "not responded yet"},
		{"itself", func(s *modeInputs) { s.members, s.alone = 1, standaloneCauses{seeds: []string{"a:1"}, tried: true} }, ModeAlone, "resolve only to this member"},
		{"refused", func(s *modeInputs) {
			s.members, s.alone = 1, standaloneCauses{seeds: []string{"a:1", "b:2"}, tried: true, last: round{tried: 1, err: errors.New("connection refused")}}
		}, ModeAlone, "no peer responds at these seeds: a:1, b:2 (connection refused: nothing listens there, or a firewall refuses)"},
		{"gone", func(s *modeInputs) {
			s.members, s.alone = 1, standaloneCauses{seeds: []string{"a:1"}, tried: true, hadPeer: true}
		}, ModeAlone, "are gone"},
		{"strangers", func(s *modeInputs) { s.members, s.alone = 1, standaloneCauses{decrypt: 2, labels: 3} }, ModeAlone, "2 packets or connections could not be decrypted with Keys; 3 packets"},
	}
	for _, test := range tests {
		s := ok
		test.change(&s)
		mode, reason := s.evaluate()
		if mode != test.mode || !strings.Contains(reason, test.reason) {
			t.Errorf("%s: %v, %q; want %v, %q", test.name, mode, reason, test.mode, test.reason)
		}
		if mode == ModeAlone && !strings.Contains(reason, "local rules") {
			t.Errorf("%s: %q does not say what is done", test.name, reason)
		}
	}
}

func TestModeTracker(t *testing.T) {
	const a, d, c = ModeAlone, ModeDegraded, ModeCoordinated
	for _, test := range []struct {
		name string
		say  []Mode // the mode that fits the situation in each second
		want []Mode
	}{
		{"company counts at once", []Mode{a, c, c, a, c}, []Mode{a, c, c, a, c}},
		{"trouble must last", []Mode{c, d, c, d, d, d, d}, []Mode{c, c, c, c, c, d, d}},
		{"so must its end", []Mode{c, d, d, d, c, d, c, c, c}, []Mode{c, c, c, d, d, d, d, d, c}},
		{"solitude counts at once", []Mode{c, d, d, d, a}, []Mode{c, c, c, d, a}},
		{"company without verdicts", []Mode{a, d, d, d}, []Mode{a, a, a, d}},
	} {
		var m modeTracker
		for i, mode := range test.say {
			was := m.mode
			changed := m.update(time.Duration(i)*time.Second, mode, "why")
			if m.mode != test.want[i] || changed != (m.mode != was) {
				t.Errorf("%s: second %d: %v (changed %v), want %v", test.name, i, m.mode, changed, test.want[i])
			}
		}
	}
}

func TestModeIsLoggedOnce(t *testing.T) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, nil))
	var m modeTracker
	lines := func() int { return strings.Count(out.String(), "\n") }
	s := &modeInputs{members: 1, alone: standaloneCauses{seeds: []string{"a:1"}}}
	at := func(now time.Duration, reason string) {
		was := m.mode
		changed := m.update(now, ModeAlone, reason)
		m.logChange(log, now, changed, was, s)
	}
	at(0, "not yet")
	if lines() != 0 {
		t.Errorf("too early: %s", &out)
	}
	s.alone.tried = true
	at(0, "refused 12 times")
	if lines() != 1 || !strings.Contains(out.String(), "level=INFO") {
		t.Errorf("want no warning during startup: %s", &out)
	}
	out.Reset()
	for i := range 100 {
		at(time.Duration(i)*time.Second, "refused 12 times")
	}
	if lines() != 1 || !strings.Contains(out.String(), "level=WARN") {
		t.Errorf("want one warning: %s", &out)
	}
	at(101*time.Second, "refused 13 times")
	if lines() != 1 {
		t.Errorf("another number is no other reason: %s", &out)
	}
	at(102*time.Second, "wrong key")
	at(103*time.Second, "refused 12 times")
	at(104*time.Second, "wrong key")
	if lines() != 2 {
		t.Errorf("want a line for another reason, and not each time: %s", &out)
	}
	was := m.mode
	m.logChange(log, 0, m.update(105*time.Second, ModeCoordinated, "3 members"), was, s)
	if lines() != 3 || !strings.Contains(out.String(), "level=INFO msg=\"gossip: mode is coordinated\" was=alone reason=\"3 members\"") {
		t.Errorf("a change of mode: %s", &out)
	}
}
