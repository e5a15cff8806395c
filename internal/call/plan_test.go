package call

import (
	"cmp"
	"context"
	"errors"
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

var (
	errAttempt = errors.New("attempt failed")

	unknown     = attempts.Result{Err: errAttempt, Repeat: true}
	permanent   = attempts.Result{Err: errAttempt, Kind: attempts.Hopeless, Permanent: true}
	certificate = attempts.Result{Err: errAttempt, Kind: attempts.Hopeless, Repeat: true, Unreached: true}
	refused     = attempts.Result{Err: errAttempt, Kind: attempts.Unreachable, Repeat: true, Unreached: true, Mark: attempts.Mark{Unreached: true}}
	unavailable = attempts.Result{Err: errAttempt, Kind: attempts.Unavailable, Repeat: true}
	timedOut    = attempts.Result{Err: errAttempt, Kind: attempts.TimedOut, Repeat: true, TimedOut: true}
	throttled   = attempts.Result{Err: errAttempt, Kind: attempts.Throttled, Repeat: true, Pause: 5 * time.Second}
	open        = attempts.Result{Err: errAttempt, Kind: attempts.Open, Repeat: true, Rejected: true}
	ownOpen     = attempts.Result{Err: errAttempt, Kind: attempts.Open, Repeat: true, Rejected: true, Refusal: attempts.Refusal{OpenFor: time.Minute}}
	overridden  = attempts.Result{Err: errAttempt, Kind: attempts.Overridden, Repeat: true, Rejected: true}
)

const now = time.Hour

func TestPlan(t *testing.T) {
	type results = []attempts.Result
	second := backoff.Backoff{Base: time.Second, Max: 30 * time.Second}
	group, three := Settings{HasQueue: true}, Settings{HasQueue: true, MaxAttempts: 3, Timeout: time.Second}
	patient := Settings{HasQueue: true, MaxAttempts: 5, Backoff: second}
	unqueued := Settings{HasQueue: true, MaxWait: -1, MaxAttempts: 3}
	outage := func(s *State, _ *View) { s.Diagnosed(waitqueue.Diagnosis{Outage: true}) }
	elsewhere := func(_ *State, v *View) { v.Next = Elsewhere }
	closed := func(_ *State, v *View) { v.Closed = true }
	noToken := func(s *State, _ *View) { s.Denied = ErrBudgetExhausted }
	down := func(_ *State, v *View) { v.Down, v.DownSince, v.Mode = true, now, inspect.RetryNone }
	for _, tc := range []struct {
		rule     uint8
		name     string
		settings Settings
		results  results
		change   func(*State, *View)
		do       Action
		wait     time.Duration // the Delay, or how long it may be in the queue
		stop     error
	}{
		{1, "cancelled", group, results{refused}, func(_ *State, v *View) { v.Ended, v.Next = context.Canceled, Elsewhere }, Fail, 0, context.Canceled},
		{2, "permanent", group, results{permanent}, elsewhere, Fail, 0, nil},
		{3, "MaxAttempts", three, results{unavailable, unavailable, unavailable}, elsewhere, Fail, 0, nil},
		{4, "a standby", group, results{unavailable}, elsewhere, Move, 0, nil},
		{4, "one attempt that reached no server", Settings{MaxAttempts: 1}, results{refused}, elsewhere, Move, 0, nil},
		{4, "a bad certificate and a standby", group, results{certificate}, elsewhere, Move, 0, nil},
		{5, "a bad certificate", group, results{certificate}, outage, Fail, 0, nil},
		{5, "closed before the queue", group, results{open}, closed, Fail, 0, ErrClosed},
		{5, "closed before a long pause", three, results{throttled}, closed, Fail, 0, ErrClosed},
		{5, "closed before a backoff that may be long", patient, results{unknown, unknown, unknown}, closed, Fail, 0, ErrClosed},
		{7, "closed before a short backoff", group, results{unavailable}, closed, Retry, 0, nil},
		{6, "an outage", group, results{unavailable}, outage, Queue, 30 * time.Second, nil},
		{6, "MaxWait with MaxAttempts", Settings{HasQueue: true, MaxAttempts: 3, MaxWait: time.Minute}, results{refused}, outage, Queue, time.Minute, nil},
		{6, "Await", Settings{HasQueue: true, Await: time.Minute}, results{refused}, nil, Queue, time.Minute, nil},
		{7, "a first failure", group, results{unavailable}, nil, Retry, 0, nil},
		{6, "Retry-After with MaxAttempts", three, results{throttled}, nil, Queue, 30 * time.Second, nil},
		{7, "Retry-After without the queue", unqueued, results{throttled}, nil, Retry, 5 * time.Second, nil},
		{6, "an outage with its own delays", patient, results{refused, refused}, outage, Queue, 30 * time.Second, nil},
		{7, "the delays of retry.Do in an outage", Settings{Backoff: second}, results{refused, refused}, outage, Retry, time.Second, nil},
		{8, "an open breaker", group, results{open}, nil, Queue, 30 * time.Second, nil},
		{8, "the deadline", group, results{open}, func(_ *State, v *View) { v.Left = time.Second }, Queue, 950 * ms, nil},
		{8, "no token", group, results{unavailable}, noToken, Queue, 30 * time.Second, ErrBudgetExhausted},
		{8, "retry.Do in a shared outage", Settings{}, results{timedOut}, down, Hold, holdInterval / 2, nil},
		{8, "retry.Do around a default breaker", Settings{Backoff: second}, results{open}, nil, Retry, time.Second / 2, nil},
		{9, "KeepTrying", Settings{KeepTrying: true}, results{unknown, unknown, unknown}, nil, KeepTrying, keepTryingBase / 2, nil},
		{8, "an open breaker with MaxAttempts", three, results{open}, nil, Queue, 30 * time.Second, nil},
		{10, "the same without the queue", unqueued, results{open}, nil, Fail, 0, nil},
		{10, "its attempts at a closed port", unqueued, results{refused, refused, refused}, outage, Fail, 0, nil},
		{10, "a breaker that stays open for a minute", patient, results{ownOpen}, nil, Fail, 0, nil},
		{10, "an operator", group, results{overridden}, nil, Fail, 0, nil},
		{10, "a long outage", group, results{open}, func(s *State, _ *View) { s.Queued = waitqueue.Declined }, Fail, 0, nil},
		{10, "no token for an unknown error", group, results{unknown}, noToken, Fail, 0, ErrBudgetExhausted},
		{10, "Retry-After without a token", unqueued, results{throttled}, noToken, Fail, 5 * time.Second, ErrBudgetExhausted},
		{10, "the same with a negative Await", Settings{HasQueue: true, Await: -1}, results{throttled}, noToken, Fail, 0, ErrBudgetExhausted},
	} {
		var l Limits
		l.Resolve(&tc.settings, attempts.Of(t.Context()), nil)
		var s State
		for _, r := range tc.results {
			s.Record(now, &l, &r, &Condition{})
		}
		v := View{Now: now, Left: Forever}
		if !s.rejected() {
			v.Next = Again
		}
		if tc.settings.HasQueue {
			v.Endpoints = 1
		}
		if tc.change != nil {
			tc.change(&s, &v)
		}
		var got Step
		Plan(&l, &s, &v, &got)
		if wait := max(got.Delay, got.Request.Until-now); got.Rule != tc.rule || got.Do != tc.do || wait != tc.wait || got.Stop != tc.stop {
			t.Errorf("%s: rule %d, action %d, wait %v, stop %v; want %d, %d, %v, %v", tc.name, got.Rule, got.Do, wait, got.Stop, tc.rule, tc.do, tc.wait, tc.stop)
		}
	}
}

// TestPlanKeepsTheLimits drives calls that never succeed. Each must end, before its deadline and
// within its MaxAttempts.
func TestPlanKeepsTheLimits(t *testing.T) {
	durations := rapid.SampledFrom([]time.Duration{0, 0, -1, time.Millisecond, time.Second, time.Minute, math.MaxInt64})
	results := rapid.SampledFrom([]attempts.Result{unknown, refused, unavailable, timedOut, throttled, open, ownOpen})
	property.Check(t, func(t *rapid.T) {
		settings := Settings{
			MaxAttempts: rapid.IntRange(0, 6).Draw(t, "attempts"), Timeout: max(durations.Draw(t, "timeout"), 0),
			Backoff: backoff.Backoff{Base: durations.Draw(t, "base"), Max: max(durations.Draw(t, "max"), 0)},
		}
		if settings.HasQueue = rapid.Bool().Draw(t, "queue"); settings.HasQueue {
			settings.MaxWait, settings.Await = durations.Draw(t, "wait"), durations.Draw(t, "await")
		} else {
			settings.KeepTrying = rapid.Bool().Draw(t, "keep")
		}
		var l Limits
		l.Resolve(&settings, attempts.Of(context.Background()), nil)
		var s State
		const deadline = now + 20*time.Second
		for at, n := now, 0; n < 1000; n++ {
			r := results.Draw(t, "result")
			if s.Record(at, &l, &r, &Condition{NoRecentSuccess: true}); settings.MaxAttempts > 0 && s.reached > settings.MaxAttempts {
				t.Fatalf("%d requests have reached the server", s.reached)
			}
			u := rapid.Float64Range(0, 0.999).Draw(t, "random")
			v := View{Now: at, Left: deadline - at, Random: [2]float64{u, u}}
			if r.Ran() {
				v.Next = Again
			}
			var step Step
			Plan(&l, &s, &v, &step)
			if at += step.Delay; step.Delay < 0 || max(at, step.Request.Until) > deadline {
				t.Fatalf("%+v outlasts the deadline", step)
			}
			if step.Do == Queue {
				s.Since, s.Queued, at = cmp.Or(s.Since, at), waitqueue.Probe, at+waitqueue.DefaultProbeInterval
			}
			if step.Do == Fail || step.Do == Queue && at > step.Request.Until {
				return
			}
			s.Begin(&step)
			s.Sending()
		}
		t.Fatal("the call does not end")
	})
}

// rejectionError is the error of a breaker.
type rejectionError struct{ temporary, byVerdict bool }

func (rejectionError) Error() string     { return "rejected" }
func (rejectionError) NotSent() bool     { return true }
func (e rejectionError) Temporary() bool { return e.temporary }
func (e rejectionError) ByVerdict() bool { return e.byVerdict }

func (x *scene) rule() uint8 {
	var step Step
	Plan(&x.l, &x.s, &x.v, &step)
	return step.Rule
}

func TestRuleThatChoosesBetweenQueueAndRetry(t *testing.T) {
	base := newScene(defaultWait, unavailable)
	base.v.Next, base.v.Endpoints = Again, 1
	rules[uint8]{
		{"a dependency is down", func(x *scene) { x.s.Reason = inspect.WaitDependency }, 6},
		{"the server is saturated", func(x *scene) { x.s.Saturated = true }, 6},
		{"the only endpoint pauses", func(x *scene) { x.s.Last.Pause = sec }, 6},
		{"the only endpoint hangs", func(x *scene) { x.s.At.MissingResponses = true }, 6},
		{"the only endpoint is busy", func(x *scene) { x.s.Reason = inspect.WaitConcurrencyLimit }, 6},
		{"one of two endpoints is busy", func(x *scene) { x.s.Reason, x.v.Endpoints = inspect.WaitConcurrencyLimit, 2 }, 7},
		{"no endpoint is healthy", func(x *scene) { x.s.Outage, x.v.Endpoints = true, 2 }, 6},
		{"it has tried every endpoint", func(x *scene) { x.s.Outage, x.v.AnyHealthy = true, true }, 6},
		{"a healthy endpoint is left", func(x *scene) { x.s.Outage, x.v.AnyHealthy, x.v.Endpoints = true, true, 2 }, 7},
		{"a bad certificate at another endpoint", func(x *scene) { x.s.Last, x.v.Moves = certificate, true }, 7},
		{"the queue needs no attempt left", func(x *scene) { x.s.unsent = 4 }, 8},
		{"a schedule needs one", func(x *scene) { x.s.unsent, x.l.Queue = 4, false }, 10},
		{"a schedule needs time for its backoff", func(x *scene) { x.l.Queue, x.v.Left, x.s.Last.Pause = false, sec, sec }, 10},
		{"an inner call was rejected", func(x *scene) { x.s.Last.Rejected = true }, 8},
		{"it has had its wait", func(x *scene) { x.s.Queued, x.s.GaveUp = waitqueue.Expired, true }, 10},
		{"the queue is full", func(x *scene) { x.s.Queued, x.s.Blameless = waitqueue.Full, true }, 7},
		{"the same at a saturated server", func(x *scene) { x.s.Queued, x.s.Saturated = waitqueue.Full, true }, 10},
		{"a schedule at a saturated server", func(x *scene) { x.l.Queue, x.s.Saturated = false, true }, 7},
		{"a schedule at a server that is certainly full", func(x *scene) { x.l.Queue, x.s.CertainlyFull = false, true }, 10},
		{"declined in an outage", func(x *scene) { x.s.Queued, x.s.Blameless = waitqueue.Declined, true }, 10},
		{"declined after a chance failure", func(x *scene) { x.s.Queued = waitqueue.Declined }, 7},
		{"its only attempt may have had an effect", func(x *scene) { x.l.Sends, x.s.reached = 1, 0 }, 3},
		{"its only attempt was rejected", func(x *scene) { x.l.Sends, x.v.Next = 1, Nowhere; x.after(Condition{}, open) }, 8},
	}.check(t, base, (*scene).rule)
}

func TestRuleThatEndsKeepTrying(t *testing.T) {
	base := newScene(Limits{KeepTrying: true}, unknown)
	base.v.Next, base.s.rounds = Again, 1
	rules[uint8]{
		{"it does not return to ordinary retries", unchanged, 9},
		{"an open breaker", func(x *scene) { x.s.Rejection = open; x.s.Rejection.Err = rejectionError{temporary: true} }, 9},
		{"a final rejection", func(x *scene) { x.s.Rejection = open; x.s.Rejection.Err = rejectionError{} }, 10},
		{"MaxAttempts", func(x *scene) { x.s.Sent, x.l.Sends = 2, 2 }, 10},
		{"a pause above MaxRetryAfter", func(x *scene) { x.s.Last.Pause = time.Hour }, 10},
		{"the deadline", func(x *scene) { x.v.Left = ms }, 10},
	}.check(t, base, (*scene).rule)
}
