package outlier_test

import (
	"testing"
	"time"
)

func TestOldPausesDoNotDelayTheEjectionOfAHangingPod(t *testing.T) {
	callsIntoHang := func(pauses int) float64 {
		f := newFleet(4, 120)
		for range pauses {
			f.run(30 * time.Second)
			f.pods[1].hangs = true
			for f.avoids(1) == 0 {
				f.run(tick)
			}
			f.pods[1].hangs = false
		}
		f.run(10 * time.Minute)
		f.count(1)
		f.pods[1].hangs = true
		for f.avoids(1) == 0 {
			f.run(tick)
		}
		return f.count(1)
	}
	if got, want := callsIntoHang(12), callsIntoHang(0); got > 1.4*want {
		t.Errorf("the hanging pod gets %.0f calls before its ejection, and %.0f without earlier pauses", got, want)
	}
}
