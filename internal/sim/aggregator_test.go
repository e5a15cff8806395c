package sim_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestAggregatorsThatDoNotCall checks that it makes no difference whether the aggregators use the
// service themselves. They must receive each other's decisions even if nothing changes for a long
// time. Otherwise no aggregator would know which advice is in force, and none would raise the admit
// ratio again.
func TestAggregatorsThatDoNotCall(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, lasts := range []time.Duration{10 * time.Second, time.Minute} {
		for seed := range uint64(2) {
			c := newCluster(seed, 20, 500, -1, sim.Network{})
			users := c.others()
			for _, m := range c.Aggregators(0) {
				m.Abstain()
			}
			c.calls(users, 400)
			c.Run(20 * time.Second)
			from := c.Second()
			c.stall(lasts)
			c.Run(5 * time.Second)
			if n := c.count().Throttled; n < len(users) {
				t.Errorf("seed %d: only %d of %d users are throttled", seed, n, len(users))
			}
			c.Run(lasts + 35*time.Second)
			if r := c.recovered(from + int(lasts/time.Second)); r < 0 || r > 13 {
				t.Errorf("seed %d: recovered in %d s from a stall of %v", seed, r, lasts)
			}
			if n := c.count().RestrictedMembers; n > 0 {
				t.Errorf("seed %d: %d members are still restricted", seed, n)
			}
		}
	}
}

// others returns the members that are not aggregators.
func (c *cluster) others() (l []*sim.Member) {
	agg := map[*sim.Member]bool{}
	for _, m := range c.Aggregators(0) {
		agg[m] = true
	}
	for _, m := range c.Live() {
		if !agg[m] {
			l = append(l, m)
		}
	}
	return l
}

// calls makes random members call the service, with the given total rate a second.
func (c *cluster) calls(members []*sim.Member, load float64) {
	rng := c.FaultRand()
	gap := time.Duration(rng.ExpFloat64() / load * float64(time.Second))
	c.World.After(gap, func() {
		c.calls(members, load)
		c.Begin(0, members[rng.IntN(len(members))])
	})
}

// TestOneBusyOneBroken checks a member that makes nearly all of the calls and whose own network
// path is broken. The cluster's advice or its own breaker must shed its calls, and not those of the
// members that rarely call.
func TestOneBusyOneBroken(t *testing.T) {
	t.Parallel()
	c := newCluster(3, 4, 1000, -1, sim.Network{})
	c.server().Fate = func(m *sim.Member) sim.Fate {
		if m.Index == 0 {
			return sim.Dropped
		}
		return sim.Queued
	}
	rng := c.FaultRand()
	wanted, refused := make([]int, 4), make([]int, 4)
	var call func(m *sim.Member, every time.Duration)
	call = func(m *sim.Member, every time.Duration) {
		c.World.After(every+time.Duration(rng.Int64N(int64(every/4))), func() { call(m, every) })
		was := c.count().Refused
		c.Begin(0, m)
		wanted[m.Index]++
		refused[m.Index] += c.count().Refused - was
	}
	call(c.Members()[0], 5*ms)
	for _, m := range c.Members()[1:] {
		c.World.After(20*time.Second, func() { call(m, 15*time.Second) })
	}
	c.Run(5 * time.Minute)
	t.Logf("wanted %v, refused %v", wanted, refused)
	for i := range wanted {
		if i == 0 && refused[i] < wanted[i]/8 {
			t.Errorf("only %d of %d calls of the broken member were refused", refused[i], wanted[i])
		}
		if i > 0 && (refused[i] > 0 || wanted[i] < 15) {
			t.Errorf("%d of %d calls of member %d were refused", refused[i], wanted[i], i)
		}
	}
}

// TestNewAggregators replaces two of three aggregators in the middle of an incident. The new ones
// must continue where the old ones left off, so that the load does not jump to its full value,
// however long it takes to detect that the old ones are gone.
func TestNewAggregators(t *testing.T) {
	t.Parallel()
	seeds := uint64(3)
	if brief() {
		seeds = 1
	}
	for name, gone := range map[string]func(*sim.World, *sim.Member){
		"noticed after 2 s": func(w *sim.World, m *sim.Member) { w.CrashNoticed(m, 2*time.Second) },
		"crash":             (*sim.World).Crash,
		"departure":         (*sim.World).Leave,
	} {
		for seed := range seeds {
			c := newCluster(seed, 12, 500, 400, sim.Network{})
			c.Run(15 * time.Second)
			from := c.Second()
			c.stall(20 * time.Second)
			c.Run(8 * time.Second)
			for _, m := range c.Aggregators(0)[:2] {
				gone(c.World, m)
			}
			at := c.Second()
			c.Run(11 * time.Second)
			peak := c.server().Peak(at+1, at+10, func(int) float64 { return 500 })
			c.Run(50 * time.Second)
			r := c.recovered(from + 20)
			t.Logf("%s, seed %d: at most %.2f of the capacity arrived at a stalled server; recovered in %d s", name, seed, peak, r)
			if peak > .3 {
				t.Errorf("%s, seed %d: %.2f of the capacity arrives at a stalled server", name, seed, peak)
			}
			if r < 0 || r > 20 {
				t.Errorf("%s, seed %d: recovered in %d s", name, seed, r)
			}
		}
	}
}
