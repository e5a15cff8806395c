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
		late      bool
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
		if late := g.AbandonedLate(now, took, 0, TimeLimit{Timeout: time.Second, Cancelled: tc.cancelled}); late != tc.late {
			t.Errorf("%+v: late %v", tc, late)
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
			if late := g.AbandonedLate(time.Duration(i)*time.Second, patience, 0, w); late != (i >= maxMissed) {
				t.Errorf("%+v: the %d. in a row is late: %v", w, i+1, late)
			}
		}
		if g.succeeded(0); g.AbandonedLate(0, patience, 0, w) {
			t.Errorf("%+v: there was an answer, and the next one is late", w)
		}
		if g.AbandonedLate(0, usual/2, 0, w) {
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

func TestOverdueThresholds(t *testing.T) {
	const ms, never = time.Millisecond, time.Hour
	for _, tc := range []struct {
		name            string
		tail, cluster   time.Duration
		limit           TimeLimit // Its Timeout is one second.
		alone, inStreak time.Duration
	}{
		{"twice the tail", 100 * ms, 0, TimeLimit{Configured: true}, 200 * ms, 100 * ms},
		{"the cluster's threshold", 100 * ms, 300 * ms, TimeLimit{}, 300 * ms, 100 * ms},
		{"half of the time without a latency", 0, 0, TimeLimit{}, 500 * ms, 500 * ms},
		{"the same if cancelled before its timeout", 0, 0, TimeLimit{Configured: true, Cancelled: true}, 500 * ms, 500 * ms},
		{"no basis for a threshold", 0, 0, TimeLimit{Cancelled: true}, never, 500 * ms},
		{"about to time out", 4000 * ms, 0, TimeLimit{Configured: true, Cancelled: true}, 800 * ms, 500 * ms},
		{"a deadline at a slow endpoint", 4000 * ms, 0, TimeLimit{}, 8000 * ms, 500 * ms},
		{"a cancellation there", 4000 * ms, 0, TimeLimit{Cancelled: true}, 8000 * ms, 2000 * ms},
	} {
		tc.limit.Timeout = time.Second
		for earlier, want := range map[uint32]time.Duration{0: tc.alone, maxMissed: tc.inStreak} {
			r := new(Record)
			if tc.tail > 0 {
				setLatency(r, tc.tail)
			}
			r.missed.Store(earlier)
			// The tail is an estimate, so the test leaves a margin of a tenth.
			below, above := r.AbandonedLate(at(0), want*9/10, tc.cluster, tc.limit), r.AbandonedLate(at(0), want*11/10, tc.cluster, tc.limit)
			if below || above != (want != never) {
				t.Errorf("%s, after %d others: Overdue is %v below %v, and %v above", tc.name, earlier, below, want, above)
			}
		}
	}
}

func TestDuplicateCancel(t *testing.T) {
	cancel := func(r *Record, times ...int) {
		for _, ms := range times {
			r.DuplicateCancel(at(ms))
		}
	}
	histories[bool]{
		{"the first cancellation", nothing, false},
		{"several at once", func(r *Record) { cancel(r, 995, 995, 995) }, true},
		{"a response was due in between", func(r *Record) { succeed(r, 0); cancel(r, 990) }, false},
		{"responses are rare", func(r *Record) { succeed(r, 0, 400, 800); cancel(r, 900) }, true},
		{"after three separate ones, each counts", func(r *Record) { cancel(r, 0, 100, 995) }, false},
		{"until a response comes", func(r *Record) { cancel(r, 0, 100, 995); succeed(r, 996) }, true},
	}.check(t, func(r *Record) bool { return r.DuplicateCancel(at(1000)) })
}

func TestKnownTimeLimit(t *testing.T) {
	for unset, want := range map[bool]time.Duration{false: time.Second, true: 0} {
		if w := (TimeLimit{CallerTimeout: time.Second, Unset: unset}); w.Known() != want {
			t.Errorf("%+v: Known = %v, want %v", w, w.Known(), want)
		}
	}
}
