package aggregator

import (
	"testing"
	"time"
)

// retryLoop closes the loop between a retryTest, a fleet that follows it with a delay, and a server.
type retryLoop struct {
	detector shedDetector
	bans     []bool // of each tick so far
}

// A serverModel returns the successes among the attempts of a tick.
type serverModel func(attempts float64) float64

const callsPerTick = 25

func fullAt(share float64) serverModel {
	return func(attempts float64) float64 { return min(attempts, share*callsPerTick) }
}

func flaky(errors float64) serverModel {
	return func(attempts float64) float64 { return (1 - errors) * attempts }
}

// run returns the share of the ticks in which retries were off. With retries, the fleet makes load attempts
// for each call. latency is a multiple of the baseline.
func (l *retryLoop) run(d time.Duration, server serverModel, load, latency float64) (banned float64) {
	ticks := int(d / Tick)
	for range ticks {
		attempts := load * callsPerTick
		if n := len(l.bans); n > switchTicks && l.bans[n-1-switchTicks] {
			attempts = callsPerTick
		}
		ok := server(attempts)
		l.detector.step(&observation{
			demand: callsPerTick / Tick.Seconds(), ok: ok, fast: attempts - ok, latency: latency, baseline: 1, succeeding: 3, rejected: 3,
		})
		l.bans = append(l.bans, l.detector.bansRetries())
		if l.detector.bansRetries() {
			banned++
		}
	}
	return banned / float64(ticks)
}

func TestRetriesAreOffOnlyAtAFullServer(t *testing.T) {
	for _, tc := range []struct {
		name          string
		server        serverModel
		load, latency float64
		least, most   float64 // share of two minutes without retries
	}{
		{"a full server", fullAt(0.8), 2, 2, 0.85, 0.99},
		{"a server that is far too small", fullAt(0.3), 1.5, 2, 0.85, 0.99},
		{"rejections without a queue", fullAt(0.8), 2, 1, 0, 0},
		{"random failures that retries cure", flaky(0.5), 1.94, 3, 0, 0},
		{"few random failures of calls that get no retry", flaky(0.3), 1, 3, 0, 0},
		{"many of them", flaky(0.5), 1.4, 3, 0.01, 0.06},
		{"a path that always fails", fullAt(0.8), 1.8, 1.1, 0, 0},
		{"an outage", flaky(1), 1.5, 2, 0, 0},
	} {
		if got := new(retryLoop).run(2*time.Minute, tc.server, tc.load, tc.latency); got < tc.least || got > tc.most {
			t.Errorf("%s: retries are off for a share of %.2f, want %v to %v", tc.name, got, tc.least, tc.most)
		}
	}
}

func TestRetryBanLetsGo(t *testing.T) {
	for _, tc := range []struct {
		name          string
		server        serverModel
		load, latency float64
		within        time.Duration
	}{
		{"the overload ends", flaky(0), 1, 1, Tick},
		{"it ends, and the server stays slower", flaky(0), 1, 2, 3 * time.Second},
		{"random failures replace it", flaky(0.3), 1.4, 2, resultTicks * Tick},
		{"an outage replaces it", flaky(1), 1, 2, 3 * time.Second},
	} {
		l := new(retryLoop)
		l.run(10*time.Second, fullAt(0.6), 2, 2)
		if !l.detector.bansRetries() {
			t.Fatal("retries are on at a full server")
		}
		l.run(tc.within, tc.server, tc.load, tc.latency)
		if got := l.run(time.Minute, tc.server, tc.load, tc.latency); got > 0 {
			t.Errorf("%s: retries are still off for a share of %.2f", tc.name, got)
		}
	}
}

func TestFlakyServerThatBecomesFullLosesItsRetries(t *testing.T) {
	l := new(retryLoop)
	l.run(10*time.Second, flaky(0.5), 1.4, 2)
	l.run(10*time.Second, fullAt(0.5), 1.9, 2)
	if got := l.run(10*time.Second, fullAt(0.5), 1.9, 2); got < 1 {
		t.Errorf("retries are off for a share of only %.2f", got)
	}
}
