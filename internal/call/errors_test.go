package call

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

func TestCauses(t *testing.T) {
	expired, cancelled := attempts.Result{Err: context.DeadlineExceeded}, attempts.Result{Err: context.Canceled}
	other := attempts.Result{Err: errors.New("another failure")}
	for _, tc := range []struct {
		name                        string
		last                        attempts.Result // It comes twice, after errAttempt.
		stop, wantStop, wantEarlier error
	}{
		{"the last error shows the problem", other, ErrNoTime, ErrNoTime, nil},
		{"timeouts hide it", expired, context.DeadlineExceeded, nil, errAttempt},
		{"inner rejections hide it", attempts.Result{Err: rejectionError{}, Rejected: true}, nil, nil, errAttempt},
		{"the caller's cancellation hides it", cancelled, context.Canceled, nil, errAttempt},
		{"the function has cancelled itself", cancelled, nil, nil, nil},
		{"cancelled during the backoff", other, context.Canceled, context.Canceled, nil},
	} {
		l := Loop{State: *stateAfter(&Limits{}, Condition{}, unknown, tc.last, tc.last), Stop: tc.stop}
		if stop, earlier := l.Causes(); stop != tc.wantStop || earlier != tc.wantEarlier {
			t.Errorf("%s: Causes = %v, %v; want %v, %v", tc.name, stop, earlier, tc.wantStop, tc.wantEarlier)
		}
	}
}

func TestEndDiscouragesUselessRetries(t *testing.T) {
	for _, tc := range []struct {
		name   string
		last   attempts.Result
		at     Condition
		since  time.Duration
		before int
		stop   error
		want   bool
	}{
		{name: "an ordinary failure", last: unknown, before: 1, since: now, at: Condition{HighBaseline: true}},
		{name: "no token", last: unknown, stop: ErrBudgetExhausted, want: true},
		{name: "retries are off", last: unknown, stop: ErrRetriesOff, want: true},
		{name: "and a breaker was open", last: unknown, stop: errors.Join(ErrRetriesOff, rejectionError{}), want: true},
		{name: "one timeout", last: timedOut, stop: ErrNoTime},
		{name: "a timeout after a wait", last: timedOut, since: now, want: true},
		{name: "a timeout in the client's retry", last: timedOut, before: 1, want: true},
		{name: "a late failure in that retry", last: attempts.Result{Late: true}, before: 1, want: true},
		{name: "504 in that retry", last: attempts.Result{TimedOut: true, AtProxy: true}, before: 1},
		{name: "the caller has left", last: timedOut, before: 1, stop: context.Canceled},
		{name: "no time in a hang", last: timedOut, at: Condition{MissingResponses: true}, stop: ErrNoTime, want: true},
		{name: "a single attempt in a hang", last: timedOut, at: Condition{MissingResponses: true}},
		{name: "a local breaker", last: unknown, stop: rejectionError{}},
		{name: "a local breaker after a timeout", last: timedOut, stop: rejectionError{}, want: true},
		{name: "a verdict", last: unknown, stop: rejectionError{byVerdict: true}, want: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				l := Loop{State: *stateAfter(&Limits{}, tc.at, tc.last)}
				l.Start(&Policy{}, attempts.Of(attempts.Serve(t.Context(), tc.before, false)))
				l.Since = tc.since
				l.End(tc.stop)
				if got := l.Terms.Request().Discouraged(); got != tc.want {
					t.Errorf("Discouraged = %v, want %v", got, tc.want)
				}
			})
		})
	}
}

func TestContextErrorMatchesTheCause(t *testing.T) {
	ctx, cancel := context.WithCancelCause(t.Context())
	cancel(errAttempt)
	if err := contextError(ctx); !errors.Is(err, context.Canceled) || !errors.Is(err, errAttempt) {
		t.Errorf("got %v, want both the cancellation and its cause", err)
	}
}

// The call has waited for 2 s of the 5 s that its client has allowed.
func TestLacksClientTime(t *testing.T) {
	base := newScene(Limits{Queue: true, Wait: 30 * sec}, unavailable)
	base.s.Since = now - 2*sec
	base.s.Queued = waitqueue.Expired
	base.v.Left = 3 * sec
	base.v.ClientDeadline = true
	rules[bool]{
		{"two fifths have ended the wait", unchanged, true},
		{"the setting is on", func(x *scene) { x.l.UntilClientDeadline = true }, false},
		{"the deadline is the program's own", func(x *scene) { x.v.ClientDeadline = false }, false},
		{"the service is only busy", func(x *scene) { x.s.metOutage = false }, false},
		{"the queue has evicted the call", func(x *scene) { x.s.Queued = waitqueue.Evicted }, false},
		{"MaxWait is over too", func(x *scene) { x.l.Wait = 2 * sec }, false},
		{"no whole attempt would fit", func(x *scene) { x.l.Timeout = 3 * sec }, false},
		{"the wait has ended earlier", func(x *scene) { x.s.Since = now - sec }, false},
	}.check(t, base, func(x *scene) bool {
		l := Loop{State: x.s, Limits: x.l, View: x.v}
		return l.LacksClientTime()
	})
}
