package evidence

import (
	"testing"
	"time"
)

func TestSymptomsExpire(t *testing.T) {
	for age, want := range map[time.Duration]bool{time.Second: true, 4 * time.Minute: true, 6 * time.Minute: false} {
		var r Record
		r.succeeded(time.Hour)
		if r.CutsStreams(time.Hour, RoutineCutAfter) || r.Throttles() {
			t.Fatal("a healthy endpoint has symptoms")
		}
		r.StreamCut(time.Hour)
		r.CallThrottled(time.Hour, false)
		r.succeeded(time.Hour + age)
		if cuts, throttles := r.CutsStreams(time.Hour+age, RoutineCutAfter), r.Throttles(); cuts != want || throttles != want {
			t.Errorf("after %v: CutsStreams = %v, Throttles = %v, want %v", age, cuts, throttles, want)
		}
	}
}

func TestACompleteStreamEndsTheExcuseOfShorterOnes(t *testing.T) {
	var r Record
	r.StreamCut(time.Hour)
	r.StreamCompleted(8 * time.Second)
	for range streamsPerCut - 1 {
		if !r.CutsStreams(time.Hour, 7*time.Second) {
			t.Error("too few complete streams have ended the excuse")
		}
		r.StreamCompleted(6 * time.Second)
	}
	if r.CutsStreams(time.Hour, 7*time.Second) || !r.CutsStreams(time.Hour, 9*time.Second) {
		t.Error("a complete stream of 8 s must rule out cuts after 7 s, and not those after 9 s")
	}
	r.StreamCut(time.Hour)
	if !r.CutsStreams(time.Hour, 7*time.Second) {
		t.Error("a stream from before the last cut still counts")
	}
}
