package waitqueue

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestStatusDescribesWaitingCalls(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		check := func(s Status, waiting int, reason Reason, longest time.Duration) {
			t.Helper()
			if s.Waiting != waiting || s.Reason() != reason || s.Longest != longest {
				t.Errorf("got %+v, want %d calls, reason %v, longest %v", s, waiting, reason, longest)
			}
		}
		check((*Queue)(nil).Status(), 0, 0, 0)

		q := New(Config{MaxCalls: 10, MaxOutage: time.Hour, ProbeInterval: time.Second}, nil)
		later := clock.Now() + time.Minute
		for _, r := range []Request{
			{Reason: Unavailable, ProbeAt: later}, // in the main lane
			{Reason: Throttled, ProbeAt: later},   // in the backoff lane
			{Reason: Throttled, NotBefore: later}, // paused
		} {
			r.Until, r.Exempt = later+time.Minute, true
			go q.Wait(t.Context(), nil, new(Call), r, false, func() {})
			time.Sleep(time.Second)
		}
		s := q.Status()
		check(s, 3, Throttled, 3*time.Second)

		s.Add(Status{Waiting: 2, Longest: time.Second, byReason: [len(s.byReason)]int{Unavailable: 2}})
		check(s, 5, Unavailable, 3*time.Second)

		q.Close()
		check(q.Status(), 0, 0, 0)
	})
}

// TestReasonNames follows the table in docs/waiting.md.
func TestReasonNames(t *testing.T) {
	for _, tc := range []struct {
		reason       Reason
		name, phrase string
	}{
		{0, "none", "did not wait"},
		{Unavailable, "unavailable", "because the service was unavailable"},
		{Limited, "concurrency_limit", "concurrency limit"},
		{Spike, "traffic_spike", "traffic spike"},
		{Throttled, "throttled", "rejecting requests"},
		{Dependency, "dependency", "dependency"},
	} {
		if w := (Wait{Reason: tc.reason}); tc.reason.String() != tc.name || !strings.Contains(w.String(), tc.phrase) {
			t.Errorf("got %q and %q, want %q and a mention of %q", tc.reason, w, tc.name, tc.phrase)
		}
	}
}
