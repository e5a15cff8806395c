package model

import "testing"

func TestAttemptResult(t *testing.T) {
	for _, tc := range []struct {
		name string
		is   AttemptResult
		want Outcome
	}{
		{"an answer", AttemptResult{OK: true}, Success},
		{"an error", AttemptResult{}, Failure},
		{"an error that is not the endpoint's fault", AttemptResult{Excused: true}, Neutral},
		{"no answer in time", AttemptResult{TimedOut: true}, Slow},
		{"the caller has left", AttemptResult{CallerLeft: true}, Neutral},
		{"the caller has left, and the attempt timed out", AttemptResult{CallerLeft: true, TimedOut: true}, Neutral},
		{"the caller has waited for long enough", AttemptResult{CallerLeft: true, AbandonedLate: true}, Slow},
		{"but that was another's fault", AttemptResult{CallerLeft: true, AbandonedLate: true, Excused: true}, Neutral},
	} {
		if got := tc.is.Outcome(); got != tc.want {
			t.Errorf("%s: %d, want %d", tc.name, got, tc.want)
		}
	}
}
