package monitor_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/monitor"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestFewFailuresNameTheirPod checks the end of a line about failures that are too few for a culprit.
func TestFewFailuresNameTheirPod(t *testing.T) {
	timesOut := func(e *monitor.Endpoint) { send(e, 1, model.Slow) }
	isLate := func(e *monitor.Endpoint) {
		send(e, 1, model.Neutral)
		e.RecordLateCall()
		e.Service.CallFailed(true)
	}
	const firstPod = `calls failed; attempts have failed only at 10\.0\.0\.1:80"`
	const noPod = `calls failed"`
	for name, tc := range map[string]struct {
		faults []func(*monitor.Endpoint) // by pod
		want   string
	}{
		"timeout":                 {[]func(*monitor.Endpoint){timesOut}, firstPod},
		"late call":               {[]func(*monitor.Endpoint){isLate}, firstPod},
		"timeouts at two pods":    {[]func(*monitor.Endpoint){timesOut, timesOut}, noPod},
		"late call at second pod": {[]func(*monitor.Endpoint){timesOut, isLate}, noPod},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				v := newEvening(t, "payments")
				v.run(time.Minute, 5, 0, 0)
				for i, fault := range tc.faults {
					fault(v.pods[i])
				}
				v.run(10*time.Second, 5, 0, 0)
				v.wants(tc.want)
			})
		})
	}
}
