package scenario

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestSpareZones checks that calls which fail in zone A fill the spare capacity of the other zones
// and hardly more, whatever happens to the gossip meanwhile, and that the other zones' own users
// notice nothing.
func TestSpareZones(t *testing.T) {
	testenv.ThoroughOnly(t)
	for _, tc := range []struct{ scenarios, faults string }{
		{"F1r,F1b,F7x,F7z,F3-20", ""},
		{"F1r", "crash-steward,churn,loss,split,silence,one-way,skew"},
	} {
		scenarios, err := Find(tc.scenarios)
		if err != nil {
			t.Fatal(err)
		}
		extras, err := FindExtras(tc.faults)
		if err != nil {
			t.Fatal(err)
		}
		for _, s := range scenarios {
			if len(extras) == 0 {
				spareZones(t, s, nil)
			}
			for _, x := range extras {
				spareZones(t, s, []Extra{x})
			}
		}
	}
}

func spareZones(t *testing.T, s Scenario, extras []Extra) {
	t.Helper()
	name := s.ID
	for _, x := range extras {
		name += " with " + x.ID
	}
	for _, members := range few(12, 50) {
		seeds := uint64(1)
		if members == 12 && !brief() {
			seeds = 2 // chance matters more if there are few
		}
		for seed := range seeds {
			t.Run(fmt.Sprintf("%s %d members seed %d", name, members, seed+1), func(t *testing.T) {
				testenv.Sample(t, slices.Contains([]string{"F1r", "F1r with split"}, name))
				t.Parallel()
				x := s.Run(Params{N: members, Seed: seed + 1, Strategy: sim.Murmuration(sim.Options{}), Extras: extras}).Spare
				t.Logf("in the fault %.3f, of their own users %.3f; load over capacity %.2f in 5 s, %.2f in 1 s", x.InFault, x.Own, x.Mean, x.Peak)
				if x.Mean > 1.08 || x.Peak > 1.65 { // spillover traffic finds the capacity by causing a short queue
					t.Errorf("the load of a spare zone is %.2f of its capacity in 5 s, %.2f in 1 s", x.Mean, x.Peak)
				}
				if x.Own < .99 && !strings.HasSuffix(name, "churn") { // see TestSpareZonesUnderChurn
					t.Errorf("%.3f of their own users' calls succeed", x.Own)
				}
			})
		}
	}
}

// TestSpareZonesUnderChurn checks what the other zones' own users get while members come and go.
// Single runs differ by several hundredths, so it goes by the mean.
func TestSpareZonesUnderChurn(t *testing.T) {
	if brief() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	scenarios, err := Find("F1r")
	if err != nil {
		t.Fatal(err)
	}
	churn, err := FindExtras("churn")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range scenarios {
		const seeds = 8
		mean := 0.
		for seed := range uint64(seeds) {
			mean += s.Run(Params{N: 12, Seed: seed + 1, Strategy: sim.Murmuration(sim.Options{}), Extras: churn}).Spare.Own / seeds
		}
		if t.Logf("%s: %.3f of their own users' calls succeed", s.ID, mean); mean < .97 {
			t.Errorf("%s: want .97", s.ID)
		}
	}
}

// siblings is a scenario with three equal endpoints without zones, one of which refuses for 60 s.
func siblings(capacity, stated float64) Scenario {
	return Scenario{
		ID: "siblings", Title: "one of three endpoints refuses for 60 s", Lasts: time.Minute, fault: refuse(time.Minute),
		configure: func(c *sim.Config, _ *Params) {
			s := sim.ServiceConfig{Load: 300, Even: true}
			for range 3 {
				s.Servers = append(s.Servers, sim.ServerConfig{Capacity: capacity, StatedCapacity: stated})
			}
			c.Services = []sim.ServiceConfig{s}
		},
	}
}

// budgeted is the library's client with the budget on which the bounds below depend, so that a new
// default of the retry budget does not change the results.
var budgeted = sim.Murmuration(sim.Options{Rules: budget.Rules{Ratio: .1, MaxRatio: 3, BaseRate: 10}})

// TestSiblingDies checks that the other endpoints of a tier take over the calls of one that is
// down, as far as their capacity allows. The bounds for their load include some retries that the
// budgets still allow.
func TestSiblingDies(t *testing.T) {
	for _, tc := range []struct {
		capacity, told float64
		goodput        float64 // minimum during the fault
		load           float64 // maximum load of the others in 5 s
	}{
		{400, 400, .985, .45}, // capacity for everything
		{400, 0, .985, .45},   // the same, but members do not know the capacity
		{167, 167, .95, 1},    // 0.75 of the capacity is 25 more than each endpoint's own load of 100; the rest is granted retries
	} {
		for _, members := range few(3, 20, 100) {
			t.Run(fmt.Sprintf("%d members, capacity %v, told %v", members, tc.capacity, tc.told), func(t *testing.T) {
				testenv.Sample(t, members == 3)
				t.Parallel()
				s := siblings(tc.capacity, tc.told)
				x := s.Run(Params{N: members, Seed: 1, Strategy: budgeted}).Spare
				t.Logf("%.1f %% of all calls succeed in the fault; the others' load in 5 s is at most %.2f", 100*x.InFault, x.Mean)
				if x.InFault < tc.goodput || x.Mean > tc.load {
					t.Errorf("want %v at least, and a load of %v at most", tc.goodput, tc.load)
				}
			})
		}
	}
}

// TestStandbyTakesOver has all members in one zone, which refuses for a minute. The other zone,
// which was unused before, must soon get all calls, or as many as its capacity allows. That must
// also work if it is down itself at first, although then breakers have to close too.
func TestStandbyTakesOver(t *testing.T) {
	for _, tc := range []struct {
		capacity, told float64
		down           sim.Fate // fate of the standby's requests in the first ten seconds
		goodput        float64  // minimum during the fault
	}{
		{capacity: 600, told: 600, goodput: .95},
		{capacity: 600, goodput: .95},
		{capacity: 150, told: 150, goodput: .30},
		{capacity: 150, goodput: .30},
		{capacity: 600, down: sim.Rejected, goodput: .60},
		{capacity: 600, down: sim.Dropped, goodput: .60},
	} {
		for _, members := range []int{3, 20} {
			t.Run(fmt.Sprintf("%d members, capacity %v, told %v, down %v", members, tc.capacity, tc.told, tc.down), func(t *testing.T) {
				testenv.Sample(t, members == 3)
				t.Parallel()
				s := Scenario{
					ID: "standby", Title: "zone A refuses for 60 s, B is idle", Lasts: time.Minute,
					fault: func(r *run) {
						refuse(time.Minute)(r)
						if b := r.Service(0).Servers[1]; tc.down != sim.Queued {
							b.Fate = always(tc.down)
							r.at(10*time.Second, func() { b.Fate = nil })
						}
					},
					configure: func(c *sim.Config, _ *Params) {
						c.Zones, c.ZoneShares = 2, []float64{1, 0}
						c.Services = []sim.ServiceConfig{{Load: 300, Even: true, ZoneLoads: []float64{300, 0}, Servers: []sim.ServerConfig{
							{Capacity: 400, StatedCapacity: tc.told}, {Zone: 1, Capacity: tc.capacity, StatedCapacity: tc.told},
						}}}
					},
				}
				x := s.Run(Params{N: members, Seed: 1, Strategy: budgeted}).Spare
				t.Logf("%.1f %% of all calls succeed in the fault; the standby's load in 5 s is at most %.2f", 100*x.InFault, x.Mean)
				if x.InFault < tc.goodput {
					t.Errorf("want %v at least", tc.goodput)
				}
			})
		}
	}
}

// TestStandaloneSpillover checks that when their own zone fails, a hundred standalone processes
// spill over without starving the other zone's own callers.
func TestStandaloneSpillover(t *testing.T) {
	t.Parallel()
	scenarios, err := Find("F1r,F9")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range scenarios {
		t.Run(s.ID, func(t *testing.T) {
			testenv.Sample(t, s.ID == "F1r")
			t.Parallel()
			x := s.Run(Params{N: 100, Seed: 1, Strategy: sim.Murmuration(sim.Options{Standalone: true})}).Spare
			t.Logf("in the fault %.3f, of their own users %.3f; load over capacity %.2f in 5 s", x.InFault, x.Own, x.Mean)
			if x.Own < .7 {
				t.Errorf("%.3f of their own users' calls succeed", x.Own)
			}
		})
	}
}
