package sim_test

import (
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// TestResubmit checks that a failed call is made again, as a new first attempt, until it succeeds,
// and that it is counted in the second in which it was made for the first time.
func TestResubmit(t *testing.T) {
	t.Parallel()
	var at []time.Duration
	services := quiet(sim.ServerConfig{})
	services[0].Resubmit, services[0].ResubmitAfter = 1, 2*time.Second
	w := sim.New(sim.Config{Members: 1, RTT: rtt, Services: services, Strategy: retrying(1, func(o outcome) {
		at = append(at, (o.at - o.took).Round(time.Second))
	})})
	w.Service(0).Servers[0].Fate = func(*sim.Member) sim.Fate { return sim.Rejected }
	w.After(5*time.Second, func() { w.Service(0).Servers[0].Fate = nil })
	w.Begin(0, w.Members()[0])
	w.Run(time.Minute)
	const s = time.Second
	if want := []time.Duration{0, 0, 2 * s, 2 * s, 4 * s, 4 * s, 6 * s}; !slices.Equal(at, want) || w.Service(0).Count.Firsts != 4 || w.Service(0).Count.Goodput(0, 1) != 1 {
		t.Errorf("attempts at %v, of %d first attempts, and %v succeed; want %v, of 4, and 1", at, w.Service(0).Count.Firsts, w.Service(0).Count.Goodput(0, 1), want)
	}
}
