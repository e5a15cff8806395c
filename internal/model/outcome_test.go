package model

import "testing"

func TestAttemptResult(t *testing.T) {
	for _, tc := range []struct {
		name string
		is   Ending
		want Outcome
	}{
		{"an answer", Ending{OK: true}, Success},
		{"an error", Ending{}, Failure},
		{"an error that is not the endpoint's fault", Ending{Excused: true}, Neutral},
		{"no answer in time", Ending{TimedOut: true}, Slow},
		{"the caller has left", Ending{Left: true}, Neutral},
		{"the caller has left, and the attempt timed out", Ending{Left: true, TimedOut: true}, Neutral},
		{"the caller has waited for long enough", Ending{Left: true, Overdue: true}, Slow},
		{"but that was another's fault", Ending{Left: true, Overdue: true, Excused: true}, Neutral},
	} {
		if got := tc.is.Outcome(); got != tc.want {
			t.Errorf("%s: %d, want %d", tc.name, got, tc.want)
		}
	}
}
