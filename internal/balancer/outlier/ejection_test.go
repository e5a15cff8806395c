package outlier_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
)

func TestEjectionNearTheTimeout(t *testing.T) {
	for _, tc := range []struct {
		name                   string
		nearTimeout            bool
		slow, timeouts, errors float64 // in each tick at the faulty pod
		want                   bool
	}{
		{"timeouts among fast pods", false, 4, 6, 0, true},
		{"timeouts among slow pods", true, 4, 6, 0, false},
		{"errors among slow pods", true, 4, 0, 6, true},
		{"a hang among slow pods", true, 0, 10, 0, true},
	} {
		var pods []outlier.Endpoint
		for _, name := range []string{"a", "b", "c"} {
			pods = append(pods, outlier.Endpoint{Name: name, FirstAttempts: 10, OK: 10, NearTimeout: tc.nearTimeout})
		}
		var d outlier.Detector
		for now := tick; now <= 11*time.Second; now += tick {
			if now == 10*time.Second {
				pods[0].OK = tc.slow
				pods[0].SlowOK = tc.slow
				pods[0].Failed = tc.timeouts + tc.errors
				pods[0].SlowFailed = tc.timeouts
			}
			d.Step(now, pods)
		}
		share, _ := d.Ejection("a")
		if got := share > 0; got != tc.want {
			t.Errorf("%s: ejected is %v, want %v", tc.name, got, tc.want)
		}
	}
}
