package sim_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/aggregator"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestHealthyErrors checks that an error rate of 5 % never causes throttling, whether errors are
// fast or slow.
func TestHealthyErrors(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, how := range []sim.Fate{sim.Rejected, sim.Dropped} {
		c := newCluster(1, 12, 1000, 400, sim.Network{})
		c.server().Fate = func(*sim.Member) sim.Fate {
			if c.FaultRand().Float64() < .05 {
				return how
			}
			return sim.Queued
		}
		c.Run(3 * time.Minute)
		if n := c.count().Trips; n > 0 {
			t.Errorf("%v: throttled %d times at 5 %% errors", how, n)
		}
	}
}

// TestShortPause checks that an endpoint with spare capacity is hardly ever throttled when it
// pauses for slightly longer than the attempt timeout, at any phase of a tick. It cannot be avoided
// if an aggregator's tick falls into the moment in which only timeouts have been reported.
func TestShortPause(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	const phases = 8
	throttled := 0
	for _, n := range []int{8, 30} {
		for phase := range phases {
			c := newCluster(uint64(phase)+1, n, 4000, 800, sim.Network{})
			c.Run(8*time.Second + time.Duration(phase)*aggregator.Tick/phases)
			c.stall(c.Timeout() + 80*time.Millisecond)
			c.Run(5 * time.Second)
			if c.count().Trips > 0 {
				throttled++
			}
		}
	}
	if throttled > 2 {
		t.Errorf("%d of %d short pauses throttled the endpoint", throttled, 2*phases)
	}
}

// TestHardDown checks that an endpoint that refuses everything at once is not throttled, since the
// shared circuit breaker handles it. Nothing succeeds, so no retry tokens are earned. Calls succeed
// again within a second of the server's return.
func TestHardDown(t *testing.T) {
	t.Parallel()
	c := newCluster(1, 12, 1000, 400, sim.Network{})
	c.Run(10 * time.Second)
	c.server().Fate = func(*sim.Member) sim.Fate { return sim.Rejected }
	c.Run(10 * time.Second)
	if c.count().Trips > 0 {
		t.Error("throttled on refusals")
	}
	if n := c.server().Retried(12, 20); n > 8 {
		t.Errorf("%d retries while everything is refused", n)
	}
	c.server().Fate = nil
	from := c.Second()
	c.Run(20 * time.Second)
	if r := c.recovered(from); r < 0 || r > 1 {
		t.Errorf("recovered after %d s, want at most 1", r)
	}
	if n := c.count().RestrictedMembers; n > 0 {
		t.Errorf("%d members still restricted 20 s later", n)
	}
}

// TestBrokenPath checks that one member's broken network path does not throttle the endpoint for
// the others.
func TestBrokenPath(t *testing.T) {
	t.Parallel()
	for _, n := range []int{3, 10, 50} {
		c := newCluster(2, n, 1000, 400, sim.Network{})
		c.server().Fate = func(m *sim.Member) sim.Fate {
			if m.Index == 0 {
				return sim.Dropped
			}
			return sim.Queued
		}
		c.Run(time.Minute)
		if trips := c.count().Trips; trips > 0 {
			t.Errorf("n=%d: one member's broken path throttled the endpoint %d times", n, trips)
		}
	}
}

// TestLyingAggregator checks that an aggregator that always refuses all calls does not throttle a
// healthy endpoint, and that one that always claims health does not prevent the throttling of a
// stalled one.
func TestLyingAggregator(t *testing.T) {
	t.Parallel()
	for name, lie := range map[string]func(*wire.VerdictRow){"closed to all": sim.RefuseAll, "all is well": sim.ClaimHealthy} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newCluster(3, 12, 1000, 800, sim.Network{})
			c.Aggregators(0)[0].LieInVerdicts(lie)
			c.Run(30 * time.Second)
			if n := c.count().Trips; n > 0 {
				t.Errorf("throttled %d times while healthy", n)
			}
			from := c.Second()
			c.stall(10 * time.Second)
			c.Run(5 * time.Second)
			if n := c.count().RestrictedMembers; n < len(c.Members())-1 {
				t.Errorf("only %d of %d members act on the stall", n, len(c.Members()))
			}
			c.Run(65 * time.Second)
			r := c.recovered(from + 10)
			t.Logf("goodput %.3f, recovered in %d s", c.count().Goodput(from, from+70), r)
			if r < 0 || r > 25 {
				t.Errorf("recovered in %d s", r)
			}
		})
	}
}

// TestLyingReporter checks that one member with false reports neither throttles a healthy endpoint
// nor prevents the throttling of a stalled one.
func TestLyingReporter(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	sizes := []int{3, 5, 12, 50}
	if brief() {
		sizes = sizes[:2]
	}
	for _, lie := range sim.Lies() {
		for _, n := range sizes {
			t.Run(fmt.Sprintf("%s, %d members", lie.Name, n), func(t *testing.T) {
				testenv.Sample(t, n == 3)
				t.Parallel()
				c := newCluster(5, n, 1000, 800, sim.Network{})
				c.Members()[0].LieInReports(lie.Report)
				c.Run(30 * time.Second)
				if trips := c.count().Trips; trips > 0 {
					t.Errorf("throttled %d times while healthy", trips)
				}
				from := c.Second()
				c.stall(10 * time.Second)
				c.Run(4 * time.Second)
				if r := c.count().RestrictedMembers; r < n {
					t.Errorf("%d members act on the stall", r)
				}
				c.Run(66 * time.Second)
				if r := c.recovered(from + 10); r < 0 || r > 30 {
					t.Errorf("recovered in %d s", r)
				}
			})
		}
	}
}

// TestCrashes crashes an aggregator and then another member in the middle of an incident, and adds
// a new member. The others must carry on.
func TestCrashes(t *testing.T) {
	t.Parallel()
	for seed := range uint64(3) {
		c := newCluster(seed, 12, 500, 400, sim.Network{})
		c.Run(15 * time.Second)
		from := c.Second()
		c.stall(10 * time.Second)
		c.Run(3 * time.Second)
		aggs := c.Aggregators(0)
		c.Crash(aggs[1])
		c.Run(time.Second)
		for _, m := range c.Live() {
			if m != aggs[0] && m != aggs[2] {
				c.Crash(m)
				break
			}
		}
		c.Run(time.Second)
		c.Join()
		c.Run(65 * time.Second)
		r := c.recovered(from + 10)
		t.Logf("seed %d: goodput %.3f, recovered in %d s", seed, c.count().Goodput(from, from+70), r)
		if n := c.server().Retried(from+3, from+10); r < 0 || r > 20 || n > 3 {
			t.Errorf("seed %d: recovered in %d s, %d retries while the endpoint was unresponsive", seed, r, n)
		}
	}
}

// TestSplit checks that both sides of a split go on deciding, and that nothing breaks when it
// heals.
func TestSplit(t *testing.T) {
	t.Parallel()
	c := newCluster(1, 20, 1000, 800, sim.Network{})
	c.Run(15 * time.Second)
	c.Split(func(m *sim.Member) bool { return m.Index >= 12 }, false)
	from := c.Second()
	c.stall(10 * time.Second)
	c.Run(40 * time.Second)
	c.Heal()
	c.Run(40 * time.Second)
	r := c.recovered(from + 10)
	t.Logf("goodput %.3f, recovered in %d s", c.count().Goodput(from, from+70), r)
	if r < 0 || r > 35 {
		t.Errorf("recovered in %d s", r)
	}
	if n := c.count().RestrictedMembers; n > 0 {
		t.Errorf("%d members are still restricted", n)
	}
}

// TestDemandFalls lets the demand fall while a dead endpoint is being probed, as it does when users
// give up. When the endpoint is back, the traffic must come back too.
func TestDemandFalls(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, load := range []float64{300, 150, 40} {
		for seed := range uint64(2) {
			c := newCluster(seed, 12, 500, 400, sim.Network{})
			c.Run(15 * time.Second)
			c.stall(20 * time.Second)
			c.Run(8 * time.Second)
			c.SetLoad(0, load)
			c.Run(72 * time.Second)
			if r := c.recovered(35); r < 0 || r > 20 {
				t.Errorf("demand falls from 400 to %.0f, seed %d: recovered in %d s; %d of 12 members are still restricted", load, seed, r, c.count().RestrictedMembers)
			}
		}
	}
}

// TestLoss runs an incident in which one message in ten is lost.
func TestLoss(t *testing.T) {
	t.Parallel()
	c := newCluster(1, 12, 500, 400, sim.Network{Loss: .1})
	c.Run(30 * time.Second)
	if n := c.count().Trips; n > 0 {
		t.Errorf("throttled %d times while healthy", n)
	}
	from := c.Second()
	c.stall(10 * time.Second)
	c.Run(70 * time.Second)
	if r := c.recovered(from + 10); r < 0 || r > 20 {
		t.Errorf("recovered in %d s", r)
	}
}
