package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

var (
	atLimit    = attempts.Result{Err: errAttempt, Kind: attempts.Limited, Repeat: true, Rejected: true, Refusal: attempts.Refusal{AtLimit: true, ForLatency: true}}
	sharedOpen = attempts.Result{Err: errAttempt, Kind: attempts.SharedOpen, Repeat: true, Rejected: true}
)

// stateAfter returns the State of a call that has just had the given results.
func stateAfter(l *Limits, at Condition, results ...attempts.Result) *State {
	s := new(State)
	for _, r := range results {
		s.Record(now, l, &r, &at)
	}
	return s
}

func TestReasonToWait(t *testing.T) {
	type results = []attempts.Result
	for _, tc := range []struct {
		name    string
		results results
		at      Condition
		want    inspect.WaitReason
	}{
		{"refused", results{refused}, Condition{}, inspect.WaitUnavailable},
		{"settled", results{refused}, Condition{Settled: true}, 0},
		{"throttled", results{throttled}, Condition{}, inspect.WaitThrottled},
		{"dependency", results{{Err: errAttempt, Kind: attempts.Dependency}}, Condition{}, inspect.WaitDependency},
		{"unknown error", results{unknown}, Condition{}, 0},
		{"unknown error of a primary", results{unknown}, Condition{MaySwitch: true}, inspect.WaitUnavailable},
		{"one slow request", results{timedOut}, Condition{}, 0},
		{"timeout in silence", results{timedOut}, Condition{NoRecentSuccess: true}, inspect.WaitUnavailable},
		{"timeout in overload", results{timedOut}, Condition{Overloaded: true}, inspect.WaitConcurrencyLimit},
		{"limit of a hung endpoint", results{atLimit}, Condition{MissingResponses: true}, inspect.WaitUnavailable},
		{"limit of a slow endpoint", results{atLimit}, Condition{MissingResponses: true, Responding: true}, inspect.WaitConcurrencyLimit},
		{"busy, then open", results{atLimit, open}, Condition{}, inspect.WaitConcurrencyLimit},
		{"open, then busy", results{open, atLimit}, Condition{}, inspect.WaitConcurrencyLimit},
		{"open, then invalid", results{open, {Err: errAttempt, Kind: attempts.Invalid}}, Condition{}, 0},
	} {
		if got := stateAfter(&Limits{}, tc.at, tc.results...).Reason; got != tc.want {
			t.Errorf("%s: Reason = %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestAwaited(t *testing.T) {
	type results = []attempts.Result
	for _, tc := range []struct {
		name    string
		results results
		at      Condition
		want    bool
	}{
		{"refused", results{refused}, Condition{}, true},
		{"503", results{unavailable}, Condition{}, false},
		{"open after a refusal", results{open}, Condition{Unreached: true}, true},
		{"open after other failures", results{open}, Condition{}, false},
		{"opened by other members", results{sharedOpen}, Condition{Clean: true}, true},
		{"breaker is closing", results{refused, open}, Condition{Accepts: true}, true},
		{"breaker stays open after a response", results{refused, open}, Condition{}, false},
		{"breaker is closing after other failures", results{open}, Condition{Accepts: true, Clean: true}, false},
		{"shared breaker after other failures", results{sharedOpen}, Condition{}, false},
		{"concurrency limit", results{atLimit}, Condition{Unreached: true}, false},
		{"the endpoint still gets calls", results{{Err: errAttempt, Kind: attempts.Open, Refusal: attempts.Refusal{Partial: true}}}, Condition{Unreached: true}, false},
	} {
		if got := stateAfter(&Limits{Await: Forever}, tc.at, tc.results...).Awaited(); got != tc.want {
			t.Errorf("%s: Awaited = %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestBegin(t *testing.T) {
	for _, tc := range []struct {
		name     string
		step     Step
		try      int
		rejected bool
	}{
		{"move", Step{Do: Move}, 2, true},
		{"take over", Step{Do: Move, TakesOver: true}, 1, true},
		{"retry", Step{Do: Retry}, 2, false},
		{"queue", Step{Do: Queue}, 1, false},
		{"keep trying", Step{Do: KeepTrying}, 1, false},
	} {
		s := stateAfter(&Limits{}, Condition{}, refused, open)
		s.Begin(&tc.step)
		if s.Try() != tc.try || s.rejected() != tc.rejected {
			t.Errorf("%s: Try = %d, rejected = %v, want %d, %v", tc.name, s.Try(), s.rejected(), tc.try, tc.rejected)
		}
	}
}

func TestReasonAfterTheNextResult(t *testing.T) {
	const down = inspect.WaitUnavailable
	// Each case sets the next result in Last, and the endpoint's condition in At.
	probe := func(x *scene) { x.s.Released, x.s.Reason = waitqueue.Probe, down }
	rules[inspect.WaitReason]{
		{"a probe opens the breaker again", probe, down},
		{"a probe leaves it closed", func(x *scene) { probe(x); x.s.At.Accepts = true }, 0},
		{"a probe has a neutral error", func(x *scene) { probe(x); x.s.Last.Neutral = true }, 0},
		{"a probe finds a bad certificate", func(x *scene) { probe(x); x.s.Last = certificate }, 0},
		{"a probe is throttled", func(x *scene) { probe(x); x.s.Last = throttled }, inspect.WaitThrottled},
		{"a retry is no probe", func(x *scene) { x.s.Reason = down }, 0},
		{"nor is a call that has waited for a slot", func(x *scene) { probe(x); x.s.Reason = inspect.WaitConcurrencyLimit }, 0},
		{"Await covers any failure to connect", func(x *scene) { x.l.Await, x.s.Last.Unreached = sec, true }, down},
		{"a breaker that a bad certificate has opened", func(x *scene) { x.s.Last = open; x.s.Last.Hopeless = true }, 0},
		{"the cluster throttles for a hang", func(x *scene) { x.s.Last = atLimit; x.s.Last.Stalled = true }, down},
		{"it throttles for another reason", func(x *scene) { x.s.Last.Kind, x.s.At.MissingResponses = attempts.Limited, true }, inspect.WaitConcurrencyLimit},
		{"a long poll times out", func(x *scene) { x.s.Last, x.s.At.NoRecentSuccess, x.l.LongPoll = timedOut, true, true }, 0},
		{"an overloaded endpoint falls silent", func(x *scene) { x.s.Last, x.s.At = timedOut, Condition{NoRecentSuccess: true, Overloaded: true} }, down},
		{"a primary asks for a pause", func(x *scene) { x.s.At.MaySwitch, x.s.Last.Pause = true, sec }, inspect.WaitThrottled},
		{"a primary returns a permanent error", func(x *scene) { x.s.At.MaySwitch, x.s.Last.Permanent = true, true }, 0},
		{"a second rejection keeps the reason", func(x *scene) { x.after(Condition{}, open); x.s.Last = overridden }, down},
		{"unless there was none", func(x *scene) { x.after(Condition{}, overridden); x.s.Last = open }, down},
		{"a rejection replaces the reason of a failure", func(x *scene) { x.s.Reason, x.s.Last = down, overridden }, 0},
	}.check(t, newScene(Limits{}, unknown), func(x *scene) inspect.WaitReason {
		r, at := x.s.Last, x.s.At
		x.s.Record(now, &x.l, &r, &at)
		return x.s.Reason
	})
}

func TestUntimedWaitReplacesOnlyAHang(t *testing.T) {
	hangs := Condition{MissingResponses: true, ExpectedHang: time.Hour}
	rules[time.Duration]{
		{"a hang has opened the breaker", func(x *scene) { x.after(hangs, open) }, sec},
		{"errors have opened it", func(x *scene) { x.after(Condition{ExpectedHang: time.Hour}, open) }, 0},
		{"the shared breaker is open", func(x *scene) { x.after(hangs, sharedOpen) }, 0},
		{"the call was sent", func(x *scene) { x.after(hangs, unknown, open) }, 0},
		{"it has had that wait", func(x *scene) { x.after(hangs, open); x.s.Begin(&Step{Do: Queue}) }, 0},
	}.check(t, newScene(Limits{Untimed: sec}), func(x *scene) time.Duration { return x.s.untimed })
}

func TestOnlyAConclusiveFailureHoldsNewCalls(t *testing.T) {
	rules[bool]{
		{"a timeout may be a stale connection", unchanged, false},
		{"a stall", func(x *scene) { x.s.Last.Mark.Stalled = true }, true},
		{"a dial has timed out", func(x *scene) { x.s.Last.Unreached = true }, true},
		{"503", func(x *scene) { x.s.Last = unavailable }, true},
		{"503 beside a healthy endpoint", func(x *scene) { x.s.Last, x.v.AnyHealthy = unavailable, true }, false},
	}.check(t, newScene(Limits{}, timedOut), func(x *scene) bool { return x.s.Failure(&x.l, x.v.AnyHealthy).Everywhere })
}

func TestAttemptsThatCountTowardsTheResendLimit(t *testing.T) {
	outage := waitqueue.Diagnosis{Blameless: true}
	rules[int]{
		{"a failure", func(x *scene) { x.s.Diagnosed(waitqueue.Diagnosis{}) }, 1},
		{"a failure in an outage", func(x *scene) { x.s.Diagnosed(outage) }, 0},
		{"a refused connection in an outage", func(x *scene) { x.after(Condition{}, refused); x.s.Diagnosed(outage) }, 0},
		{"the loser of a hedge", func(x *scene) { x.s = State{}; x.s.Hedged(Count{Sent: 1}) }, 1},
	}.check(t, newScene(Limits{}, unavailable), func(x *scene) int { return x.s.reached - x.s.excused })
}

func TestWatchesBreaker(t *testing.T) {
	rules[bool]{
		{"an ordinary call", unchanged, false},
		{"a probe", func(x *scene) { x.s.Released = waitqueue.Probe }, true},
		{"Await", func(x *scene) { x.s.awaited = true }, true},
	}.check(t, newScene(Limits{}), func(x *scene) bool { return x.s.WatchesBreaker() })
}
