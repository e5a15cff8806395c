package waitqueue

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestStatusDescribesWaitingCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		check := func(s Status, waiting int, reason inspect.WaitReason, longest time.Duration) {
			t.Helper()
			if s.Waiting != waiting || s.Reason() != reason || s.Longest != longest {
				t.Errorf("got %+v, want %d calls, reason %v, longest %v", s, waiting, reason, longest)
			}
		}
		check((*Queue)(nil).Status(), 0, 0, 0)

		q := New(Config{MaxCalls: 10, MaxOutage: time.Hour, ProbeInterval: time.Second}, nil)
		later := clock.Now() + time.Minute
		for _, r := range []Request{
			{Reason: inspect.WaitUnavailable, ProbeAt: later}, // in the main lane
			{Reason: inspect.WaitThrottled, ProbeAt: later},   // in the backoff lane
			{Reason: inspect.WaitThrottled, NotBefore: later}, // paused
		} {
			r.Until, r.Exempt = later+time.Minute, true
			go q.Wait(t.Context(), nil, new(Call), r, false, func() {})
			time.Sleep(time.Second)
		}
		s := q.Status()
		check(s, 3, inspect.WaitThrottled, 3*time.Second)

		s.Add(Status{Waiting: 2, Longest: time.Second, byReason: [len(s.byReason)]int{inspect.WaitUnavailable: 2}})
		check(s, 5, inspect.WaitUnavailable, 3*time.Second)

		q.Close()
		check(q.Status(), 0, 0, 0)
	})
}

func TestReasonNames(t *testing.T) {
	for _, tc := range []struct {
		reason       inspect.WaitReason
		name, phrase string
	}{
		{0, "none", "did not wait"},
		{inspect.WaitUnavailable, "unavailable", "because the service was unavailable"},
		{inspect.WaitConcurrencyLimit, "concurrency_limit", "concurrency limit"},
		{inspect.WaitThrottled, "throttled", "rejecting requests"},
		{inspect.WaitDependency, "dependency", "dependency"},
	} {
		if w := (inspect.QueueWait{Reason: tc.reason}); tc.reason.String() != tc.name || !strings.Contains(w.String(), tc.phrase) {
			t.Errorf("got %q and %q, want %q and a mention of %q", tc.reason, w, tc.name, tc.phrase)
		}
	}
}
