package evidence

import (
	"testing"
	"time"
)

func TestLastLatencyExcusesShorterWaits(t *testing.T) {
	for _, tc := range []struct {
		name             string
		latency, age     time.Duration // of the last success
		configured, late bool
	}{
		{"a slower success", 2 * time.Second, 5 * time.Second, true, false},
		{"a faster success", time.Second / 2, 5 * time.Second, true, true},
		{"an old success", 2 * time.Second, 16 * time.Second, true, true},
		{"no configured timeout", 2 * time.Second, 5 * time.Second, false, true},
	} {
		var r Record
		r.succeeded(time.Hour)
		r.SetLastLatency(tc.latency)
		limit := TimeLimit{Timeout: 5 * time.Second, Configured: tc.configured}
		if got := r.AbandonedLate(time.Hour+tc.age, time.Second, time.Millisecond, limit); got != tc.late {
			t.Errorf("%s: AbandonedLate = %v, want %v", tc.name, got, tc.late)
		}
	}
}

func TestOvertakenLatencyIsNoQueue(t *testing.T) {
	for overtaken, want := range map[time.Duration]bool{time.Second: true, 2 * time.Second: false} {
		d := queueDetector{samples: usualSamples, usual: time.Millisecond}
		d.add(time.Hour, time.Millisecond)
		d.add(time.Hour, overtaken)
		got := false
		for i := range 4 {
			got = d.add(2*time.Hour+time.Duration(i)*time.Second/2, 2*time.Second)
		}
		if got != want {
			t.Errorf("responses of 2 s after an overtaken one of %v: queue = %v, want %v", overtaken, got, want)
		}
	}
}
