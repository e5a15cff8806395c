package main

import (
	"fmt"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// These constants bound the requests to a backend that hangs. The replicas cannot detect the hang
// before their first attempts time out, after 1 s. A nearly idle backend then receives a few
// hundred more requests, which it could process in 2 s. After that, the cluster sends three probes
// per second, and a few more requests may be in flight.
const (
	detectionTime = 5 * time.Second
	maxProbeRate  = 4.0 // per second
	maxInFlight   = 20
)

// expectThrottled checks that a hanging backend received few requests since from, when the replicas
// first encountered the hang. deciders is the number of independent clusters that call it.
func (l *lab) expectThrottled(from time.Time, when string, deciders int) {
	known, to := from.Add(detectionTime), time.Now()
	got, secs := l.backend.requests(known, to), to.Sub(known).Seconds()
	l.note("%s: %d requests in %v, and then %.1f per second, while the backend hangs", when, l.backend.requests(from, known), detectionTime, float64(got)/secs)
	each := l.backend.requestsPerSecond(from, to)
	l.logf("%s: the backend got %v requests in each second", when, each)
	if most := float64(deciders) * (maxInFlight + maxProbeRate*secs); float64(got) > most {
		l.errorf("%s: the backend hangs and gets %v requests in each second; after %v there should be %.0f at most, and there are %d", when, each, detectionTime, most, got)
	}
}

// incident stalls the backend. It checks that the replicas throttle their calls, and that they
// recover soon after the stall.
func (l *lab) incident(lasts time.Duration) {
	stalled := time.Now()
	l.backend.Stall(lasts)
	l.sleep(lasts)
	l.expectThrottled(stalled, "stall", 1)
	l.expectRecovery(stalled.Add(lasts))
}

// maxRecoveryTime is how long calls may keep failing after the backend has recovered. It covers the
// open period of a breaker.
const (
	maxRecoveryTime = 11 * time.Second
	quietPeriod     = 5 * time.Second // without a lost call, after which an incident is over
)

// expectRecovery waits until all calls succeed. It fails the scenario if calls are still lost
// maxRecoveryTime after the backend recovered at the time well.
func (l *lab) expectRecovery(well time.Time) {
	for {
		last := well
		for _, r := range l.replicas {
			if t := r.lastLoss(); t.After(last) {
				last = t
			}
		}
		switch late := last.Sub(well); {
		case late > maxRecoveryTime:
			l.expectNoLossBy(l.replicas, well.Add(maxRecoveryTime), fmt.Sprintf("from %v after the recovery on", maxRecoveryTime))
			return
		case time.Since(last) > quietPeriod:
			l.note("the last call is lost %.1f s after the recovery", late.Seconds())
			return
		}
		l.sleep(100 * time.Millisecond)
	}
}

func stall(l *lab) {
	all := l.fleet(10, setup{rate: 20})
	l.incident(10 * time.Second)
	for _, r := range all {
		if !r.logged("backend has been unresponsive", "service=backend") {
			l.errorf("%s does not log that the backend hangs", r.name)
		}
	}
	l.within(20*time.Second, "all log that the backend has recovered", all, func(r *replica, _ *status) string {
		if !r.logged("backend has recovered", "service=backend") {
			return "no such line"
		}
		return ""
	})
}

func coldstart(l *lab) {
	l.serveNames()
	l.backend.Stall(time.Hour)
	l.startMany("new", 8, setup{rate: 30})
	began := time.Now()
	l.awaitConverged(10 * time.Second)
	l.sleep(time.Until(began.Add(15 * time.Second)))
	l.expectThrottled(began, "cold start", 1)
	l.backend.Stall(0)
	l.expectRecovery(time.Now())
}

func restart(l *lab) {
	old := l.fleet(8, setup{rate: 30})
	stalled := time.Now()
	l.backend.Stall(20 * time.Second)
	l.sleep(4 * time.Second)
	l.logf("all replicas are killed and restarted")
	l.end(syscall.SIGKILL, old...)
	l.restart(old, setup{rate: 30})
	began := time.Now()
	l.awaitConverged(10 * time.Second)
	l.sleep(time.Until(stalled.Add(20 * time.Second)))
	l.expectThrottled(began, "after the restart", 1)
	l.expectRecovery(stalled.Add(20 * time.Second))
}

func redeploy(l *lab) {
	l.fleet(8, setup{rate: 20})
	for _, gap := range []time.Duration{time.Second, 4 * time.Second} {
		l.backend.down()
		l.logf("the backend refuses connections for %v", gap)
		l.sleep(gap)
		l.must(l.backend.up())
		l.expectRecovery(time.Now())
	}
}

// aroundStall changes the backend's latency before and after a stall. It checks that no call is
// refused because of that, since the backend serves all of them.
func aroundStall(before, later func(*testbed.Behavior)) func(*lab) {
	return func(l *lab) {
		l.backend.Update(before)
		l.fleet(8, setup{rate: 20})
		l.sleep(15 * time.Second)
		l.backend.Update(later)
		l.backend.Stall(5 * time.Second)
		l.sleep(25 * time.Second)
		since := time.Now()
		l.sleep(20 * time.Second)
		l.expectNoLoss(since, "20 s after the stall")
	}
}

func asBefore(*testbed.Behavior) {}
func slower(b *testbed.Behavior) { b.Latency = 30 * time.Millisecond }
func tailed(b *testbed.Behavior) { b.TailRatio, b.TailLatency = 0.05, 400*time.Millisecond }

// pauses simulates a backend with garbage collection pauses.
func pauses(l *lab) {
	l.fleet(8, setup{rate: 20})
	pausing := func(lasts time.Duration) {
		for end := time.Now().Add(lasts); time.Now().Before(end); {
			l.backend.Stall(400 * time.Millisecond)
			l.sleep(3 * time.Second)
		}
	}
	pausing(15 * time.Second)
	l.backend.Stall(5 * time.Second)
	l.sleep(5 * time.Second)
	pausing(20 * time.Second)
	since := time.Now()
	pausing(30 * time.Second)
	l.expectNoLoss(since, "20 s after the stall")
}
