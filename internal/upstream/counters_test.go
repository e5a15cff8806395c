package upstream

import (
	"sync"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// The sum of the latencies may be near the end of its range, as after years. Its differences must stay exact when it wraps.
func TestSumsAreExact(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		e := NewService("svc").Endpoint("a")
		was := time.Duration(rapid.SampledFrom([]int64{0, model.LatencyWrap - 1, model.LatencyWrap / 2}).Draw(t, "us")) * time.Microsecond
		e.sums.attempts.OKLatency = was
		var count uint64
		for range rapid.IntRange(1, 20).Draw(t, "readings") {
			var sum time.Duration
			for range rapid.IntRange(0, 8).Draw(t, "calls") {
				d := time.Duration(rapid.Int64Range(0, 1<<37).Draw(t, "us")) * time.Microsecond
				e.Send(e.Advice(), 0, false, 0).End(model.Success, d)
				sum += min(d, time.Microsecond<<36)
				count++
			}
			got := e.Sample().Totals
			if grown := model.LatencySince(got.OKLatency, was); got.OK != count || grown != sum {
				t.Fatalf("%d successes whose latency grew by %v, want %d and %v", got.OK, grown, count, sum)
			}
			was = got.OKLatency
		}
	})
}

// withShards lets busy endpoints have four shards, however many processors there are.
func withShards(t *testing.T) {
	t.Helper()
	was := shards
	shards, shardMask = 4, 3
	t.Cleanup(func() { shards, shardMask = was, uint32(was-1) })
}

func TestOnlyBusyEndpointsHaveShards(t *testing.T) {
	withShards(t)
	e := NewService("svc").Endpoint("a")
	tick := func(calls uint32) bool {
		for i := range calls {
			e.SendClassed(e.Advice(), inspect.Critical, 0, 1, i).End(model.Success, 0)
		}
		e.Sample()
		return e.first.shards.Load() != nil
	}
	if tick(shardThreshold-1) || tick(shardThreshold-1) || !tick(shardThreshold) {
		t.Fatalf("there must be shards from %d calls a tick on", shardThreshold)
	}
	tick(10 * shardThreshold)
	under := e.SendClassed(e.Advice(), inspect.Critical, 0, 1, 2)
	e.Publish(model.Advice{AdmitRatio: model.AdmitAll / 2})
	under.End(model.Success, 0)
	const calls = 13*shardThreshold - 1
	if s := e.Sample(); s.Totals != (model.Totals{Demand: calls, OK: calls}) || s.TaggedSent != 0 || s.Flow != (model.Flow{Sent: calls}) {
		t.Errorf("after %d calls and a new tag the sample is %+v", calls, s)
	}
}

func TestNoCountIsLostWhileTagsChange(t *testing.T) {
	withShards(t)
	const writers, calls = 4, 20_000
	e := NewService("svc").Endpoint("a")
	var writing sync.WaitGroup
	for range writers {
		writing.Go(func() {
			for i := range uint32(calls) {
				e.SendClassed(e.Advice(), inspect.Critical, 0, 1, i/4).End(model.Outcome(i%4), time.Microsecond)
				e.CountDemand(i)
				e.Refused(inspect.Critical, i)
				e.RefusedByBreaker(inspect.Critical, i)
			}
		})
	}
	done := make(chan struct{})
	go func() { writing.Wait(); close(done) }()
	for i, writes := 0, true; writes; i++ {
		select {
		case <-done:
			writes = false
		default:
		}
		e.Publish(model.Advice{AdmitRatio: model.AdmitAll - model.Ratio(i/3%2)})
		if n := e.Sample().TaggedSent; n > writers*calls {
			t.Errorf("%d sent under the tag", n)
		}
	}
	const all, each = writers * calls, writers * calls / 4
	want := model.Totals{Demand: 4 * all, OK: each, OKLatency: each * time.Microsecond, FailSlow: each, FailFast: each}
	if s := e.Sample(); s.Totals != want || s.Flow != (model.Flow{Sent: all}) {
		t.Errorf("%+v and %+v, want %+v and %d sent", s.Totals, s.Flow, want, all)
	}
}
