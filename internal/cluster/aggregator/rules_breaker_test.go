package aggregator

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

func failingFleet() *fleet { return working().tick(saw{fast: 2}) }
func hangingFleet() *fleet { return working().run(3*sec, saw{slow: 2}) }

func TestWhatOpensTheSharedBreaker(t *testing.T) {
	const closed, failing, hanging = model.NoOutage, model.Failing, model.Unresponsive
	one := saw{fast: 1}
	flaky := func() *fleet { return working().run(10*sec, saw{ok: 5, fast: 5}) }
	checkRules(t, []rule{
		{"eight failed calls open it", working().tick(one).tick(one).Outage.State, failing},
		{"seven do not", working().tick(one, saw{fast: 2}).Outage.State, closed},
		{"one member cannot open it", working().run(5*sec, saw{fast: 100}, saw{}).Outage.State, closed},
		{"the worst member counts as the second worst", working().tick(saw{fast: 100}, saw{fast: 3}, saw{}).Outage.State, closed},
		{"two members can open it", working().tick(saw{fast: 100}, saw{fast: 4}, saw{}).Outage.State, failing},
		{"retries do not count", working().tick(saw{fast: 3, retries: 2}).Outage.State, closed},
		{"any success ends the streak", working().tick(one).tick(saw{ok: 1}, saw{}).tick(one).Outage.State, closed},
		{"a streak outlasts 10 s", working().tick(one).run(10*sec, saw{}).tick(one).Outage.State, failing},
		{"it is then forgotten", working().tick(one).run(11*sec, saw{}).tick(one).Outage.State, closed},
		{"16 failures are chance if half of all calls fail", flaky().tick(saw{fast: 4}).Outage.State, closed},
		{"20 are not", flaky().tick(saw{fast: 5}).Outage.State, failing},
		{"an earlier streak makes eight chance", working().tick(saw{fast: 100}).tick(saw{ok: 1}).tick(saw{fast: 2}).Outage.Down(), false},
		{"an outage does not dominate the failure rate", working().tick(saw{fast: 100}).tick(saw{ok: 1}).tick(saw{fast: 4}).Outage.State, failing},
		{"eight timeouts open it", working().tick(saw{slow: 2, inFlight: 1}).Outage.State, hanging},
		{"20 overrun requests open it", working().tick(saw{late: 5}).Outage.State, hanging},
		{"16 overrun requests do not", working().tick(saw{late: 4}).Outage.State, closed},
		{"those of one member do not", working().tick(saw{late: 100}, saw{late: 1}).Outage.State, closed},
		{"those of the only member do not", fleetOf(1).tick(saw{late: 100}).Outage.State, closed},
		{"most failures decide the kind", failingFleet().tick(saw{slow: 3}).Outage.State, hanging},
		{"it says nothing about the outage of an only caller", fleetOf(1).tick(saw{fast: 100}).Outage, model.Outage{}},
		{"a closed breaker says nothing", working().tick(one).Outage, model.Outage{}},
	})
}

func TestWhatClosesTheSharedBreaker(t *testing.T) {
	const closed, failing, recovering = model.NoOutage, model.Failing, model.Recovering
	ok, slow := saw{ok: 1}, saw{slow: 2}
	misled := func(d time.Duration) *fleet { return hangingFleet().tick(ok, slow).run(d, slow).tick(ok, slow) }
	// Two members fail once a second each.
	rare := func(d time.Duration, s saw) bool {
		f := fleetOf(2).tick(saw{fast: 4})
		for range d / sec {
			f.run(3*Tick, saw{}).tick(s)
		}
		return f.Outage.Down()
	}
	checkRules(t, []rule{
		{"one success closes it", failingFleet().tick(ok, saw{fast: 1}).Outage.State, recovering},
		{"the recovery lasts a second", failingFleet().run(2*sec, saw{}).run(sec, ok).Outage.State, recovering},
		{"it then ends", failingFleet().run(sec+Tick, ok).Outage.State, closed},
		{"the state is then freed", failingFleet().run(5*sec, saw{ok: 10}).agg.breaker == nil, true},
		{"one success among timeouts closes it", hangingFleet().tick(ok, slow).Outage.State, recovering},
		{"that member cannot do so again for a minute", misled(59 * sec).Outage.Down(), true},
		{"it can after a minute", misled(60 * sec).Outage.Down(), false},
		{"another member can at once", misled(5*sec).run(3*sec, slow).tick(slow, ok, slow).Outage.Down(), false},
		{"it expires without calls", failingFleet().run(11*sec, saw{}).Outage.State, closed},
		{"it stays while calls go elsewhere", failingFleet().run(11*sec, saw{withheld: 1}).Outage.State, failing},
		{"it expires if offered probes do not fail", failingFleet().run(11*sec, saw{withheld: 1, probes: 1}).Outage.State, closed},
		{"it may block only retries for 40 s", rare(40*sec, saw{fast: 1}), true},
		{"it then closes", rare(41*sec, saw{fast: 1}), false},
		{"it stays if it withholds calls too", rare(41*sec, saw{fast: 1, withheld: 1}), true},
		{"it stays if probes time out", rare(41*sec, saw{slow: 1}), true},
		{"an override discards it", failingFleet().tick(saw{overridden: true}).tick(saw{}).Outage.State, closed},
	})
}

func TestNewAggregatorInheritsAnOutage(t *testing.T) {
	heir := func(state model.OutageState) *fleet {
		f := fleetOf(4)
		f.agg.Inherit(f.now, model.Outage{State: state, ProbeChance: model.RatioOf(0.2)})
		return f
	}
	checkRules(t, []rule{
		{"it may without evidence", fleetOf(4).agg.MayInherit(), true},
		{"it may after a few failures", fleetOf(4).tick(saw{fast: 1}).agg.MayInherit(), true},
		{"it may not after a success", working().agg.MayInherit(), false},
		{"it may not twice", heir(model.Failing).agg.MayInherit(), false},
		{"a few timeouts keep it failing", heir(model.Failing).tick(saw{slow: 1}).Outage.State, model.Failing},
		{"a few errors keep it unresponsive", heir(model.Unresponsive).tick(saw{fast: 1}).Outage.State, model.Unresponsive},
		{"the probe chance carries over", heir(model.Failing).tick(saw{withheld: 1}).Outage.ProbeChance, model.RatioOf(0.2)},
	})
}

func TestProbesPerSecond(t *testing.T) {
	rate := func(state model.OutageState) float64 {
		b := sharedBreaker{state: state, contenders: 2, releases: 1}
		return b.outage(40, 1).ProbeChance.Float() * 2 / Tick.Seconds()
	}
	checkRules(t, []rule{
		{"an outage gets the fleet's rate", rate(model.Failing), probeRate},
		{"a hang gets fewer", rate(model.Unresponsive), 2},
		{"a recovery releases its members", rate(model.Recovering), 4},
		{"a hang gets at least one", stalledProbeRate(1, 0), 1},
		{"a hang gets a twentieth of the calls", stalledProbeRate(40, 1), 2},
		{"a hang gets 100 ms of work", stalledProbeRate(1, 0.04), 2.5},
		{"a hang gets no more than an outage", stalledProbeRate(1000, 1), probeRate},
	})
}

func TestRecoveryStaggersMembers(t *testing.T) {
	after := func(age time.Duration, latency float64) *sharedBreaker {
		b := &sharedBreaker{state: model.Recovering, since: t0 - age, contenders: 100, releases: 8}
		b.recover(t0, &observation{latency: latency}, 0.3)
		return b
	}
	contenders := func(before float64, s saw) float64 {
		b := sharedBreaker{contenders: before}
		b.countContenders(&working().tick(s).pool)
		return b.contenders
	}
	checkRules(t, []rule{
		{"at least eight begin", fleetOf(4).tick(saw{fast: 2}).tick(saw{ok: 1}).agg.breaker.releases, 8},
		{"their number doubles with each tick", after(sec, 0.2).releases, 16},
		{"it stays while responses are slow", after(sec, 0.4).releases, 8},
		{"all follow after 5 s", after(5*sec, 0.4).state, model.NoOutage},
		{"a member with calls contends once", contenders(4, saw{withheld: 9}), 4},
		{"the average rises quickly", contenders(0, saw{probes: 1}), 0.7 * 4},
		{"the average falls slowly", contenders(4, saw{}), 0.75 * 4},
	})
}
