package model

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

func TestSlownessThresholds(t *testing.T) {
	const timeout = 120 * time.Second
	for name, tc := range map[string]struct {
		slow  func(latency, timeout time.Duration) bool
		above time.Duration
	}{
		"LeavesNoHeadroom": {LeavesNoHeadroom[time.Duration], 60 * time.Second},
		"SlowByMean":       {SlowByMean[time.Duration], 40 * time.Second},
		"SlowByMedian":     {SlowByMedian[time.Duration], 30 * time.Second},
		"SlowByFastest":    {SlowByFastest[time.Duration], 15 * time.Second},
	} {
		if tc.slow(tc.above, timeout) || !tc.slow(tc.above+time.Millisecond, timeout) {
			t.Errorf("%s: the threshold is not %v of %v", name, tc.above, timeout)
		}
	}
}

func TestSummaryNamesCPUShortage(t *testing.T) {
	for _, tc := range []struct {
		calls inspect.CallCounts
		delay time.Duration
		want  bool
	}{
		{inspect.CallCounts{Failed: 50}, time.Second, true},
		{inspect.CallCounts{Succeeded: 50, Waited: 50}, time.Second, true},
		{inspect.CallCounts{Succeeded: 50}, time.Second, false},
		{inspect.CallCounts{Failed: 50}, 0, false},
	} {
		s := inspect.Service{Calls: tc.calls, SchedulingDelay: tc.delay}
		Conclude(&s, FailedAttempts{})
		if strings.Contains(s.Summary, "short of CPU") != tc.want {
			t.Errorf("%+v: %q", tc, s.Summary)
		}
	}
}
