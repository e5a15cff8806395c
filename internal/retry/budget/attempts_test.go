package budget

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// certain returns a number that leaves nothing to chance: delays are as long as possible, and no
// debt arises.
func certain() float64 { return 1 - 1e-9 }

func TestDecisions(t *testing.T) {
	for _, tc := range []struct {
		name  string
		burst float64
		want  Retry
		pause backoff.Delay
		is    Decision
	}{
		{"allowed", 5, Retry{}, backoff.Delay{Remaining: backoff.NoDeadline}, Allowed},
		{"retries are off", 5, Retry{Mode: coord.RetryNone}, backoff.Delay{Remaining: backoff.NoDeadline}, Off},
		{"no time", 5, Retry{}, backoff.Delay{Remaining: time.Millisecond}, NoTime},
		{"asked for too long a wait", 5, Retry{}, backoff.Delay{Remaining: backoff.NoDeadline, RetryAfter: time.Minute}, NoTime},
		{"no token", -1, Retry{}, backoff.Delay{Remaining: backoff.NoDeadline}, Exhausted},
		{"no token, but a turn is free", -1, Retry{Failover: true}, backoff.Delay{Remaining: backoff.NoDeadline}, Allowed},
	} {
		var c Attempts
		a := New(0, Rules{Burst: tc.burst}, nil)
		before := a.Balance()
		wait, is := c.Decide(2*time.Second, a, tc.want, tc.pause, certain)
		if is != tc.is {
			t.Errorf("%s: %d, want %d", tc.name, is, tc.is)
		}
		if is != Allowed {
			if a.Balance() != before {
				t.Errorf("%s: it costs %v", tc.name, (before - a.Balance()).Float())
			}
			continue
		}
		if wait != backoff.DefaultBaseDelay {
			t.Errorf("%s: it waits for %v", tc.name, wait)
		}
		if c.BeginRetry(); c.Number() != 2 {
			t.Errorf("%s: after the wait there is no attempt 2", tc.name)
		}
		if c.Refused(a); a.Balance() != before {
			t.Errorf("%s: what was not sent costs %v", tc.name, (before - a.Balance()).Float())
		}
	}
}

// TestTakenOver checks that attempts that reached no server cost a call nothing, as long as another
// endpoint is reached.
func TestTakenOver(t *testing.T) {
	var c Attempts
	c.Unreached()
	if !c.Taken() || c.Taken() || c.Number() != 2 || c.Counted() != 1 || !c.Fresh() {
		t.Errorf("attempt %d counts as %d", c.Number(), c.Counted())
	}
	if c.Failed(true); c.Sent() != 2 || c.Counted() != 1 {
		t.Errorf("of %d attempts %d count", c.Sent(), c.Counted())
	}
	if c.Failed(false); c.Counted() != 2 {
		t.Errorf("no endpoint is reached, and the next attempt counts as %d", c.Counted())
	}
	c.Unreached()
	if !c.Untaken() || c.Taken() {
		t.Error("nobody took it over, and yet it counts as taken")
	}
}

func TestMaxAttempts(t *testing.T) {
	for _, tc := range []struct {
		configured, alone, cluster int
	}{{0, DefaultMaxAttempts, CreditMaxAttempts}, {1, 1, 1}, {7, 7, 7}, {-1, 1, 1}} {
		if got := MaxAttempts(tc.configured, New(0, Rules{}, nil)); got != tc.alone {
			t.Errorf("with %d configured there are %d attempts, want %d", tc.configured, got, tc.alone)
		}
		if got := MaxAttempts(tc.configured, New(0, Rules{}, upstream.NewService("svc"))); got != tc.cluster {
			t.Errorf("with %d configured there are %d attempts in a cluster, want %d", tc.configured, got, tc.cluster)
		}
	}
}

// TestNestedFirstAttempt checks that a first attempt within a retry costs a token, is never
// refused, and does not make the debt larger than a token.
func TestNestedFirstAttempt(t *testing.T) {
	a := New(0, Rules{Burst: 2}, nil)
	for _, want := range []Tokens{One, 0, -One, -One} {
		if a.NestedFirstAttempt(0, coord.RetryAll); a.Balance() != want {
			t.Errorf("%v tokens are left, want %v", a.Balance().Float(), want.Float())
		}
	}
	if books := a.Totals(); books.Balance() != a.Balance() || books.Spent != 3*One {
		t.Errorf("by the books %v are left, and %v were spent", books.Balance().Float(), books.Spent.Float())
	}
}

// TestOnlyAttempt checks that a call that is limited to one attempt makes another only if the first
// reached no server.
func TestOnlyAttempt(t *testing.T) {
	var c Attempts
	if c.More(1) || !c.More(2) || c.MayMove(1, false, false) || !c.MayMove(1, false, true) || !c.MayMove(2, false, false) || !c.MayMove(1, true, false) {
		t.Error("a call makes too many attempts, or too few")
	}
	if c.Moved(); c.MayMove(2, true, false) || c.More(2) {
		t.Error("a call goes on after it has made all its attempts")
	}
}
