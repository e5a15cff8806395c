package evidence

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/probing"
	"github.com/murmuration-go/murmuration/internal/model"
)

func TestOverdueEndpoint(t *testing.T) {
	const start, ms = time.Hour, time.Millisecond
	for _, c := range []struct {
		name     string
		latency  time.Duration // of earlier successes; 0 if there were none
		last     time.Duration // of the last one
		sent     []time.Duration
		response bool // an attempt ends after the second request
		at       time.Duration
		overdue  bool
	}{
		{name: "three overdue requests", latency: 20 * ms, sent: []time.Duration{0, 100 * ms, 200 * ms}, at: 500 * ms, overdue: true},
		{name: "the third is not overdue", latency: 20 * ms, sent: []time.Duration{0, 100 * ms, 200 * ms}, at: 499 * ms},
		{name: "later ones do not delay it", latency: 20 * ms, sent: []time.Duration{0, 100 * ms, 200 * ms, 400 * ms}, at: 500 * ms, overdue: true},
		{name: "two requests", latency: 20 * ms, sent: []time.Duration{0, 100 * ms}, at: time.Minute},
		{name: "a burst", latency: 20 * ms, sent: []time.Duration{0, 50 * ms, 99 * ms, 100 * ms}, at: time.Minute},
		{name: "a response in between", latency: 20 * ms, sent: []time.Duration{0, 100 * ms, 200 * ms, 300 * ms}, response: true, at: time.Minute},
		{name: "an unknown latency", sent: []time.Duration{0, 100 * ms, 200 * ms}, at: time.Minute},
		{name: "a slow endpoint", latency: time.Second, sent: []time.Duration{0, 100 * ms, 200 * ms}, at: 2000 * ms},
		{name: "a slow endpoint, later", latency: time.Second, sent: []time.Duration{0, 100 * ms, 200 * ms}, at: 2500 * ms, overdue: true},
		{name: "a slow last response", latency: 20 * ms, last: time.Second, sent: []time.Duration{0, 100 * ms, 200 * ms}, at: 2199 * ms},
	} {
		var r Record
		for i := 0; i < 100 && c.latency > 0; i++ {
			r.AddLatency(c.latency)
		}
		r.SetLastLatency(c.last)
		for i, at := range c.sent {
			r.AwaitResponse(start + at)
			if i == 1 && c.response {
				r.ClearOverdue()
			}
		}
		r.CheckOverdue(start + c.at)
		if r.OnlyOverdue() != c.overdue || r.Troubled() != c.overdue {
			t.Errorf("%s: OnlyOverdue = %v, Troubled = %v", c.name, r.OnlyOverdue(), r.Troubled())
		}
		r.AddForRouting(start, start+c.at, model.Success, probing.Failure{})
		if r.Troubled() {
			t.Errorf("%s: the success of an earlier request has not cleared the overdue requests", c.name)
		}
	}
}

func TestHasOverdueRequest(t *testing.T) {
	const start, ms = time.Hour, time.Millisecond
	for _, c := range []struct {
		name string
		sent []time.Duration
		at   time.Duration
		want bool
	}{
		{"no request", nil, time.Minute, false},
		{"a single long one", []time.Duration{0}, time.Minute, false},
		{"the first of two is not overdue", []time.Duration{0, 100 * ms}, 299 * ms, false},
		{"the first of two is overdue", []time.Duration{0, 100 * ms}, 300 * ms, true},
	} {
		var r Record
		for range 100 {
			r.AddLatency(20 * ms)
		}
		for _, at := range c.sent {
			r.AwaitResponse(start + at)
		}
		if got := r.HasOverdueRequest(start + c.at); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
		r.ClearOverdue()
		if r.HasOverdueRequest(start + c.at) {
			t.Errorf("%s: a response has not ended it", c.name)
		}
	}
}

func TestWhenAnOverdueEndpointYields(t *testing.T) {
	const start, ms = time.Hour, time.Millisecond
	for _, c := range []struct {
		name                  string
		succeeded             time.Duration // when the other endpoint last did; 0 if never
		inFlight              int
		longestWait, baseline time.Duration
		want                  bool
	}{
		{name: "an idle standby", want: true},
		{name: "it has a few requests", inFlight: 6, longestWait: 300 * ms, want: true},
		{name: "it has many, and has never succeeded", inFlight: 7},
		{name: "an old success does not count", succeeded: start - time.Minute, inFlight: 7},
		{name: "it has succeeded since", succeeded: start + time.Second, inFlight: 100, longestWait: 500 * ms, baseline: 100 * ms, want: true},
		{name: "it has a queue", succeeded: start + time.Second, inFlight: 1, longestWait: 501 * ms, baseline: 100 * ms},
	} {
		var overdue, other Record
		for range 100 {
			overdue.AddLatency(20 * ms)
		}
		overdue.Add(start, model.Success, 0)
		if c.succeeded != 0 {
			other.Add(c.succeeded, model.Success, 0)
		}
		if got := overdue.YieldsTo(&other, c.inFlight, c.longestWait, c.baseline); got != c.want {
			t.Errorf("%s: got %t, want %t", c.name, got, c.want)
		}
	}
}
