package scenario

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// Steady is a run with a service that is healthy except for a constant share of errors.
type Steady struct {
	N        int // number of members
	Seed     uint64
	Load     float64       // first attempts a second; the capacity is a quarter more, and at least 1000
	Share    float64       // share of the requests that fail
	How      sim.Fate      // how they fail
	Requests int           // approximate number of first attempts
	Progress func(float64) // called now and then with the share that is done; may be nil
}

// SteadyResult has the figures of a Steady run.
type SteadyResult struct {
	Requests    int
	Virtual     time.Duration
	Trips       int     // how often a member's advice began to throttle
	RetryLimits int     // how often a member's advice began to limit retries without throttling
	Restricted  float64 // share of the time in which advice restricted something, averaged over the members
	Goodput     float64
}

// Run runs the simulation.
func (s *Steady) Run() SteadyResult {
	w := sim.New(sim.Config{
		Seed: s.Seed, Members: s.N, Strategy: sim.Murmuration(sim.Options{}),
		Services: []sim.ServiceConfig{{Load: s.Load, Servers: []sim.ServerConfig{{Capacity: max(1.25*s.Load, 1000)}}}},
	})
	rng := w.FaultRand()
	w.Service(0).Servers[0].Fate = func(*sim.Member) sim.Fate {
		if rng.Float64() < s.Share {
			return s.How
		}
		return sim.Queued
	}
	count := &w.Service(0).Count
	restricted, samples := 0, 0
	var look func()
	look = func() {
		restricted += count.RestrictedMembers
		samples += s.N
		w.After(100*time.Millisecond, look)
	}
	w.After(0, look)
	whole := time.Duration(float64(s.Requests) / s.Load * float64(time.Second))
	const parts = 200
	for i := range parts {
		w.Run(whole / parts)
		if s.Progress != nil {
			s.Progress(float64(i+1) / parts)
		}
	}
	r := SteadyResult{
		Requests: count.Firsts, Virtual: whole, Trips: count.Trips, RetryLimits: count.RetryLimits,
		Restricted: float64(restricted) / float64(samples),
	}
	r.Goodput = count.Goodput(0, w.Second()-3)
	return r
}
