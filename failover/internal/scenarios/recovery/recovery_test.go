package recovery

import (
	"fmt"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

var (
	holds    = testbed.State{}
	drops    = testbed.State{Share: 1, Loses: 1}
	sends503 = testbed.State{Share: 1, Refuses: true}
)

// bothProtocols returns each outage for HTTP and for gRPC.
func bothProtocols(outages ...outage) (all []outage) {
	for _, o := range outages {
		overGRPC := o
		overGRPC.name += ", gRPC"
		overGRPC.grpc = true
		all = append(all, o, overGRPC)
	}
	return all
}

// grid returns faults of two deadlines at 30 calls a second. Every other one uses gRPC, and SLOW=1 adds
// the other protocol.
func grid() []outage {
	const roomy, tight = 1000, 40
	outages := []outage{
		{name: "a roomy server holds requests", fault: holds, capacity: roomy},
		{name: "a tight server holds requests", fault: holds, capacity: tight},
		{name: "a tight server drops requests", fault: drops, capacity: tight},
		{name: "a tight server returns 503", fault: sends503, capacity: tight},
	}
	for i := range outages {
		o := &outages[i]
		o.length, o.rate, o.deadline = 20*sec, 30, 10*sec
	}
	all := bothProtocols(outages...)
	if testenv.Slow() {
		return all
	}
	return []outage{all[0], all[3], all[4], all[7]}
}

func TestGrid(t *testing.T) {
	testenv.ThoroughOnly(t)
	sizes := []int{16}
	if testenv.Slow() {
		sizes = []int{5, 16, 50}
	}
	for _, size := range sizes {
		t.Run(fmt.Sprint(size, " members"), func(t *testing.T) {
			outages := grid()
			cluster, separate := compare(t, size, outages)
			for i, o := range outages {
				// The time of the first probe after the recovery moves a single run by several points.
				atMost(t, o, "the excess of failed calls, in points,", cluster[i].failed-separate[i].failed, 7)
				atMost(t, o, "the percentage of evicted calls", cluster[i].evicted, 3)
				if o.fault == sends503 {
					atMost(t, o, "the request rate late in the fault", cluster[i].lateRPS, 5)
				}
			}
		})
	}
}

// The backlog has the calls of 25 s. The guarantee allows a server with one worker three requests, and three
// from each replica.
func TestALongOutageIsWaitedOut(t *testing.T) {
	testenv.ThoroughOnly(t)
	const size, guaranteed = 16, 3 + 3*16
	outages := []outage{
		{name: "a half busy server returns 503", fault: sends503, capacity: 60},
		{name: "a nearly full server returns 503", fault: sends503, capacity: 36, grpc: true},
		{name: "a roomy server drops requests", fault: drops, capacity: 1000, retry: retry.Policy{AttemptTimeout: sec}},
	}
	for i := range outages {
		o := &outages[i]
		o.length, o.rate, o.deadline = 25*sec, 30, 40*sec
	}
	for i, r := range inCluster(t, size, outages) {
		o := outages[i]
		atMost(t, o, "the peak of requests at the server", r.peak, guaranteed)
		atMost(t, o, "the request rate late in the fault", r.lateRPS, 5)
		atMost(t, o, "the percentage of failed calls", r.failed, 10)
	}
}

// A small standby turns an outage into an overload, which ends when the primary is back.
func TestThePrimaryEndsAnOverloadOfTheStandby(t *testing.T) {
	testenv.ThoroughOnly(t)
	o := outage{name: "small standby", fault: sends503, capacity: 133, standby: 40, length: 12 * sec, rate: 100, deadline: 6 * sec}
	atMost(t, o, "the mean percentage of failed calls", meanFailed(inCluster(t, 10, bothProtocols(o, o))), 19)
}

// Separate replicas wait at the server, and lose nothing.
func TestMaxAttemptsOutlastsAPause(t *testing.T) {
	outages := bothProtocols(outage{name: "pause", retry: retry.Policy{MaxAttempts: 3}, fault: holds, capacity: 1000, length: 5 * sec, rate: 20, deadline: 10 * sec})
	for i, r := range inCluster(t, 16, outages) {
		atMost(t, outages[i], "the percentage of failed calls", r.failed, 6)
	}
}

// A step in latency looks like a hang until the first response, so low-traffic members still lose calls.
func TestASlowServerIsUsed(t *testing.T) {
	testenv.ThoroughOnly(t)
	o := outage{name: "slow", latency: 6 * sec, capacity: 1000, length: 20 * sec, rate: 24, deadline: 10 * sec}
	atMost(t, o, "the mean percentage of failed calls", meanFailed(inCluster(t, 16, bothProtocols(o))), 20)
}

// A server with a cold cache is slower under any load, which the pacer must not take for a queue.
func TestTheBacklogReachesAServerThatComesBackSlower(t *testing.T) {
	o := outage{name: "cold cache", fault: sends503, capacity: 1000, length: 6 * sec, cold: sec * 4 / 10, rate: 24, deadline: 10 * sec}
	results := inCluster(t, 12, bothProtocols(o, o, o))
	var delayed float64
	for _, r := range results {
		delayed += r.delayed / float64(len(results))
	}
	atMost(t, o, "the mean percentage of delayed calls", delayed, 10)
}

func meanFailed(results []result) (mean float64) {
	for _, r := range results {
		mean += r.failed / float64(len(results))
	}
	return mean
}

func atMost(t *testing.T, o outage, what string, got, limit float64) {
	t.Helper()
	if got > limit {
		t.Errorf("%s: %s is %.1f, want at most %v", o.name, what, got, limit)
	}
}
