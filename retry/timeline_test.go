package retry_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

var errDown = errors.New("down")

// refusal is an error like that of a breaker.
type refusal struct{}

func (refusal) Error() string { return "refused" }
func (refusal) NotSent() bool { return true }

// step is one attempt: how long it takes and how it ends.
type step struct {
	takes time.Duration
	err   error
}

// run makes a call with these steps in virtual time. It returns how many attempts began and
// how long the call took. An attempt ends early if its context does.
func run(ctx context.Context, p retry.Policy, steps []step) (begun int, took time.Duration, err error) {
	start := time.Now()
	err = retry.Do(ctx, p, func(ctx context.Context) error {
		s := steps[min(begun, len(steps)-1)]
		begun++
		select {
		case <-time.After(s.takes):
			return s.err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
	return begun, time.Since(start), err
}

func TestTimelines(t *testing.T) {
	const (
		ms       = time.Millisecond
		attempts = budget.DefaultMaxAttempts
		base     = backoff.DefaultBaseDelay
	)
	down := step{ms, errDown}
	is := func(errs ...error) []error { return errs }
	for _, tc := range []struct {
		name     string
		policy   retry.Policy
		deadline time.Duration // of the caller; 0 means none
		steps    []step
		begun    int
		min, max time.Duration // of the whole call
		sent     int           // attempts according to the *Error; 0 if the call returns none
		is, not  []error
	}{
		{name: "success", steps: []step{{ms, nil}}, begun: 1, min: ms, max: ms},
		{name: "second try", steps: []step{down, {ms, nil}}, begun: 2, min: 2 * ms, max: 2*ms + base},
		{name: "as many attempts as by default", steps: []step{down},
			begun: attempts, min: attempts * ms, max: attempts*ms + (1<<(attempts-1)-1)*base, sent: attempts, is: is(errDown)},
		{name: "five attempts", policy: retry.Policy{MaxAttempts: 5, BaseDelay: 10 * ms}, steps: []step{down},
			begun: 5, min: 5 * ms, max: (5 + 10 + 20 + 40 + 80) * ms, sent: 5, is: is(errDown)},
		{name: "one attempt", policy: retry.Policy{MaxAttempts: 1}, steps: []step{down}, begun: 1, min: ms, max: ms, sent: 1, is: is(errDown)},
		{name: "negative is one", policy: retry.Policy{MaxAttempts: -1}, steps: []step{down}, begun: 1, min: ms, max: ms, sent: 1, is: is(errDown)},
		{name: "no wait", policy: retry.Policy{BaseDelay: -1, MaxAttempts: 9}, steps: []step{down}, begun: 9, min: 9 * ms, max: 9 * ms, sent: 9},
		{name: "the last error counts", policy: retry.Policy{MaxAttempts: 3, BaseDelay: 10 * ms},
			steps: []step{down, down, {ms, context.Canceled}}, begun: 3, min: 3 * ms, max: 33 * ms, sent: 3, is: is(context.Canceled), not: is(errDown)},
		{name: "permanent", steps: []step{{ms, retry.Permanent(errDown)}}, begun: 1, min: ms, max: ms, sent: 1, is: is(errDown)},
		{name: "not retryable", policy: retry.Policy{Retryable: func(err error) bool { return !errors.Is(err, errDown) }},
			steps: []step{down}, begun: 1, min: ms, max: ms, sent: 1, is: is(errDown)},
		{name: "after is a floor", steps: []step{{ms, retry.After(errDown, time.Second)}, {ms, nil}},
			begun: 2, min: time.Second + 2*ms, max: 1250*ms + 2*ms},
		{name: "after is too long", steps: []step{{ms, retry.After(errDown, time.Hour)}, {ms, nil}},
			begun: 1, min: ms, max: ms, sent: 1, is: is(errDown), not: is(context.DeadlineExceeded)},
		{name: "after is for ever", steps: []step{{ms, retry.After(errDown, 1<<63-1)}, {ms, nil}},
			begun: 1, min: ms, max: ms, sent: 1, is: is(errDown), not: is(context.DeadlineExceeded)},
		{name: "after is long, and may be", policy: retry.Policy{MaxRetryAfter: time.Hour}, steps: []step{{ms, retry.After(errDown, time.Hour)}, {ms, nil}},
			begun: 2, min: time.Hour + 2*ms, max: 75*time.Minute + 2*ms},
		{name: "after is not heeded", policy: retry.Policy{MaxRetryAfter: -1}, steps: []step{{ms, retry.After(errDown, time.Hour)}, {ms, nil}},
			begun: 2, min: 2 * ms, max: 2*ms + base},
		{name: "negative after is no", steps: []step{{ms, retry.After(errDown, -1)}}, begun: 1, min: ms, max: ms, sent: 1, is: is(errDown)},
		{name: "after zero changes nothing", steps: []step{{ms, retry.After(errDown, 0)}, {ms, nil}}, begun: 2, min: 2 * ms, max: 2*ms + base},
		{name: "no sleep past the deadline", deadline: 500 * ms, steps: []step{{ms, retry.After(errDown, time.Second)}},
			begun: 1, min: ms, max: ms, sent: 1, is: is(errDown, context.DeadlineExceeded)},
		{name: "deadline in an attempt", deadline: 100 * ms, steps: []step{{time.Minute, nil}},
			begun: 1, min: 100 * ms, max: 100 * ms, sent: 1, is: is(context.DeadlineExceeded)},
		{name: "attempt timeout is one more failure", policy: retry.Policy{AttemptTimeout: 50 * ms},
			steps: []step{{time.Minute, nil}, {ms, nil}}, begun: 2, min: 51 * ms, max: 51*ms + base},
		{name: "attempt timeouts only", policy: retry.Policy{MaxAttempts: 3, AttemptTimeout: 50 * ms, BaseDelay: -1},
			steps: []step{{time.Minute, nil}}, begun: 3, min: 150 * ms, max: 150 * ms, sent: 3, is: is(context.DeadlineExceeded)},
		{name: "refused", steps: []step{{0, refusal{}}}, begun: 1, is: is(refusal{})},
		{name: "retry refused", policy: retry.Policy{BaseDelay: -1}, steps: []step{down, {0, refusal{}}},
			begun: 2, min: ms, max: ms, sent: 1, is: is(errDown, refusal{})},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				for range 20 { // the waits are random
					ctx, cancel := t.Context(), context.CancelFunc(func() {})
					if tc.deadline > 0 {
						ctx, cancel = context.WithTimeout(ctx, tc.deadline)
					}
					begun, took, err := run(ctx, tc.policy, tc.steps)
					cancel()
					if begun != tc.begun || took < tc.min || took > tc.max {
						t.Fatalf("%d attempts in %v; want %d in %v to %v", begun, took, tc.begun, tc.min, tc.max)
					}
					var e *retry.Error
					if errors.As(err, &e) != (tc.sent > 0) || e != nil && e.Attempts != tc.sent {
						t.Fatalf("the error is %#v; want one of %d attempts", err, tc.sent)
					}
					for _, want := range tc.is {
						if !errors.Is(err, want) {
							t.Errorf("%v is not %v", err, want)
						}
					}
					for _, other := range tc.not {
						if errors.Is(err, other) {
							t.Errorf("%v is %v", err, other)
						}
					}
				}
			})
		})
	}
}

// TestFullJitter checks that waits are uniform within [0, min(MaxDelay, BaseDelay * 2^(n-1))],
// with the defaults of both.
func TestFullJitter(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const attempts, calls = 12, 400
		var sum, most [attempts]time.Duration
		p := retry.Policy{MaxAttempts: attempts}
		p.Hooks.Wait = func(_ context.Context, a retry.Attempt, _ error, wait time.Duration) {
			sum[a.Number] += wait
			most[a.Number] = max(most[a.Number], wait)
		}
		for range calls {
			_ = retry.Do(t.Context(), p, func(context.Context) error { return errDown })
		}
		for n, longest := 1, backoff.DefaultBaseDelay; n < attempts; n, longest = n+1, min(2*longest, backoff.DefaultMaxDelay) {
			mean := sum[n] / calls
			if most[n] > longest || most[n] < longest*9/10 || mean < longest*4/10 || mean > longest*6/10 {
				t.Errorf("wait %d is %v on average and %v at most; want %v and %v", n, mean, most[n], longest/2, longest)
			}
		}
	})
}

// TestLongBaseDelay checks that a BaseDelay above the default of MaxDelay is not cut.
func TestLongBaseDelay(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const base = 2 * backoff.DefaultMaxDelay
		var most time.Duration
		p := retry.Policy{BaseDelay: base}
		p.Hooks.Wait = func(_ context.Context, _ retry.Attempt, _ error, wait time.Duration) { most = max(most, wait) }
		for range 200 {
			_ = retry.Do(t.Context(), p, func(context.Context) error { return errDown })
		}
		if most > base || most < base*9/10 {
			t.Errorf("waits are %v at most; want nearly %v", most, base)
		}
	})
}

func TestExtremeDelays(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const forever = time.Duration(1<<63 - 1)
		for _, p := range []retry.Policy{
			{MaxAttempts: 2, BaseDelay: forever, MaxDelay: forever},
			{MaxAttempts: 100, BaseDelay: 1, MaxDelay: forever},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			var last time.Duration
			p.Hooks.Wait = func(_ context.Context, _ retry.Attempt, _ error, wait time.Duration) { last = wait }
			if err := retry.Do(ctx, p, func(context.Context) error { return errDown }); !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("base %v: stopped by %v after a wait of %v", p.BaseDelay, err, last)
			}
			cancel()
		}
	})
}

// TestCancelWhileWaiting checks that a cancellation by the caller ends a wait at once, and
// that the error matches both context.Canceled and the cause.
func TestCancelWhileWaiting(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		why := errors.New("user left")
		ctx, cancel := context.WithCancelCause(t.Context())
		time.AfterFunc(3*time.Second, func() { cancel(why) })
		begun, took, err := run(ctx, retry.Policy{MaxRetryAfter: time.Minute}, []step{{0, retry.After(errDown, 9*time.Second)}})
		if begun != 1 || took != 3*time.Second {
			t.Errorf("%d attempts in %v; want 1 in 3s", begun, took)
		}
		for _, want := range []error{context.Canceled, why, errDown} {
			if !errors.Is(err, want) {
				t.Errorf("%v is not %v", err, want)
			}
		}
	})
}

// TestAttemptTimeoutIsNotTheCallers checks that an attempt is retried if it exceeds its own
// timeout, but not if the caller's context has ended, although both may return the same
// error.
func TestAttemptTimeoutIsNotTheCallers(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		p := retry.Policy{MaxAttempts: 3, AttemptTimeout: time.Second, BaseDelay: -1}
		ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
		defer cancel()
		begun, took, err := run(ctx, p, []step{{time.Minute, nil}})
		if begun != 3 || took != 2500*time.Millisecond || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%d attempts in %v: %v", begun, took, err)
		}
		ctx, cancel = context.WithCancel(t.Context())
		time.AfterFunc(100*time.Millisecond, cancel)
		begun, took, err = run(ctx, p, []step{{time.Minute, nil}})
		if begun != 1 || took != 100*time.Millisecond || !errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%d attempts in %v: %v", begun, took, err)
		}
		// The attempt's context shows which timeout has expired.
		_ = retry.Do(t.Context(), retry.Policy{AttemptTimeout: time.Second, MaxAttempts: 1}, func(ctx context.Context) error {
			<-ctx.Done()
			if cause := context.Cause(ctx); cause == context.DeadlineExceeded || !errors.Is(cause, context.DeadlineExceeded) {
				t.Errorf("the cause is %v", cause)
			}
			return ctx.Err()
		})
	})
}

// TestNothingAfterTheEnd checks that a call makes no further attempt once its End is over, with and
// without waits.
func TestNothingAfterTheEnd(t *testing.T) {
	for _, delay := range []time.Duration{-1, time.Minute} {
		virtualtime.Test(t, func(t *testing.T) {
			end, stop := context.WithCancel(t.Context())
			ran := 0
			_ = retry.Do(new(attempts.Until).Begin(t.Context(), end, nil), retry.Policy{MaxAttempts: 5, BaseDelay: delay}, func(context.Context) error {
				ran++
				stop()
				return errDown
			})
			if ran != 1 {
				t.Errorf("with delays of %v there are %d attempts", delay, ran)
			}
		})
	}
}
