package gossip

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// In these tests a member may miss the arrival of another one, because a packet is lost. It learns
// of it from the next exchange of full lists, within a minute or two.

// size returns how many members the tests in virtual time have.
func size(t *testing.T) int {
	nettest.SkipUnderRace(t)
	if testenv.Slow() {
		return 50
	}
	return 10
}

// TestFleetThrottlesAndRecovers lets an endpoint fail slowly. All members must throttle it equally
// within a few seconds, send about three probes a second while it is down, and admit all calls
// again when it has recovered.
func TestFleetThrottlesAndRecovers(t *testing.T) {
	testenv.ParallelCPUBound(t)
	n := size(t)
	virtualtime.Test(t, func(t *testing.T) {
		const seed = 1
		f := launch(t, n, seed)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		rng := rand.New(rand.NewPCG(seed, 2))
		healthy := true
		let, wanted := 0, 0
		steps := 0
		load := func() { // low traffic, so that each member follows the cluster's verdicts
			steps++
			for i, ep := range f.eps {
				if (steps+i)%lowTrafficSteps != 0 {
					continue
				}
				wanted++
				adv := ep.Advice()
				spread := rng.Uint32()
				ep.CountDemand(spread)
				if model.Ratio(rng.Uint32N(65536)) > adv.AdmitRatio {
					continue
				}
				let++
				at := ep.Send(adv, 200*time.Millisecond, false, spread)
				if healthy {
					at.End(model.Success, 5*time.Millisecond)
				} else {
					at.End(model.Slow, 200*time.Millisecond)
				}
			}
		}
		count := func(ok func(*model.Advice) bool) (n int) {
			for _, ep := range f.eps {
				if ok(ep.Advice()) {
					n++
				}
			}
			return n
		}
		f.until(t, "verdicts everywhere", 20*time.Second, func() bool {
			load()
			return count((*model.Advice).Coordinated) == n
		})
		for range 400 {
			load()
			time.Sleep(tick / 5)
		}
		if k := count((*model.Advice).InForce); k > 0 {
			t.Fatalf("%d members restrict a healthy endpoint", k)
		}
		wellInformed := func(oldest time.Duration) {
			for _, m := range f.members {
				if h := diagnostics.Of(m).Health(); h.Disagree > 0 || h.VerdictAgeP99 <= 0 || h.VerdictAgeP99 < h.VerdictAgeP50 || h.VerdictAgeP99 > oldest {
					t.Errorf("verdicts are %v and %v old; disagreements: %+v", h.VerdictAgeP50, h.VerdictAgeP99, h.Disagreements)
				}
			}
		}
		wellInformed(12 * time.Second)

		healthy = false
		f.until(t, "dimmed everywhere", 5*time.Second, func() bool {
			load()
			return count(func(a *model.Advice) bool { return a.AdmitRatio < model.AdmitAll && a.Mode == inspect.RetryNone }) == n
		})
		f.until(t, "probes only", 20*time.Second, func() bool {
			load()
			return count(func(a *model.Advice) bool { return a.AdmitRatio.Float() < 2/float64(n) }) == n
		})
		let, wanted = 0, 0
		for range 400 { // 20 s
			load()
			time.Sleep(tick / 5)
		}
		wellInformed(3 * time.Second)
		t.Logf("%.1f probes a second of %d wanted", float64(let)/20, wanted/20)
		if rate := float64(let) / 20; rate < 1 || rate > 6 {
			t.Errorf("%.1f probes a second, want about 3", rate)
		}

		healthy = true
		f.until(t, "full again everywhere", 2*time.Minute, func() bool {
			load()
			return count(func(a *model.Advice) bool { return !a.InForce() }) == n
		})
		for _, m := range f.members {
			if h := diagnostics.Of(m).Health(); h.Mode != ModeCoordinated || h.Coverage < .99 || h.Endpoints != 1 || h.LateTicks > 0 {
				t.Errorf("health %+v", h)
			}
		}
	})
}

// TestSplitHeals checks that the rejoin loop heals a split that lasted so long that both sides have
// forgotten each other.
func TestSplitHeals(t *testing.T) {
	testenv.ParallelCPUBound(t)
	n := size(t)
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, n, 2)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		time.Sleep(time.Minute) // a member that has just arrived could count as a replacement for a missing one
		var away []string
		for _, m := range f.members[n/2:] { // the seeds are on the other side
			away = append(away, m.Addr())
		}
		f.net.Split(away...)
		f.until(t, "two halves", 3*time.Minute, f.complete(n/2))
		time.Sleep(time.Second)
		for _, m := range f.members {
			if h := diagnostics.Of(m).Health(); !h.SplitSuspected || h.Missing != n-n/2 && h.Missing != n/2 {
				t.Errorf("in two halves: split suspected %v, %d missing", h.SplitSuspected, h.Missing)
			}
		}
		named := diagnostics.Of(f.members[0]).Health().MissingMembers
		if len(named) != min(len(away), 16) {
			t.Errorf("%d members are missing, and these are named: %v", len(away), named)
		}
		for _, m := range named {
			if m.Name == "" || !slices.Contains(away, m.Addr) {
				t.Errorf("%+v is named as missing", m)
			}
		}
		time.Sleep(5 * time.Minute)
		if h := diagnostics.Of(f.members[0]).Health(); h.SplitSuspected || h.Missing != 0 || len(h.MissingMembers) > 0 {
			t.Errorf("after five minutes: split suspected %v, %d missing", h.SplitSuspected, h.Missing)
		}
		f.net.Split()
		// Members look up their seeds every 15 to 60 s. After that, healing takes only seconds.
		f.until(t, "complete lists again", 75*time.Second, f.complete(n))
	})
}

// TestLostMemberFadesToLocalRules cuts a member off from all others. It must run standalone and
// report that, while its last advice fades and ends. It must come back by itself.
func TestLostMemberFadesToLocalRules(t *testing.T) {
	n := min(size(t), 6)
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, n, 3)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		// An aggregator keeps deciding for itself. The few calls that it still sees may all be sent
		// as probes.
		i := f.nonAggregator("payments")
		lost, ep := f.members[i], f.eps[i]
		steps := 0
		load := func() { // low traffic, so that each member follows the cluster's verdicts
			if steps++; steps%lowTrafficSteps == 0 {
				for _, ep := range f.eps {
					call(ep, false)
				}
			}
		}
		f.until(t, "dimmed", 20*time.Second, func() bool {
			load()
			return ep.Advice().AdmitRatio.Float() <= .5
		})
		for range 60 { // 3 s: an aggregator that had not tripped yet would still count as "closed" for 15 s
			load()
			time.Sleep(tick / 5)
		}
		f.net.Split(lost.Addr())
		phi := ep.Advice().AdmitRatio
		cut := time.Now()
		f.until(t, "local rules", 40*time.Second, func() bool {
			load()
			now := ep.Advice()
			if now.AdmitRatio < phi && now.FreshVerdicts < 2 {
				t.Fatalf("phi fell from %v to %v with %d fresh verdicts", phi, now.AdmitRatio, now.FreshVerdicts)
			}
			phi = now.AdmitRatio
			return !now.InForce()
		})
		if took := time.Since(cut); took < 4*time.Second || took > 15*time.Second {
			t.Errorf("local rules %v after the loss, want up to 5 s for the verdicts and a few for the fading", took)
		}
		f.until(t, "solitude", 2*time.Minute, func() bool { return lost.Health().Mode == ModeAlone })
		f.net.Split()
		f.until(t, "return", 2*time.Minute, func() bool { return lost.Health().Members == n })
	})
}

// TestAggregatorsCrash checks that a crash is detected within a few seconds, and that other
// aggregators take over without lifting the endpoint's restriction in between.
func TestAggregatorsCrash(t *testing.T) {
	testenv.ParallelCPUBound(t)
	n := size(t)
	virtualtime.Test(t, func(t *testing.T) {
		f := launch(t, n, 4)
		f.until(t, "complete lists", 3*time.Minute, f.complete(n))
		var alive []*upstream.Endpoint
		var dead int
		load := func() {
			for i, ep := range f.eps {
				if i != dead || alive == nil {
					call(ep, false)
				}
			}
		}
		f.until(t, "dimmed everywhere", 10*time.Second, func() bool {
			load()
			for _, ep := range f.eps {
				if !ep.Advice().InForce() {
					return false
				}
			}
			return true
		})
		steward := f.eps[0].Advice().Evidence.Aggregator
		for i, m := range f.members {
			if m.name == steward {
				dead = i
				continue
			}
			alive = append(alive, f.eps[i])
		}
		if err := f.members[dead].transport.Shutdown(); err != nil { // without notifying the others
			t.Fatal(err)
		}
		f.until(t, "loss noticed", time.Minute, func() bool {
			load()
			for i, m := range f.members {
				if i != dead && len(m.Members()) != n-1 {
					return false
				}
			}
			return true
		})
		for range 20 * 4 * 5 { // 20 s
			load()
			time.Sleep(tick / 5)
			for _, ep := range alive {
				if a := ep.Advice(); !a.InForce() || a.FreshVerdicts > 0 && a.FreshVerdicts < 2 && a.AdmitRatio == model.AdmitAll {
					t.Fatalf("let go with the steward gone: %+v", a)
				}
			}
		}
		for _, ep := range alive {
			if a := ep.Advice(); a.Evidence.Aggregator == steward || a.FreshVerdicts != 3 {
				t.Errorf("advice %+v", a)
			}
		}
	})
}
