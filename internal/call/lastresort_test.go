package call

import (
	"testing"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

func TestWhenACallMakesItsLastResort(t *testing.T) {
	limited := attempts.Result{Err: errAttempt, Kind: attempts.Throttled, Repeat: true}
	noRetry := func(x *scene) { x.v.Mode = inspect.RetryNone }
	base := newScene(Limits{}, limited)
	base.v.Next, base.v.Mode, base.v.LastResort = Again, inspect.RetryAll, true
	rules[bool]{
		{"not while it can retry", unchanged, false},
		{"when it cannot", noRetry, true},
		{"not in place of the last of MaxAttempts", func(x *scene) { x.l.Sends = 2 }, false},
		{"not without an endpoint for it", func(x *scene) { noRetry(x); x.v.LastResort = false }, false},
		{"not twice", func(x *scene) { noRetry(x); x.s.usedLastResort = true }, false},
		{"it may cost a token", func(x *scene) { noRetry(x); x.l.FixedBudget = true }, true},
		{"not if that was denied", func(x *scene) { noRetry(x); x.l.FixedBudget, x.s.Denied = true, ErrBudgetExhausted }, false},
		{"a free one needs none", func(x *scene) { noRetry(x); x.s.Denied = ErrBudgetExhausted }, true},
	}.check(t, base, func(x *scene) bool {
		var step Step
		Plan(&x.l, &x.s, &x.v, &step)
		return step.Do == LastResort
	})
}
