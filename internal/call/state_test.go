package call

import (
	"testing"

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
		want    waitqueue.Reason
	}{
		{"refused", results{refused}, Condition{}, waitqueue.Unavailable},
		{"settled", results{refused}, Condition{Settled: true}, 0},
		{"throttled", results{throttled}, Condition{}, waitqueue.Throttled},
		{"dependency", results{{Err: errAttempt, Kind: attempts.Dependency}}, Condition{}, waitqueue.Dependency},
		{"spike", results{{Err: errAttempt, Kind: attempts.Spike}}, Condition{}, waitqueue.Spike},
		{"unknown error", results{unknown}, Condition{}, 0},
		{"unknown error of a primary", results{unknown}, Condition{MaySwitch: true}, waitqueue.Unavailable},
		{"one slow request", results{timedOut}, Condition{}, 0},
		{"timeout in silence", results{timedOut}, Condition{Silent: true}, waitqueue.Unavailable},
		{"timeout in overload", results{timedOut}, Condition{Overloaded: true}, waitqueue.Limited},
		{"limit of a hung endpoint", results{atLimit}, Condition{Unresponsive: true}, waitqueue.Unavailable},
		{"limit of a slow endpoint", results{atLimit}, Condition{Unresponsive: true, Responding: true}, waitqueue.Limited},
		{"busy, then open", results{atLimit, open}, Condition{}, waitqueue.Limited},
		{"open, then busy", results{open, atLimit}, Condition{}, waitqueue.Limited},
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
