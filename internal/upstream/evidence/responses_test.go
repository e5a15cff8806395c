package evidence

import (
	"testing"
	"time"
)

// TestCancelledWhileOthersSucceed checks that a cancelled attempt is no evidence if another attempt
// succeeded while it ran.
func TestCancelledWhileOthersSucceed(t *testing.T) {
	const usual, took, now = 5 * time.Millisecond, time.Second, time.Minute
	for _, tc := range []struct {
		answered  time.Duration // time of the last response; 0 if there has been none
		cancelled bool
		overdue   bool
	}{
		{0, true, true},
		{now - 2*took, true, true},
		{now - took/2, true, false},
		{now - took/2, false, true},
		{2 * now, true, true}, // by another clock
	} {
		var g Record
		for range 200 {
			g.AddLatency(usual)
		}
		if tc.answered > 0 {
			g.succeeded(tc.answered)
		}
		if overdue := g.Overdue(now, took, 0, TimeLimit{Timeout: time.Second, Cancelled: tc.cancelled}); overdue != tc.overdue {
			t.Errorf("%+v: overdue %v", tc, overdue)
		}
	}
}

// TestStreakOfAbandonedAttempts checks that attempts abandoned shortly after the usual tail
// latency, as at an overloaded server, are evidence only in a long streak.
func TestStreakOfAbandonedAttempts(t *testing.T) {
	const usual, patience = 200 * time.Millisecond, 230 * time.Millisecond
	for _, w := range []TimeLimit{{Timeout: time.Second, Configured: true, Cancelled: true}, {Timeout: time.Second, Cancelled: true}, {Timeout: time.Second}} {
		var g Record
		for range 200 {
			g.AddLatency(usual)
		}
		for i := range 2 * maxMissed {
			if overdue := g.Overdue(time.Duration(i)*time.Second, patience, 0, w); overdue != (i >= maxMissed) {
				t.Errorf("%+v: the %d. in a row is overdue: %v", w, i+1, overdue)
			}
		}
		if g.succeeded(0); g.Overdue(0, patience, 0, w) {
			t.Errorf("%+v: there was an answer, and the next one is overdue", w)
		}
		if g.Overdue(0, usual/2, 0, w) {
			t.Errorf("%+v: who goes away early is evidence", w)
		}
	}
}

// TestWarmupCoversTheFirstBatch begins with a batch whose cache hits alone would fill the warm-up.
func TestWarmupCoversTheFirstBatch(t *testing.T) {
	const began, hit, miss = time.Minute, time.Millisecond, time.Second
	var r Record
	for range 100 {
		r.SampleLatency(began, hit)
	}
	if !r.InWarmup(began) || r.InWarmup(began+miss) {
		t.Error("the warm-up should cover the first batch, and no later call")
	}
	for range 40 {
		r.SampleLatency(began, miss)
	}
	if r.Tail() != miss {
		t.Errorf("the tail is %v, want %v", r.Tail(), miss)
	}
	r.SampleLatency(began+miss, time.Minute)
	if r.Tail() > miss*11/10 {
		t.Errorf("one later outlier has raised the tail to %v", r.Tail())
	}
}
