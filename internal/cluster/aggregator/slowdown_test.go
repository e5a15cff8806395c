package aggregator_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/model"
)

const slowLatency = 650 * time.Millisecond

// tickOf advances 20 members by one tick in which ten of them make a call, which is two calls a second
// for each. The given numbers of these calls succeed and time out, and the rest are throttled.
func (b *bench) tickOf(ok, timeouts int, latency time.Duration) {
	const calls = 10
	loads := make([]load, len(b.members))
	first := int(b.now/aggregator.Tick) % 2 * calls
	for i := range calls {
		switch {
		case i < ok:
			loads[first+i] = load{ok: 1, latency: latency}
		case i < ok+timeouts:
			loads[first+i] = load{slow: 1}
		default:
			loads[first+i] = load{dimmed: 1}
		}
	}
	for _, m := range b.members {
		m.row.Flow.InFlight = 0
	}
	inFlight := time.Duration(ok+timeouts) * latency / aggregator.Tick // by Little's law
	for i := range int(inFlight) {
		b.members[i%len(b.members)].row.Flow.InFlight++
	}
	b.tick(loads...)
}

// throttledBySlowdown returns a quiet fleet with a backlog, whose endpoint has gradually become slow.
func throttledBySlowdown(t *testing.T) *bench {
	b := newBench(t, 20)
	for range 40 {
		b.tickOf(10, 0, healthy)
	}
	for latency := healthy; b.d.AdmitRatio == model.AdmitAll; latency += 50 * time.Millisecond {
		if latency > time.Second {
			t.Fatal("the calls are not throttled")
		}
		b.tickOf(10, 0, min(latency, slowLatency))
	}
	b.setBacklog(3)
	return b
}

func TestThrottlingEndsIfItOnlyLowersThroughput(t *testing.T) {
	for name, test := range map[string]struct {
		ok, timeouts int
		latency      time.Duration
		accepted     bool // the latency becomes the baseline
	}{
		"throughput falls":       {5, 1, slowLatency, true},
		"throughput stays":       {9, 0, slowLatency, false},
		"latency falls too":      {5, 0, 300 * time.Millisecond, false},
		"most attempts time out": {3, 5, slowLatency, false},
	} {
		b := throttledBySlowdown(t)
		for range 24 {
			b.tickOf(test.ok, test.timeouts, test.latency)
		}
		unrestricted := b.d.AdmitRatio == model.AdmitAll && b.d.ReleaseRate == 0
		if accepted := unrestricted && b.d.SlowFrom > test.latency; accepted != test.accepted {
			t.Errorf("%s: the admit ratio is %.2f, the release rate %.2f, and up to %v is normal", name, b.d.AdmitRatio.Float(), b.d.ReleaseRate, b.d.SlowFrom)
		}
	}
}

func TestOverloadAfterASlowdownIsThrottled(t *testing.T) {
	b := throttledBySlowdown(t)
	for range 24 {
		b.tickOf(5, 1, slowLatency)
	}
	b.tickOf(10, 0, healthy)
	b.tickOf(10, 0, healthy)
	for latency := healthy; latency < time.Second; latency += 50 * time.Millisecond {
		b.tickOf(10, 0, latency)
		if b.d.AdmitRatio < model.AdmitAll && latency > healthy {
			return
		}
	}
	t.Error("the calls are not throttled")
}
