package scenario

import (
	"fmt"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestMerelySlow raises the latency of all pods from 20 ms to 250 ms, with a timeout of 0.4 s. The
// capacity suffices if no call is retried: with one attempt each, to any of the pods, 0.82 to 0.88
// of the calls succeed.
func TestMerelySlow(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, cancels := range []bool{true, false} {
		for _, members := range []int{4, 12} {
			for _, alone := range []bool{true, false} {
				t.Run(fmt.Sprintf("%d members, alone %v, the server skips abandoned requests %v", members, alone, cancels), func(t *testing.T) {
					testenv.Sample(t, members == 4 && cancels == alone)
					t.Parallel()
					s := Scenario{
						ID: "merely-slow", Title: "all pods are slow, and have enough capacity", Lasts: time.Minute,
						fault: func(r *run) {
							for _, pod := range r.Service(0).Servers {
								slower(12.5)(r, pod)
							}
						},
						configure: func(c *sim.Config, _ *Params) {
							c.Services = []sim.ServiceConfig{{Load: 36, Even: true}}
							for range 3 {
								c.Services[0].Servers = append(c.Services[0].Servers, sim.ServerConfig{Capacity: 200, Workers: 4, Cancels: cancels})
							}
						},
					}
					succeed := 0.
					const seeds = 4
					for seed := range seeds {
						r := s.Run(Params{N: members, Seed: uint64(seed + 1), Timeout: 400 * time.Millisecond, Strategy: sim.Murmuration(sim.Options{Standalone: alone})})
						succeed += r.Spare.InFault / seeds
					}
					t.Logf("%.3f succeed", succeed)
					if succeed < .8 {
						t.Error("want .8 at least")
					}
				})
			}
		}
	}
}
