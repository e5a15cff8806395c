package aggregator

import "testing"

// TestQueueConfirmsLoadShedding checks the case in which successes rise a little with the attempts,
// as they do at a full endpoint because they earn retries.
func TestQueueConfirmsLoadShedding(t *testing.T) {
	for name, c := range map[string]struct {
		latency, moreOK float64
		sheds           bool
	}{
		"with a queue":               {0.2, 9, true},
		"without a queue":            {0.02, 9, false},
		"random errors with a queue": {0.2, 33, false},
	} {
		var d shedDetector
		for tick := range 20 {
			busy := float64(tick % 2)
			sent, ok := 360+100*busy, 120+c.moreOK*busy
			d.step(&observation{
				demand: 800, ok: ok, fast: sent - ok, latency: c.latency, baseline: 0.005, timeout: 1,
				succeeding: 4, rejected: 4, present: 4,
			})
		}
		if sheds := d.shedRatio > 0; sheds != c.sheds {
			t.Errorf("%s: the shed ratio is %.2f", name, d.shedRatio)
		}
	}
}
