package upstream

import (
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// TestPushbackTimeline checks that of several pushbacks the one that ends last is shared for
// five seconds, or until it has ended.
func TestPushbackTimeline(t *testing.T) {
	const s, ms = time.Second, time.Millisecond
	for _, zero := range []time.Duration{0, -1e6 * time.Hour} { // in a synctest bubble time may be negative
		e := NewService("svc").Endpoint("a")
		for _, step := range []struct {
			at   time.Duration
			asks time.Duration // 0: none
			want model.Pushback
		}{
			{at: 10 * s},
			{10 * s, 2 * s, model.Pushback{Left: 2 * s}},
			{11 * s, 0, model.Pushback{Left: s, Ago: s}},
			{11500 * ms, 400 * ms, model.Pushback{Left: 500 * ms, Ago: 1500 * ms}}, // ends sooner
			{12 * s, 0, model.Pushback{}},
			{12 * s, 20 * s, model.Pushback{Left: 20 * s}},
			{13 * s, 20 * s, model.Pushback{Left: 20 * s}},
			{14 * s, 19 * s, model.Pushback{Left: 19 * s}}, // the same end, seen again
			{19 * s, 0, model.Pushback{Left: 14 * s, Ago: 5 * s}},
			{19*s + ms, 0, model.Pushback{}},                // too old to be shared
			{19*s + ms, 2 * s, model.Pushback{Left: 2 * s}}, // so any other one counts
			{19*s + ms, -s, model.Pushback{Left: 2 * s}},
			{20 * s, time.Hour, model.Pushback{Left: model.MaxPushback}},
			{30 * s, 1, model.Pushback{Left: ms}},
		} {
			if step.asks != 0 {
				e.PushedBack(zero+step.at, step.asks)
			}
			if got := e.SampleAt(zero + step.at).Pushback; got != step.want {
				t.Errorf("at %v, asked for %v: %+v, want %+v", step.at, step.asks, got, step.want)
			}
		}
	}
	(*Endpoint)(nil).PushedBack(time.Second, time.Second)
}

// TestQuota checks that a quota is shared with other members only if several attempts have hit it
// and nothing has succeeded for two seconds. Otherwise it may apply to a single customer only.
func TestQuota(t *testing.T) {
	const s = time.Second
	for _, zero := range []time.Duration{0, -1e6 * time.Hour} {
		e := NewService("svc").Endpoint("a")
		record := new(evidence.Record)
		e.Join(nil).SetEvidence(record)
		serve := func() { record.Add(zero+s, model.Success, 0) }
		meet := func(times int, at, d time.Duration) {
			for range times {
				record.Add(zero+at, model.Paused, d)
			}
		}
		want := func(at time.Duration, want model.Pushback) {
			t.Helper()
			if got := e.SampleAt(zero + at).Pushback; got != want {
				t.Errorf("at %v: %+v, want %+v", at, got, want)
			}
		}
		meet(1, s, 9*s) // nothing has ever succeeded
		want(2*s, model.Pushback{})
		want(3*s, model.Pushback{Left: 7 * s})

		serve()
		meet(4, 10*s, 20*s)
		meet(1, 11*s, 10*s)
		want(11*s, model.Pushback{})
		want(12*s, model.Pushback{Left: 18 * s})
		want(15*s, model.Pushback{Left: 15 * s, Ago: 3 * s})

		serve()
		meet(4, 20*s, 20*s) // too few
		want(22*s, model.Pushback{})
		meet(9, 25*s, 20*s)
		serve()
		want(27*s, model.Pushback{})
		meet(9, 30*s, 20*s)
		serve()
		meet(5, 31*s, 20*s) // counting starts again here
		want(32*s, model.Pushback{})
		want(33*s, model.Pushback{Left: 18 * s})

		meet(5, 50*s, s) // ends before its scope is known
		want(52*s, model.Pushback{})
	}
}

// TestPushbackIsTheLastToEnd checks that of any number of simultaneous pushbacks the one that
// ends last counts.
func TestPushbackIsTheLastToEnd(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		e := NewService("svc").Endpoint("a")
		now := time.Duration(rapid.Int64Range(0, 1<<50).Draw(t, "now"))
		var most time.Duration
		var asking sync.WaitGroup
		for _, ms := range rapid.SliceOfN(rapid.IntRange(1, 100_000), 1, 8).Draw(t, "milliseconds") {
			d := time.Duration(ms) * time.Millisecond
			most = max(most, min(d, model.MaxPushback))
			asking.Go(func() { e.PushedBack(now, d) })
		}
		asking.Wait()
		got := e.SampleAt(now).Pushback
		if off := most - got.Left; off < 0 || off >= time.Millisecond || got.Ago < 0 || got.Ago >= time.Millisecond {
			t.Fatalf("%+v, want %v", got, most)
		}
	})
}

// TestPushbackOfAService checks that a service's pushback is that of the endpoint that accepts
// retries soonest.
func TestPushbackOfAService(t *testing.T) {
	s := NewService("svc")
	check := func(want time.Duration, failing int) {
		t.Helper()
		if left, n := s.Pushback(10 * time.Second); left != want || n != failing {
			t.Errorf("%v, %d failing; want %v, %d", left, n, want, failing)
		}
	}
	check(0, 0)
	s.Endpoint("a").Publish(model.Advice{AdmitRatio: model.AdmitAll, PushbackUntil: 15 * time.Second, FailingMembers: 8})
	check(5*time.Second, 8)
	s.Endpoint("b").Publish(model.Advice{AdmitRatio: model.AdmitAll, PushbackUntil: 12 * time.Second, FailingMembers: 16})
	check(2*time.Second, 16)
	s.Endpoint("c").Publish(model.Advice{AdmitRatio: model.AdmitAll / 2, Mode: inspect.RetryNone})
	s.Endpoint("d").Publish(model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone})
	check(2*time.Second, 16)
	s.Endpoint("b").Publish(model.Advice{AdmitRatio: model.AdmitAll, PushbackUntil: 9 * time.Second, FailingMembers: 2})
	check(0, 2)
}
