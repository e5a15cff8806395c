package procpause

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestPauses runs a timeline: checks that are on time, a pause, its end, and a time without calls.
func TestPauses(t *testing.T) {
	var c detector
	at := func(ms int) time.Duration { return clock.MinRealTime + time.Duration(ms)*time.Millisecond }
	c.called.Store(int64(at(0)))
	c.alertUntil.Store(int64(at(60_000)))
	next := c.observe(at(0))
	for i := range 10 {
		next = c.observe(next + time.Duration(i)*time.Millisecond)
	}
	if c.lastEnd(next) != 0 || c.pausedWithin(next, time.Second) != 0 {
		t.Errorf("a pause without any: %v", c.pauses)
	}
	stood := next + 3*time.Second
	check := func(when string) {
		t.Helper()
		for of, want := range map[time.Duration]time.Duration{time.Second: time.Second, 3500 * time.Millisecond: 3 * time.Second} {
			if lost := c.pausedWithin(stood, of); lost != want {
				t.Errorf("%s: of the last %v %v were lost, want %v", when, of, lost, want)
			}
		}
		if c.lastEnd(stood) != stood {
			t.Errorf("%s: awake since %v, want %v", when, c.lastEnd(stood), stood)
		}
	}
	check("before it has looked")
	c.observe(stood)
	check("afterwards")
	if lost := c.pausedWithin(stood+checkInterval, checkInterval); lost != 0 {
		t.Errorf("%v were lost after it", lost)
	}
	if next = c.observe(at(0) + idleTimeout + time.Second); next != 0 || c.lastEnd(at(0)+time.Hour) != at(0)+idleTimeout+time.Second {
		t.Errorf("it looks at %v, without a call", next)
	}
}

// TestVirtualTime checks that no pause is detected in a test's virtual time.
func TestVirtualTime(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		began := clock.Now()
		RecordCall(began)
		time.Sleep(time.Minute)
		if now := clock.Now(); PausedWithin(now-began) != 0 || LastEnd(now) != 0 {
			t.Errorf("lost %v, awake since %v", PausedWithin(now-began), LastEnd(now))
		}
	})
}

func TestCallsPostponeTheTimerUnlessAnAttemptWasSlow(t *testing.T) {
	c := detector{timer: time.NewTimer(time.Hour)}
	const start, ms = clock.MinRealTime, time.Millisecond
	dueAfterCall := func(at time.Duration) time.Duration {
		c.recordCall(start + at)
		return time.Duration(c.due.Load()) - start
	}
	if first, second := dueAfterCall(0), dueAfterCall(120*ms); first != 150*ms || second != 270*ms {
		t.Errorf("the timer was due at %v and then at %v, want 150ms and 270ms", first, second)
	}
	c.alertUntil.Store(int64(start + alertPeriod))
	if due := dueAfterCall(250 * ms); due != 270*ms {
		t.Errorf("after a slow attempt, a call has moved the timer to %v", due)
	}
}

func TestAPauseIsDetectedFrom200ms(t *testing.T) {
	const start, ms = clock.MinRealTime, time.Millisecond
	for _, alertUntil := range []time.Duration{0, start + alertPeriod} {
		for gap, want := range map[time.Duration]bool{199 * ms: false, 201 * ms: true} {
			var c detector
			c.called.Store(int64(start))
			c.alertUntil.Store(int64(alertUntil))
			c.observe(start)
			if got := c.lastEnd(start+gap) != 0; got != want {
				t.Errorf("alert until %v: a gap of %v counts as a pause: %v", alertUntil, gap, got)
			}
		}
	}
}
