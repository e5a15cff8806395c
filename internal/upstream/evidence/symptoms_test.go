package evidence

import (
	"testing"
	"time"
)

func TestSymptomsExpire(t *testing.T) {
	for age, want := range map[time.Duration]bool{time.Second: true, 4 * time.Minute: true, 6 * time.Minute: false} {
		var r Record
		r.succeeded(time.Hour)
		if r.CutsStreams(time.Hour) || r.Throttles() {
			t.Fatal("a healthy endpoint has symptoms")
		}
		r.StreamCut(time.Hour)
		r.CallThrottled(time.Hour, false)
		r.succeeded(time.Hour + age)
		if cuts, throttles := r.CutsStreams(time.Hour+age), r.Throttles(); cuts != want || throttles != want {
			t.Errorf("after %v: CutsStreams = %v, Throttles = %v, want %v", age, cuts, throttles, want)
		}
	}
}
