package sim_test

import (
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// TestUnlisted checks that a member sends nothing to an endpoint while its discovery does not
// list it.
func TestUnlisted(t *testing.T) {
	t.Parallel()
	for _, strategy := range []sim.Strategy{sim.Murmuration(sim.Options{}), sim.Murmuration(sim.Options{Standalone: true}), sim.NoRetries()} {
		w := sim.New(sim.Config{Members: 2, Strategy: strategy, Services: []sim.ServiceConfig{{Load: 100, Servers: make([]sim.ServerConfig, 2)}}})
		a, b := w.Service(0).Servers[0], w.Service(0).Servers[1]
		w.Run(10 * time.Second)
		w.List(w.Members()[0], 0, 0, false)
		w.Run(10 * time.Second)
		if half := b.Arrived(10, 20); b.Arrived(0, 10) > 0 || half < 350 || half > 650 {
			t.Errorf("%s: %d go elsewhere, want half of 1000", strategy.Name, half)
		}
		w.List(w.Members()[1], 0, 0, false)
		w.Run(10 * time.Second)
		w.List(w.Members()[0], 0, 0, true)
		w.List(w.Members()[1], 0, 0, true)
		w.Run(10 * time.Second)
		if a.Arrived(21, 30) > 0 || b.Arrived(31, 40) > 0 || w.Service(0).Count.Goodput(0, 38) < 1 {
			t.Errorf("%s: %d go to an unlisted endpoint, and %d elsewhere after that", strategy.Name, a.Arrived(21, 30), b.Arrived(31, 40))
		}
	}
}
