package call

import (
	"testing"
	"time"
)

func TestFinalPause(t *testing.T) {
	for _, tc := range []struct {
		name     string
		view     View
		withheld error
		want     time.Duration
	}{
		{"no token", View{Now: now, Left: Forever}, ErrBudgetExhausted, 5 * time.Second},
		{"partly over", View{Now: now + time.Second, Left: Forever}, ErrBudgetExhausted, 4 * time.Second},
		{"no attempts left", View{Now: now, Left: Forever}, nil, 0},
		{"another endpoint", View{Now: now, Left: Forever, Route: Route{Moves: true}}, ErrBudgetExhausted, 0},
		{"past the deadline", View{Now: now, Left: time.Second}, ErrBudgetExhausted, 0},
		{"no time for a retry", View{Now: now, Left: time.Minute}, ErrNoTime, 0},
	} {
		l := &Limits{Pauses: true}
		if got := finalPause(l, stateAfter(l, Condition{}, throttled), &tc.view, tc.withheld); got != tc.want {
			t.Errorf("%s: finalPause = %v, want %v", tc.name, got, tc.want)
		}
	}
}
