package evidence

import (
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestQueueStrainsAnEndpointThatCarriesMost(t *testing.T) {
	// The usual latency is 1 s, so a response is slow above 2020 ms.
	respond := func(r *Record, took int, times ...int) {
		for _, ms := range times {
			r.SuspectQueue(at(ms), time.Duration(took)*time.Millisecond)
		}
	}
	for _, tc := range []struct {
		name   string
		events func(*Record)
		want   bool
	}{
		{"three slow responses over a second", func(r *Record) { respond(r, 2021, 5000, 5500, 6000) }, true},
		{"they are not slow enough", func(r *Record) { respond(r, 2020, 5000, 5500, 6000) }, false},
		{"only two", func(r *Record) { respond(r, 3000, 5000, 6000) }, false},
		{"within less than a second", func(r *Record) { respond(r, 3000, 5001, 5500, 6000) }, false},
		{"they ran one by one", func(r *Record) { respond(r, 2500, 1000, 3500, 6000) }, false},
		{"a later request has overtaken them", func(r *Record) { respond(r, 100, 4900); respond(r, 3000, 5000, 5500, 6000) }, false},
		{"an earlier request was fast", func(r *Record) { respond(r, 1000, 2900); respond(r, 3000, 5000, 5500, 6000) }, true},
		{"a fast response in between", func(r *Record) { respond(r, 3000, 4000, 4100); respond(r, 2000, 4200); respond(r, 3000, 6000) }, false},
		{"a new role has a new usual latency", func(r *Record) {
			r.SuspectOverload(at(0))
			r.SetCarriesMost(at(0), false)
			r.SetCarriesMost(at(0), true)
			respond(r, 3000, 5000, 5500, 6000)
		}, false},
	} {
		r := new(Record)
		r.SetCarriesMost(at(0), true)
		for _, took := range []int{500, 1000, 1500} {
			respond(r, took, 0)
		}
		tc.events(r)
		if got := summaryOf(r, at(6000)).Strained; got != tc.want {
			t.Errorf("%s: Strained = %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestLengthOfRepeatedStrains(t *testing.T) {
	for _, tc := range []struct {
		name        string
		carriesMost bool
		rest        time.Duration
		seconds     []int
	}{
		{"they double up to a minute", false, 0, []int{3, 6, 12, 24, 48, 60}},
		{"fourfold up to five minutes if it carries most", true, 0, []int{3, 12, 48, 192, 300}},
		{"a rest of twice the length starts anew", true, 6 * time.Second, []int{3, 3}},
	} {
		r, now := new(Record), at(0)
		r.SetCarriesMost(now, tc.carriesMost)
		for i, seconds := range tc.seconds {
			for range 5 {
				r.SuspectOverload(now)
			}
			for range strainedScore { // Successes do not end a strain.
				r.AddForRouting(now, now, model.Success, probing.Failure{})
			}
			now += time.Duration(seconds) * time.Second
			if !summaryOf(r, now-1).Strained || summaryOf(r, now).Strained {
				t.Errorf("%s: strain %d does not last %d s", tc.name, i+1, seconds)
			}
			now += tc.rest
		}
	}
}

func TestPauseIsAStrainFromTwelveCalls(t *testing.T) {
	throttle := func(calls int, pause time.Duration) func(*Record) {
		return func(r *Record) { addOutcomes(r, 0, strings.Repeat("P", calls), pause) }
	}
	histories[bool]{
		{"eleven calls", throttle(11, time.Minute), false},
		{"twelve calls", throttle(12, time.Minute), true},
		{"the pause is over", throttle(12, time.Second), false},
	}.check(t, func(r *Record) bool { return summaryOf(r, at(3000)).Strained })
}

func TestOnlySeveralThrottledCallsKeepThrottling(t *testing.T) {
	for calls, want := range map[int]bool{0: false, 1: false, 10: true} {
		var r Record
		for range calls {
			r.CallThrottled(time.Hour, false)
		}
		if got := r.KeepsThrottling(); got != want {
			t.Errorf("after %d calls: got %v", calls, got)
		}
	}
}
