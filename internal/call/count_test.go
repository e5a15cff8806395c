package call

import (
	"testing"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

func TestRepeatsTimeout(t *testing.T) {
	for _, tc := range []struct {
		name string
		at   Condition
		want bool
	}{
		{"nothing is known", Condition{}, true},
		{"another call has succeeded meanwhile", Condition{NoRecentSuccess: true, Serving: true}, true},
		{"no call has succeeded meanwhile", Condition{NoRecentSuccess: true}, false},
		{"the endpoint has begun to hang", Condition{Serving: true, MissingResponses: true}, false},
	} {
		retry := Count{afterTimeout: true}
		if got := retry.RepeatsTimeout(&timedOut, &tc.at); got != tc.want {
			t.Errorf("%s: RepeatsTimeout = %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestRetryOfATimeout(t *testing.T) {
	late := attempts.Result{Err: errAttempt, Late: true}
	for _, tc := range []struct {
		name          string
		first, second attempts.Result
		want          bool
	}{
		{"two timeouts", timedOut, timedOut, true},
		{"two failures just before the timeout", late, late, true},
		{"only the first", timedOut, unknown, false},
		{"only the second", unknown, timedOut, false},
	} {
		s := stateAfter(&Limits{}, Condition{}, tc.first)
		s.Begin(&Step{Do: Retry})
		if got := s.RepeatsTimeout(&tc.second, &Condition{}); got != tc.want {
			t.Errorf("%s: RepeatsTimeout = %v, want %v", tc.name, got, tc.want)
		}
		if s.Begin(&Step{Do: KeepTrying}); s.RepeatsTimeout(&tc.second, &Condition{}) {
			t.Errorf("%s: an attempt by KeepTrying counts as a retry", tc.name)
		}
	}
}

func TestAttemptThatTakesOverCountsOnce(t *testing.T) {
	type numbers struct{ number, try int }
	base := newScene(Limits{}, refused)
	var step Step
	Plan(&base.l, &base.s, &View{Next: TakeOver}, &step)
	base.s.Begin(&step)
	retryAfter := func(r attempts.Result) func(*scene) {
		return func(x *scene) {
			x.s.Sending()
			x.s.Record(now, &x.l, &r, &Condition{})
			x.s.Begin(&Step{Do: Retry})
		}
	}
	rules[numbers]{
		{"before it is sent", unchanged, numbers{2, 1}},
		{"after a further move", func(x *scene) { x.s.Begin(&Step{Do: Move}) }, numbers{2, 1}},
		{"while it runs", func(x *scene) { x.s.Sending() }, numbers{2, 1}},
		{"after its success", func(x *scene) { x.s.Sending(); x.s.Succeeded(nil) }, numbers{3, 2}},
		{"its retry", retryAfter(unknown), numbers{3, 2}},
		{"a transport connects nowhere", retryAfter(refused), numbers{3, 2}},
		{"the program's function connects nowhere", retryAfter(attempts.Result{Err: errAttempt, Unreached: true}), numbers{3, 3}},
	}.check(t, base, func(x *scene) numbers { return numbers{x.s.Number(), x.s.Try()} })
}

func TestMayMove(t *testing.T) {
	for _, tc := range []struct {
		name         string
		result       attempts.Result
		sent         int32
		single, want bool
	}{
		{"a rejected first attempt", open, 0, true, true},
		{"a rejected retry", open, 1, false, false},
		{"an invalid request", attempts.Result{Kind: attempts.Invalid}, 0, false, false},
		{"a failure", unknown, 0, false, true},
		{"a permanent error", permanent, 0, false, false},
		{"the only attempt was sent", unknown, 0, true, false},
		{"the only attempt reached no server", refused, 0, true, true},
	} {
		c := Count{Sent: tc.sent}
		if got := c.MayMove(&tc.result, tc.single); got != tc.want {
			t.Errorf("%s: MayMove = %v, want %v", tc.name, got, tc.want)
		}
	}
}
