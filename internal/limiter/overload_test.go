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
		longest time.Duration // of the queue, apart from the trial
		inTrial time.Duration
	}{{50, 600 * ms, time.Second}, {20, time.Second, 2500 * ms}, {10, 5 * time.Second, 5 * time.Second}} {
		p := newProcess()
		p.bears = 200
		p.run(30*time.Second, 100, limiter.Request{})
		p.bears = tc.bears
		longestWithin := func(d time.Duration) (longest time.Duration) {
			for range d / (100 * ms) {
				p.run(100*ms, 100, limiter.Request{})
				longest = max(longest, p.free-p.now)
			}
			return longest
		}
		// The limiter tests once, and within some seconds, whether the latency is a queue.
		onset, inTrial, later := longestWithin(time.Second), longestWithin(6*time.Second), longestWithin(20*time.Second)
		if max(onset, later) > tc.longest || inTrial > tc.inTrial {
			t.Errorf("at %v of 100 calls a second the queue was %v, %v and %v long", tc.bears, onset, inTrial, later)
		}
		if own := p.State(p.now).Baseline; own > 110*ms {
			t.Errorf("at %v of 100 calls a second the baseline is %v", tc.bears, own)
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

// overflowing is the evidence of a queue that is longer than a timeout of 1 s.
var overflowing = limiter.FleetEvidence{Latency: 900 * ms, Baseline: 10 * ms, Requests: 20, Timeouts: 8}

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
			p.Acquire(p.now, limiter.Request{Timeout: time.Second, Overloaded: true, Fleet: overflowing, UsualRate: tc.meanRate})
			if got := p.State(p.now).Limit; int(got) != tc.want {
				t.Errorf("the limit is %.2f, want %d", got, tc.want)
			}
		})
	}
}

// Further evidence for a timeout of 1 s.
var (
	slowTail  = limiter.FleetEvidence{Latency: 700 * ms, Baseline: overflowing.Baseline, Requests: 20, Timeouts: 8}
	longQueue = limiter.FleetEvidence{Latency: 900 * ms, Baseline: overflowing.Baseline, Requests: 20, Timeouts: 16}
	drained   = limiter.FleetEvidence{Latency: 400 * ms, Baseline: overflowing.Baseline}
)

// phase is a period in which the cluster reports an overload with the same evidence.
type phase struct {
	lasts    time.Duration
	evidence limiter.FleetEvidence
}

// ownLatency is the latency of the requests in stateAfter. Each is alone in flight, so this becomes the
// process's own baseline.
const ownLatency = 250 * ms

// stateAfter returns the state in which a limiter admits the last request of the phases.
func stateAfter(t *testing.T, phases []phase, yields bool) limiter.State {
	t.Helper()
	return stateWithTimeout(phases, yields, time.Second)
}

func stateWithTimeout(phases []phase, yields bool, timeout time.Duration) (state limiter.State) {
	l, now := limiter.New(), time.Hour
	for _, phase := range phases {
		for end := now + phase.lasts; now < end; now += ownLatency {
			permit, refusal := l.Acquire(now, limiter.Request{Timeout: timeout, Overloaded: true, Fleet: phase.evidence, Yields: yields})
			state = l.State(now)
			if refusal == limiter.None {
				l.Release(now+ownLatency, permit, limiter.Result{OK: true, Latency: ownLatency})
			}
		}
	}
	return state
}

// TestDrainUsesFleetBaseline checks when a process prefers the fleet's baseline to its own, which is
// higher.
func TestDrainUsesFleetBaseline(t *testing.T) {
	const s = time.Second
	fewTimeouts := limiter.FleetEvidence{Latency: 900 * ms, Baseline: overflowing.Baseline, Requests: 20, Timeouts: 4}
	oneTimeout := limiter.FleetEvidence{Latency: 900 * ms, Baseline: overflowing.Baseline, Requests: 2, Timeouts: 1}
	wideTail := limiter.FleetEvidence{Latency: 400 * ms, Baseline: overflowing.Baseline, Requests: 20, Timeouts: 4}
	for _, tc := range []struct {
		name   string
		phases []phase
		want   bool
	}{
		{"timeouts in a queue", []phase{{2 * s, overflowing}}, true},
		{"few timeouts", []phase{{2 * s, fewTimeouts}}, false},
		{"one timeout", []phase{{2 * s, oneTimeout}}, false},
		{"timeouts in the tail", []phase{{2 * s, slowTail}}, false},
		{"latency on target", []phase{{2 * s, drained}}, false},
		{"latency does not fall", []phase{{5 * s, overflowing}}, false},
		{"no second try without success", []phase{{2 * s, overflowing}, {40 * s, slowTail}, {s, overflowing}}, false},
		{"latency falls", []phase{{2 * s, overflowing}, {20 * s, drained}}, true},
		{"latency falls, but timeouts go on", []phase{{2 * s, overflowing}, {20 * s, wideTail}}, false},
		{"latency falls late", []phase{{6 * s, overflowing}, {s, drained}}, true},
		{"latency meets the target once", []phase{{6 * s, overflowing}, {s / 4, drained}, {s, slowTail}}, false},
		{"latency rises again", []phase{{2 * s, overflowing}, {5 * s, drained}, {5 * s, slowTail}}, false},
		{"the drain expires", []phase{{2 * s, overflowing}, {30 * s, drained}}, false},
		{"a second try after success", []phase{{2 * s, overflowing}, {40 * s, drained}, {s, overflowing}}, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			baseline := stateAfter(t, tc.phases, false).Baseline
			if got := baseline == overflowing.Baseline; got != tc.want {
				t.Errorf("the baseline is %v; using the fleet's: %v, want %v", baseline, got, tc.want)
			}
		})
	}
}

// TestFailedDrainRaisesBaseline checks when a process accepts the fleet's current latency as the baseline.
func TestFailedDrainRaisesBaseline(t *testing.T) {
	const s = time.Second
	alwaysSlow := overflowing
	alwaysSlow.Baseline = 500 * ms
	for _, tc := range []struct {
		name   string
		phases []phase
		yields bool
		want   bool
	}{
		{name: "the drain does not help", phases: []phase{{20 * s, overflowing}}, want: true},
		{name: "its last requests are in flight", phases: []phase{{3*s + s/2, overflowing}}},
		{name: "the result expires", phases: []phase{{32 * s, overflowing}}},
		{name: "the endpoint recovers late", phases: []phase{{6 * s, overflowing}, {s, drained}, {5 * s, slowTail}}},
		{name: "a long queue", phases: []phase{{s, longQueue}, {10 * s, overflowing}}},
		{name: "a long queue before an earlier drain", phases: []phase{{s, longQueue}, {2 * s, drained}, {10 * s, overflowing}}},
		{name: "the endpoint was always slow", phases: []phase{{20 * s, alwaysSlow}}},
		{name: "spillover traffic", phases: []phase{{20 * s, overflowing}}, yields: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			baseline := stateAfter(t, tc.phases, tc.yields).Baseline
			if got := baseline > ownLatency; got != tc.want {
				t.Errorf("the baseline is %v; raised: %v, want %v", baseline, got, tc.want)
			}
		})
	}
}

// With a long timeout, the drain fails only after 40 s.
func TestFailedDrainWithLongTimeout(t *testing.T) {
	const timeout = 10 * time.Second
	slow := limiter.FleetEvidence{Latency: 9 * time.Second, Baseline: 100 * ms, Requests: 20, Timeouts: 8}
	if got := stateWithTimeout([]phase{{time.Minute, slow}}, false, timeout).Baseline; got != slow.Latency {
		t.Errorf("the baseline is %v, want the fleet's latency of %v", got, slow.Latency)
	}
}

// The cluster can throttle because inherently slow requests are overdue, while the others are fast.
func TestOverloadWithoutQueueSetsNoLimit(t *testing.T) {
	for name, tc := range map[string]struct {
		evidence limiter.FleetEvidence
		limited  bool
	}{
		"twice a short baseline": {limiter.FleetEvidence{Latency: 20 * ms, Baseline: 10 * ms, Requests: 3}, false},
		"a timeout":              {limiter.FleetEvidence{Latency: 20 * ms, Baseline: 10 * ms, Requests: 3, Timeouts: 1}, true},
		"a queue":                {drained, true},
	} {
		limit := stateAfter(t, []phase{{time.Second, tc.evidence}}, false).Limit
		if got := limit > 0; got != tc.limited {
			t.Errorf("%s: the limit is %.2f; limited: %v, want %v", name, limit, got, tc.limited)
		}
	}
}

func TestRecoveryRaisesLimitUnlessQueueHasOverflowed(t *testing.T) {
	hang := limiter.FleetEvidence{Latency: 10 * ms, Baseline: 10 * ms, Requests: 20, Timeouts: 20}
	for name, tc := range map[string]struct {
		evidence limiter.FleetEvidence
		want     float64
	}{
		"hang":     {hang, 3},
		"overload": {overflowing, 1},
	} {
		l := limiter.New()
		permit, _ := l.Acquire(time.Hour, limiter.Request{Timeout: time.Second, Overloaded: true, Fleet: tc.evidence})
		l.Cancel(permit)
		l.Acquire(time.Hour, limiter.Request{Timeout: time.Second, Recovering: true})
		if got := l.State(time.Hour).Limit; got != tc.want {
			t.Errorf("%s: the limit is %.2f, want %v", name, got, tc.want)
		}
	}
}

func TestFailedDrainRaisesLimit(t *testing.T) {
	const verdict = 4 * time.Second
	before := stateAfter(t, []phase{{verdict, overflowing}}, false).Limit
	if before == 0 {
		t.Error("there is no limit before the drain has failed")
	}
	if limit := stateAfter(t, []phase{{verdict + ownLatency, overflowing}}, false).Limit; limit <= before {
		t.Errorf("the limit is %.2f when the drain has failed, want a limit above %.2f", limit, before)
	}
}

func TestLatencyThatTheClusterAcceptsRaisesTheLimit(t *testing.T) {
	for name, tc := range map[string]struct {
		slowFrom time.Duration
		hangs    bool
		limited  bool
	}{
		"the cluster does not decide":   {0, false, true},
		"it expects fast responses":     {150 * ms, false, true},
		"it expects slow responses":     {700 * ms, false, false},
		"this process gets no response": {700 * ms, true, true},
	} {
		p := newProcess()
		p.bears = 200
		p.run(30*time.Second, 100, limiter.Request{})
		p.bears = 50
		if tc.hangs {
			p.free = p.now + time.Hour
		}
		p.run(5*time.Second, 100, limiter.Request{})
		p.Acquire(p.now, limiter.Request{Timeout: time.Second, FleetSlowFrom: tc.slowFrom})
		limit := p.State(p.now).Limit
		if limit == 0 {
			t.Errorf("%s: there is no limit", name)
		}
		const usualDemand = 100 // requests within one timeout
		if got := limit < usualDemand; got != tc.limited {
			t.Errorf("%s: the limit is %.2f; limited: %v, want %v", name, limit, got, tc.limited)
		}
	}
}
