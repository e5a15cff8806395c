package model

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// TestOnset follows an endpoint through a stall. The reported reason must be the evidence of the
// onset, regardless of the latest probes.
func TestOnset(t *testing.T) {
	const second = time.Second
	is := &Advice{AdmitRatio: AdmitAll}
	for _, tc := range []struct {
		at                 time.Duration
		phi                float64
		mode               inspect.RetryMode
		by                 inspect.Source
		failures, outcomes uint64
		want               string
	}{
		{at: 0, phi: 1},
		{at: 1 * second, phi: .1, mode: inspect.RetryNone, by: inspect.SourceCluster, failures: 9, outcomes: 9, want: "9 of 9 attempts timed out"},
		{at: 1*second + second/4, phi: .1, mode: inspect.RetryNone, by: inspect.SourceCluster, failures: 41, outcomes: 60, want: "41 of 60 attempts timed out"},
		{at: 9 * second, phi: .05, mode: inspect.RetryNone, by: inspect.SourceCluster, failures: 0, outcomes: 1, want: "since 41 of 60 attempts timed out, 8 s ago"},
		{at: 20 * second, phi: 1, mode: inspect.RetryNone, by: inspect.SourceCluster, failures: 0, outcomes: 70, want: "since 41 of 60 attempts timed out, 19 s ago"},
		{at: 21 * second, phi: .5, mode: inspect.RetryNone, by: inspect.SourceCluster, failures: 30, outcomes: 70, want: "30 of 70 attempts timed out"}, // a new onset
		{at: 30 * second, phi: 0, by: inspect.SourceOperator, want: "0 of 0 attempts failed"},
		{at: 31 * second, phi: 1, want: "0 of 0 attempts failed"},
		{at: 40 * second, phi: 1, mode: inspect.RetryRatio, by: inspect.SourceCluster, failures: 5, outcomes: 20, want: "5 of 20 attempts timed out"},
		{at: 45 * second, phi: .2, mode: inspect.RetryNone, by: inspect.SourceCluster, failures: 20, outcomes: 20, want: "20 of 20 attempts timed out"},
	} {
		next := &Advice{AdmitRatio: RatioOf(tc.phi), Mode: tc.mode, Source: tc.by, AsOf: tc.at, Evidence: inspect.Evidence{Failures: tc.failures, TimedOut: tc.failures, Outcomes: tc.outcomes}}
		next.CarryOnset(is)
		is = next
		if tc.want == "" {
			continue
		}
		began, ago := is.OnsetEvidence(tc.at)
		if got := Reason(is.Evidence, began, ago); got != tc.want {
			t.Errorf("after %v: %s, want %s", tc.at, got, tc.want)
		}
	}
}
