package tiers

import (
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1) // In virtual time, more threads mostly wake each other.
	testenv.RunCPUBound(m)
}

// TestNoHarm checks that a cluster loses about as few calls as plain calls and separate replicas
// do, when the last tier fails. Each case depends on the rule that it is named after. The results
// vary with the scheduling of goroutines, so the test compares means.
func TestNoHarm(t *testing.T) {
	testenv.SlowOnly(t, "takes several minutes")
	nettest.SkipUnderRace(t)
	const toleranceAfter = 0.05 // of the success rate after the fault
	for _, tc := range []struct {
		rule      string
		scenario  scenario
		others    []client
		tolerance float64 // of the success rate during the fault; without the rule, the deficit is at least twice as large
		runs      uint64  // a server near saturation collapses in some runs with any client, so it needs many
	}{
		{
			rule:     "a tier that reports a failing dependency is not unresponsive",
			scenario: scenario{rate: 30, attemptTimeout: time.Second, slowQuery: 1500 * time.Millisecond},
			// The rule saves the calls for the stock, as plain calls do. Whether a group also saves
			// some others varies by more than the tolerance, so separate replicas are left out.
			others:    []client{plain},
			tolerance: 0.03, runs: 6,
		},
		{
			rule:      "no tier retries a timeout at a slow endpoint",
			scenario:  scenario{rate: 40, attemptTimeout: 400 * time.Millisecond, slowQuery: 250 * time.Millisecond},
			others:    []client{plain, standalone},
			tolerance: 0.05, runs: 90,
		},
		{
			rule:      "calls without any timeout wait",
			scenario:  scenario{rate: 30, stall: true},
			others:    []client{plain, standalone},
			tolerance: 0.15, runs: 6,
		},
	} {
		t.Run(tc.rule, func(t *testing.T) {
			during, after := meanSuccessRates(t, tc.scenario, clustered, tc.runs)
			for _, other := range tc.others {
				otherDuring, otherAfter := meanSuccessRates(t, tc.scenario, other, tc.runs)
				if during < otherDuring-tc.tolerance {
					t.Errorf("during the fault, %.2f of the calls succeed with a cluster, and %.2f with %s", during, otherDuring, other)
				}
				if after < otherAfter-toleranceAfter {
					t.Errorf("after the fault, %.2f of the calls succeed with a cluster, and %.2f with %s", after, otherAfter, other)
				}
			}
		})
	}
}

// Payments is down for 20 s. Both tiers above it then release a backlog, which must cost no later call.
func TestAChainWaitsOutALongOutage(t *testing.T) {
	nettest.SkipUnderRace(t)
	during, after := meanSuccessRates(t, scenario{rate: 30, down: true, deadline: customerTimeout}, clustered, 1)
	if during < 0.25 || after < 0.99 {
		t.Errorf("%.2f of the calls succeed during the fault, and %.2f after it; want 0.25 and 0.99", during, after)
	}
}

// meanSuccessRates returns the success rates during and after the fault. All clients get the same
// calls.
func meanSuccessRates(t *testing.T, sc scenario, c client, runs uint64) (during, after float64) {
	t.Helper()
	for seed := range runs {
		nettest.InVirtualTime(t, func(t testing.TB) {
			calls := newShop(t, sc, c).run(t.Context(), seed+1)
			during += successRate(calls, faultStart, faultEnd) / float64(runs)
			after += successRate(calls, faultEnd, trafficEnd) / float64(runs)
		})
	}
	t.Logf("%s: %.3f of the calls succeed during the fault, and %.3f after it", c, during, after)
	return during, after
}

// successRate returns the share of successes among the calls that start in [from, to).
func successRate(calls []*call, from, to time.Duration) float64 {
	var succeeded, all float64
	for _, c := range calls {
		if c.at < from || c.at >= to {
			continue
		}
		all++
		if c.ok {
			succeeded++
		}
	}
	return succeeded / all
}
