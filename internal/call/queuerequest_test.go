package call

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

func TestQueueRequest(t *testing.T) {
	const s = time.Second
	type results = []attempts.Result
	full, patient := Limits{Queue: true, Full: true, Wait: 30 * s}, View{Left: Forever}
	for _, tc := range []struct {
		name    string
		limits  Limits
		results results
		at      Condition
		view    View
		wait    time.Duration // 0 if the call may not wait
	}{
		{"full wait", full, results{refused}, Condition{}, patient, 30 * s},
		{"no reason", full, results{unknown}, Condition{}, patient, 0},
		{"no queue", Limits{}, results{refused}, Condition{}, patient, 0},
		{"retries off", full, results{unavailable}, Condition{RetriesOff: true}, patient, 0},
		{"retries off, nothing sent", full, results{refused}, Condition{RetriesOff: true}, patient, 30 * s},
		{"third slow attempt", full, results{timedOut, timedOut, timedOut}, Condition{HighBaseline: true}, patient, 30 * s},
		{"fourth slow attempt", full, results{timedOut, timedOut, timedOut, timedOut}, Condition{HighBaseline: true}, patient, 0},
		{"first timeout", full, results{timedOut}, Condition{Silent: true}, patient, 30 * s},
		{"second timeout at an idle endpoint", full, results{timedOut, timedOut}, Condition{Silent: true}, patient, 0},
		{"second timeout in a hang", full, results{timedOut, timedOut}, Condition{Silent: true, Unresponsive: true}, patient, 30 * s},
		{"wait for ready", Limits{WaitForReady: true}, results{open}, Condition{}, patient, Forever},
		{"await", Limits{Await: 60 * s}, results{refused}, Condition{}, patient, 60 * s},
		{"no timeout", Limits{Untimed: 30 * s}, results{atLimit}, Condition{ExpectedHang: 7 * s}, patient, 7 * s},
		{"slot", Limits{Queue: true, SlotWait: 9 * s}, results{atLimit}, Condition{Baseline: s}, View{Left: 5 * s}, 4*s - deadlineMargin},
		{"slot, unknown baseline", Limits{Queue: true, SlotWait: 9 * s}, results{atLimit}, Condition{Latency: s}, View{Left: 5 * s}, 3*s - deadlineMargin},
		{"hang", Limits{Queue: true, Timeout: s, Wait: s, HangWait: 3 * s}, results{open}, Condition{Unresponsive: true}, patient, 4 * s},
		{"deadline", full, results{refused}, Condition{Latency: s}, View{Left: 5 * s}, 3*s - deadlineMargin},
		{"close deadline", full, results{refused}, Condition{Latency: s}, View{Left: 2 * s}, s - deadlineMargin},
		{"client's deadline", full, results{refused}, Condition{}, View{Left: 5 * s, ClientDeadline: true}, 2 * s},
	} {
		tc.view.Now = now
		var wait time.Duration
		var r waitqueue.Request
		if queueRequest(&tc.limits, stateAfter(&tc.limits, tc.at, tc.results...), &tc.view, &r) {
			wait = r.Until - now
		}
		if wait != tc.wait {
			t.Errorf("%s: the call may wait for %v, want %v", tc.name, wait, tc.wait)
		}
	}
}

func TestBackoffAtASlowEndpointFitsTheWait(t *testing.T) {
	limits := Limits{Queue: true, Full: true, Timeout: time.Second}
	state := stateAfter(&limits, Condition{HighBaseline: true}, timedOut)
	for left, want := range map[time.Duration]time.Duration{
		30 * time.Second:       2 * time.Second,
		2 * time.Second:        time.Second,
		100 * time.Millisecond: 500 * time.Millisecond,
		-time.Second:           500 * time.Millisecond,
	} {
		if got := overloadDelay(&limits, state, left); got != want {
			t.Errorf("with %v left, the backoff is %v, want %v", left, got, want)
		}
	}
}
