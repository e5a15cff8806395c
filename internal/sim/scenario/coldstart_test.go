package scenario

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestFaultFromTheStart begins with the fault, as if all clients had been restarted during an
// incident. No member has seen the endpoint healthy, so the aggregators must learn its baseline
// latency while it is throttled.
func TestFaultFromTheStart(t *testing.T) {
	testenv.ThoroughOnly(t)
	patient := func(c *sim.Config, _ *Params) { // latency is 160 to 640 ms, and the server is never busy
		c.Services[0].Load = 30
		c.Services[0].Servers[0] = sim.ServerConfig{Capacity: 1000, Workers: 400, Work: func(r *rand.Rand) float64 { return .4 + 1.2*r.Float64() }}
	}
	uneven := func(c *sim.Config, _ *Params) { // latency is exponential with a mean of 200 ms
		c.Services[0].Load = 30
		c.Services[0].Servers[0] = sim.ServerConfig{Capacity: 2000, Workers: 400, Work: sim.Exponential}
	}
	hangs := func(r *run) {
		r.server().Stall()
		r.at(4*time.Second, func() { r.server().Resume(r.World) })
	}
	for _, tc := range []struct {
		name      string
		begin     func(*run)
		configure func(*sim.Config, *Params)
		goodput   float64 // minimum from the 30th second on
	}{
		{"hangs for 4 s, then responds in its usual 400 ms", hangs, patient, .97},
		{"hangs for 4 s, then responds unevenly", hangs, uneven, .9},
		{"hangs for 4 s", hangs, nil, .97},
		{"30 % never get a response", failRequests(.3, sim.Dropped, time.Hour), patient, .6},
		{"30 % never get a response, quick", failRequests(.3, sim.Dropped, time.Hour), nil, .65},
		{"150 % load", nil, func(c *sim.Config, _ *Params) { c.Services[0].Load = 1500 }, .6},
		{"150 % load, slow", nil, func(c *sim.Config, p *Params) {
			patient(c, p)
			c.Services[0].Load = 1500
		}, .28}, // not good, but no worse than if the endpoint had been healthy before
	} {
		t.Run(tc.name, func(t *testing.T) {
			testenv.Sample(t, !strings.HasPrefix(tc.name, "150 % load"))
			t.Parallel()
			for _, n := range few(6, 60) {
				s := Scenario{ID: "start", Title: tc.name, Lasts: 30 * time.Second, begin: tc.begin, configure: tc.configure}
				seeds := 1
				if tc.configure != nil && tc.begin != nil { // there are few calls, so chance decides
					seeds = len(few(1, 2, 3, 4, 5, 6))
				}
				worst := 1.
				for seed := range seeds {
					worst = min(worst, s.Run(Params{N: n, Seed: uint64(seed + 1), Strategy: sim.Murmuration(sim.Options{})}).Goodput)
				}
				t.Logf("%d members: %.3f succeed in the worst of %d runs", n, worst, seeds)
				if worst < tc.goodput {
					t.Errorf("want %v at least", tc.goodput)
				}
			}
		})
	}
}
