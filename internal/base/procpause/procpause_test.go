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
	next := c.observe(0, at(0))
	for i := range 10 {
		next = c.observe(next, next+time.Duration(i)*time.Millisecond)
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
	old := next
	next = c.observe(next, stood)
	check("afterwards")
	if c.observe(old, stood) != 0 {
		t.Error("two look")
	}
	if lost := c.pausedWithin(stood+checkInterval, checkInterval); lost != 0 {
		t.Errorf("%v were lost after it", lost)
	}
	if next = c.observe(next, at(0)+idleTimeout+time.Second); next != 0 || c.lastEnd(at(0)+time.Hour) != at(0)+idleTimeout+time.Second {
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
