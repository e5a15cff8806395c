package call

import (
	"cmp"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

const (
	ms  = time.Millisecond
	sec = time.Second

	// never stands for a wait that a rule does not allow.
	never time.Duration = -1
)

// scene holds the inputs of the pure rules. A test sets up one scene, and each case changes it.
type scene struct {
	l Limits
	s State
	v View
}

// newScene returns a call without a deadline that has just had the given results. Its random
// numbers are 0, so each jitter has its least value.
func newScene(l Limits, results ...attempts.Result) *scene {
	l.Sends = cmp.Or(l.Sends, unlimited)
	l.Attempts = cmp.Or(l.Attempts, 5)
	return &scene{l, *stateAfter(&l, Condition{}, results...), View{Now: now, Left: Forever}}
}

// after replaces the history of the call.
func (x *scene) after(at Condition, results ...attempts.Result) {
	x.s = *stateAfter(&x.l, at, results...)
}

// halfJitter gives each jitter half of its range.
func (x *scene) halfJitter() { x.v.Random = [2]float64{0.5, 0.5} }

func unchanged(*scene) {}

// rules is a table of changes to a scene, each with the result that it should have.
type rules[T comparable] []struct {
	name   string
	change func(*scene)
	want   T
}

// check applies each change to a copy of base, and compares the result.
func (table rules[T]) check(t *testing.T, base *scene, result func(*scene) T) {
	t.Helper()
	for _, tc := range table {
		x := *base
		tc.change(&x)
		if got := result(&x); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", tc.name, got, tc.want)
		}
	}
}

func orNever(d time.Duration, ok bool) time.Duration {
	if !ok {
		return never
	}
	return d
}
