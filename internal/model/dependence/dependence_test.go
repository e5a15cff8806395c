package dependence

import "testing"

func TestTrackedServicesAreBounded(t *testing.T) {
	var n Tracker
	for i := range 3 * maxTracked {
		n.Record(0, Kind{Service: string(rune(0x4e00 + i))}, true)
	}
	if len(n.stats) > maxTracked {
		t.Errorf("it remembers %d", len(n.stats))
	}
}

func TestTolerates(t *testing.T) {
	var n Tracker
	for range 20 {
		n.Record(0, Kind{Service: "ads", Final: true}, false)
		n.Record(0, Kind{Service: "db", Final: true}, true)
		n.Record(0, Kind{Service: "retried"}, false)
	}
	for service, want := range map[string]bool{"ads": true, "db": false, "retried": false, "unknown": false} {
		if got := n.Tolerates(0, service); got != want {
			t.Errorf("%s: got %v", service, got)
		}
	}
}
