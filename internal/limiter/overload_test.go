package limiter_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
)

// TestSteepQueue cuts an endpoint's capacity to a small part of the load. The backlog that builds
// up until the limit applies must drain soon, and the queueing delay must not be mistaken for the
// baseline.
func TestSteepQueue(t *testing.T) {
	for _, tc := range []struct {
		bears   float64
		longest time.Duration
	}{{50, 600 * ms}, {20, time.Second}, {10, 5 * time.Second}} {
		p := newProcess()
		p.bears = 200
		p.run(30*time.Second, 100, limiter.Request{})
		p.bears = tc.bears
		longest := time.Duration(0)
		for range 100 {
			p.run(100*ms, 100, limiter.Request{})
			longest = max(longest, p.free-p.now)
		}
		if own := p.State(p.now).Baseline; longest > tc.longest || own > 110*ms {
			t.Errorf("at %v of 100 calls a second the queue was %v long, and answers are said to take %v by themselves", tc.bears, longest, own)
		}
	}
}

// TestSpilloverInLargeCluster checks that the initial limit of spillover traffic is lower in a
// large cluster.
func TestSpilloverInLargeCluster(t *testing.T) {
	for fleet, want := range map[int]int{0: 4, 8: 4, 16: 2, 256: 1} {
		w, sent := limiter.New(), 0
		for range 10 {
			if _, no := w.Acquire(time.Hour, limiter.Request{Timeout: time.Second, FleetSize: fleet, Yields: true}); no == limiter.None {
				sent++
			}
		}
		if sent != want {
			t.Errorf("one of %d begins with %d calls, want %d", fleet, sent, want)
		}
	}
}

// TestVerySlowResponses checks that spillover traffic backs off after fewer slow responses, the
// slower they are.
func TestVerySlowResponses(t *testing.T) {
	for took, want := range map[time.Duration]int{150 * ms: 6, 250 * ms: 3, 900 * ms: 2} {
		p := newProcess()
		p.yields = true
		p.bears = 1000
		p.run(10*time.Second, 10, limiter.Request{})
		p.now += time.Second
		p.ends()
		answers := 0
		for ; answers < 10 && p.State(p.now).Limit != 1; answers++ {
			s, _ := p.Acquire(p.now, limiter.Request{Timeout: time.Second, Yields: true})
			other, _ := p.Acquire(p.now, limiter.Request{Timeout: time.Second, Yields: true}) // A single request's latency would count as the baseline.
			p.now += took
			p.Release(p.now, s, limiter.Result{OK: true, Latency: took})
			p.Cancel(other)
		}
		if answers != want {
			t.Errorf("it leaves after %d answers that take %v, want %d", answers, took, want)
		}
	}
}

// TestClusterOverloadCapsLimit checks the limit of a process whose own responses have all been fast
// when the cluster reports an overload. Its target latency is about 0.5 s.
func TestClusterOverloadCapsLimit(t *testing.T) {
	const burst = 12 // it leaves a peak far above the usual concurrency
	for _, tc := range []struct {
		name           string
		rate, meanRate float64
		want           int
	}{
		{"its own demand", 8, 4, 4},
		{"an equal share for a quiet process", 8, 16, 8},
		{"at least one request", 1.5, 1, 1},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := newProcess()
			p.bears = 100
			p.run(30*time.Second, tc.rate, limiter.Request{})
			p.run(burst*ms, 1000, limiter.Request{})
			p.run(10*time.Second, tc.rate, limiter.Request{})
			p.now += 100 * ms // The next request takes the slow path.
			p.Acquire(p.now, limiter.Request{Timeout: time.Second, Overloaded: true, UsualRate: tc.meanRate})
			if got := p.State(p.now).Limit; int(got) != tc.want {
				t.Errorf("the limit is %.2f, want %d", got, tc.want)
			}
		})
	}
}
