package scenario

import (
	"bytes"
	"encoding/json"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	shortStall = Scenario{ID: "short", Title: "the server stalls for 6 s", Lasts: 6 * time.Second, fault: func(r *run) {
		r.server().Stall()
		r.at(6*time.Second, func() { r.server().Resume(r.World) })
	}}
	longStall = Scenario{ID: "stall", Title: "the server stalls for 10 s", Lasts: 10 * time.Second, fault: stall}
	half      = Scenario{ID: "half", Title: "capacity halved for 30 s", Lasts: 30 * time.Second, fault: halve}
	rush      = Scenario{ID: "surge", Title: "demand surges for 60 s", Lasts: time.Minute, fault: surge}
)

// incidents are scenarios with bounds for the results of 100 members, with any seed. The bounds
// have some tolerance for chance; the log has the exact figures.
var incidents = []struct {
	name     string
	members  int
	capacity float64
	scenario Scenario
	goodput  float64 // minimum, from the onset of the fault to 60 s after its end
	recovery float64 // maximum, in seconds
	peak     float64 // maximum of the load divided by the capacity, after the trip; 0 is not checked
}{
	{"stall, 12 members", 12, 1000, longStall, .72, 13, 1},
	{"stall, 100 members", 100, 1000, longStall, .72, 13, 1},
	{"short stall at a low rate", 12, 100, shortStall, .75, 13, 1.2},
	{"half capacity, 12 members", 12, 1000, half, .76, 9, 0},
	{"half capacity, 100 members", 100, 1000, half, .76, 9, 0},
	{"surge, 12 members", 12, 1000, rush, .68, 7, 0},
	{"surge, 100 members", 100, 1000, rush, .68, 7, 0},
}

// retryWatch counts the retries that members send while the cluster's advice throttles them.
// Members that rely on their own concurrency limits may retry within those.
type retryWatch struct{ throttledRetries int }

func (l *retryWatch) Sent(_ *sim.World, m *sim.Member, service int, a *sim.Attempt) {
	if adv := m.Advice(service, a.Endpoint); a.N > 1 && adv.AdmitRatio < model.AdmitAll && adv.ReplacesBreaker() {
		l.throttledRetries++
	}
}

func (*retryWatch) After(*sim.World)                                        {}
func (*retryWatch) Delivered(*sim.World, *sim.Member, []byte)               {}
func (*retryWatch) Published(*sim.World, *sim.Member, int, int, sim.Advice) {}
func (*retryWatch) Decided(*sim.World, *sim.Member, *sim.Decision)          {}
func (*retryWatch) Ticked(*sim.World, *sim.Member)                          {}
func (*retryWatch) MembersChanged(*sim.World, *sim.Member)                  {}

func TestIncidents(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, c := range incidents {
		t.Run(c.name, func(t *testing.T) {
			if brief() && c.members > 12 {
				t.Skip("takes seconds")
			}
			t.Parallel()
			seeds := uint64(3)
			if brief() {
				seeds = 1
			}
			for seed := range seeds {
				l := &retryWatch{}
				r := c.scenario.Run(Params{N: c.members, Capacity: c.capacity, Seed: seed, Strategy: sim.Murmuration(sim.Options{}), Watch: l})
				if r.Before > 0 {
					t.Errorf("seed %d: throttled while healthy", seed)
				}
				t.Logf("seed %d: goodput %.3f, recovered in %s, peak %.2f, amplification %.2f", seed, r.Goodput, seconds(r.Recovery), r.Peak, r.Amplification)
				if r.Goodput < c.goodput || r.Recovery == nil || *r.Recovery > c.recovery || r.Amplification > 1.05 || l.throttledRetries > 0 || c.peak > 0 && r.Peak > c.peak {
					t.Errorf("seed %d: out of bounds (%d retries while throttled)", seed, l.throttledRetries)
				}
			}
		})
	}
}

// TestIncidentsAreReproducible checks that the same seed gives the same result and the same trace,
// also with extra faults, and that another seed gives another trace.
func TestIncidentsAreReproducible(t *testing.T) {
	t.Parallel()
	history := func(seed uint64) string {
		var b bytes.Buffer
		r := longStall.Run(Params{N: 12, Seed: seed, Capacity: 500, Strategy: sim.Murmuration(sim.Options{}), Extras: Extras[:10], Trace: &b})
		if err := json.NewEncoder(&b).Encode(r); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	a := history(7)
	if a != history(7) {
		t.Error("two runs of one seed differ")
	}
	if a == history(8) {
		t.Error("two seeds have the same history")
	}
}
