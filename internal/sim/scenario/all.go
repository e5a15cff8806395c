package scenario

import (
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/sim"
)

const (
	shortQueue      = 100 // requests; a tenth of a second at the default capacity
	largerSideShare = .6  // share of the members on the larger side
)

// All are the scenarios without zones, in the order in which tables show them.
var All = slices.Concat(
	[]Scenario{
		{ID: "S1", Title: "the server stalls for 10 s, its backlog intact", Lasts: 10 * time.Second, fault: stall},
		{ID: "S1s", Title: "the server stalls for 5 s", Lasts: 5 * time.Second, fault: stallFor(5 * time.Second)},
		{ID: "S2", Title: "hard down for 30 s: instant refusals", Lasts: 30 * time.Second, fault: refuse(30 * time.Second)},
		{ID: "S3", Title: "capacity halved for 30 s, deep queue", Lasts: 30 * time.Second, fault: halve},
		{ID: "S3w", Title: "twelve workers slow down for 30 s, to a capacity of half the load", Lasts: 30 * time.Second, configure: server(func(c *sim.ServerConfig) { c.Workers = 12 }), fault: halfOfLoad},
		{ID: "S3q", Title: "a service with ample capacity takes 3 s per request for 20 s", Lasts: 20 * time.Second, configure: server(unqueued), fault: slowResponses},
		{ID: "S3r", Title: "capacity halved for 30 s, short queue that refuses", Lasts: 30 * time.Second, configure: useShortQueue, fault: halve},
		{ID: "S4-30f", Title: "30 % errors for 60 s, fast", Lasts: time.Minute, fault: failRequests(.3, sim.Rejected, time.Minute)},
		{ID: "S4-60f", Title: "60 % errors for 60 s, fast", Lasts: time.Minute, fault: failRequests(.6, sim.Rejected, time.Minute)},
		{ID: "S4-30b", Title: "30 % of requests vanish for 60 s", Lasts: time.Minute, fault: failRequests(.3, sim.Dropped, time.Minute)},
		{ID: "S4-60b", Title: "60 % of requests vanish for 60 s", Lasts: time.Minute, fault: failRequests(.6, sim.Dropped, time.Minute)},
		{ID: "S4-30c", Title: "30 % errors for 60 s that cost as much as successes", Lasts: time.Minute, fault: failRequests(.3, sim.FailsAfterWork, time.Minute)},
		{ID: "S4-60c", Title: "60 % errors for 60 s that cost as much as successes", Lasts: time.Minute, fault: failRequests(.6, sim.FailsAfterWork, time.Minute)},
		{ID: "S5", Title: "flapping, 10 s refusing, 10 s up, for 2 min", Lasts: 2 * time.Minute, fault: flap},
		{ID: "S6", Title: "refuses for 10 s, comes back at 30 % of capacity, full after 60 s, deep queue", Lasts: 70 * time.Second, fault: cold},
		{ID: "S6r", Title: "the same with a short queue that refuses", Lasts: 70 * time.Second, configure: useShortQueue, fault: cold},
		{ID: "S7", Title: "healthy with 5 % errors for 10 min", Lasts: 10 * time.Minute, fault: failRequests(.05, sim.Rejected, 10*time.Minute)},
		{ID: "S8", Title: "the gossip splits 60/40 during S1", Lasts: 10 * time.Second, fault: func(r *run) {
			stall(r)
			sixtyForty(r)
		}},
		{ID: "S9-closed", Title: "S1 while one aggregator lies: refuse all calls", Lasts: 10 * time.Second, begin: lyingAggregator(sim.RefuseAll), fault: stall},
		{ID: "S9-well", Title: "S1 while one aggregator lies: the endpoint is healthy", Lasts: 10 * time.Second, begin: lyingAggregator(sim.ClaimHealthy), fault: stall},
	},
	lyingReporters(),
	[]Scenario{
		{ID: "S10", Title: "one member's own path is broken for 60 s", Lasts: time.Minute, fault: ownPath},
		{ID: "S11", Title: "demand surges to 1.5 x capacity for 60 s", Lasts: time.Minute, fault: surge},
		{ID: "S11r", Title: "the same with a short queue that refuses", Lasts: time.Minute, configure: useShortQueue, fault: surge},
		{ID: "S12", Title: "10 % of the members see 50 % fast failures for 60 s", Lasts: time.Minute, fault: partialFailures},
		{ID: "S13", Title: "very low traffic, 0.1 calls per second and member: hard down for 5 min", Lasts: 5 * time.Minute, configure: lowTraffic, fault: refuse(5 * time.Minute)},
		{ID: "S34", Title: "30 % of requests vanish and capacity is halved, for 30 s", Lasts: 30 * time.Second, fault: func(r *run) {
			failRequests(.3, sim.Dropped, 30*time.Second)(r)
			halve(r)
		}},
		{ID: "S14-1", Title: "one member sends ten times its load for 60 s", Lasts: time.Minute, fault: greedy(1)},
		{ID: "S14-2", Title: "two members send ten times their load for 60 s", Lasts: time.Minute, fault: greedy(2)},
		{ID: "S15", Title: "a cache is lost: 30 % of capacity, more with each request that succeeds", Lasts: 30 * time.Second, fault: flush},
	},
)

func useShortQueue(c *sim.Config, _ *Params) { c.Services[0].Servers[0].Queue = shortQueue }

func lowTraffic(c *sim.Config, p *Params) { c.Services[0].Load = .1 * float64(p.N) }

func stall(r *run) { stallFor(10 * time.Second)(r) }

func stallFor(d time.Duration) func(*run) {
	return func(r *run) {
		r.server().Stall()
		r.down = func(int) bool { return true }
		r.at(d, func() { r.server().Resume(r.World) })
	}
}

func always(f sim.Fate) func(*sim.Member) sim.Fate {
	return func(*sim.Member) sim.Fate { return f }
}

func refuse(d time.Duration) func(*run) {
	return func(r *run) {
		r.down = func(int) bool { return true }
		r.server().Fate = always(sim.Rejected)
		r.at(d, func() { r.server().Fate = nil })
	}
}

func halve(r *run) { halveFor(30 * time.Second)(r) }

func halveFor(d time.Duration) func(*run) {
	return func(r *run) {
		s := r.server()
		s.SetCapacity(r.World, s.Capacity/2)
		r.at(d, func() { s.SetCapacity(r.World, s.Capacity) })
	}
}

// unqueued gives the server so many workers that no request is ever queued. Each request takes 20
// ms.
func unqueued(c *sim.ServerConfig) { c.Workers, c.Capacity = 10_000, 10_000/.02 }

// slowResponses makes the server take 3 s per request, for 20 s.
func slowResponses(r *run) {
	s := r.server()
	r.down = func(int) bool { return true }
	s.SetCapacity(r.World, float64(s.Workers)/3)
	r.at(20*time.Second, func() { s.SetCapacity(r.World, s.Capacity) })
}

// halfOfLoad reduces the server's capacity to half of the load, for 30 s.
func halfOfLoad(r *run) {
	s := r.server()
	s.SetCapacity(r.World, r.Service(0).Load/2)
	r.at(30*time.Second, func() { s.SetCapacity(r.World, s.Capacity) })
}

func failRequests(share float64, how sim.Fate, d time.Duration) func(*run) {
	return func(r *run) {
		rng := r.FaultRand()
		r.server().Fate = func(*sim.Member) sim.Fate {
			if rng.Float64() < share {
				return how
			}
			return sim.Queued
		}
		r.at(d, func() { r.server().Fate = nil })
	}
}

func flap(r *run) {
	r.down = func(s int) bool { return s/10%2 == 0 }
	for t := time.Duration(0); t < 2*time.Minute; t += 20 * time.Second {
		r.at(t, func() { r.server().Fate = always(sim.Rejected) })
		r.at(t+10*time.Second, func() { r.server().Fate = nil })
	}
}

func cold(r *run) {
	s := r.server()
	r.down = func(second int) bool { return second < 10 }
	s.Fate = always(sim.Rejected)
	const step = 250 * time.Millisecond
	for t := time.Duration(0); t <= time.Minute; t += step {
		r.at(10*time.Second+t, func() {
			s.Fate = nil
			s.SetCapacity(r.World, s.Capacity*(.3+.7*t.Minutes()))
		})
	}
}

func sixtyForty(r *run) {
	n := float64(r.params.N)
	r.Split(func(m *sim.Member) bool { return float64(m.Index) >= largerSideShare*n }, false)
	r.at(40*time.Second, r.Heal)
}

func lyingAggregator(lie func(*wire.VerdictRow)) func(*run) {
	return func(r *run) { r.Aggregators(0)[0].LieInVerdicts(lie) }
}

func lyingReporters() (l []Scenario) {
	for _, lie := range sim.Lies() {
		id := strings.ReplaceAll(lie.Name, " ", "-")
		l = append(l, Scenario{
			ID: "S9r-" + id, Title: "S1 while one member lies: " + lie.Name, Lasts: 10 * time.Second,
			fault: stall,
			begin: func(r *run) { r.Members()[0].LieInReports(lie.Report) },
		}, Scenario{
			ID: "S9rc-" + id, Title: "S1 while a tenth of the members lie: " + lie.Name, Lasts: 10 * time.Second,
			fault: stall,
			begin: func(r *run) {
				for _, m := range r.Members()[:(r.params.N+9)/10] {
					m.LieInReports(lie.Report)
				}
			},
		})
	}
	return l
}

func ownPath(r *run) {
	mine := r.Members()[0]
	r.server().Fate = func(m *sim.Member) sim.Fate {
		if m == mine {
			return sim.Dropped
		}
		return sim.Queued
	}
	r.at(time.Minute, func() { r.server().Fate = nil })
}

func surge(r *run) {
	load := r.Service(0).Load
	r.SetLoad(0, 1.5*r.params.Capacity)
	r.at(time.Minute, func() { r.SetLoad(0, load) })
}

func greedy(members int) func(*run) {
	return func(r *run) {
		usual := r.Service(0).Load / float64(r.params.N)
		for _, m := range r.Members()[:min(members, r.params.N)] {
			r.Flood(0, m, 9*usual, time.Minute)
		}
	}
}

// flush empties the server's cache. It is full again after as many successful requests as the
// server handles in 20 s at full capacity.
func flush(r *run) {
	s := r.server()
	before := s.Succeeded
	var fill func()
	fill = func() {
		full := min(float64(s.Succeeded-before)/(20*s.Capacity), 1)
		s.SetCapacity(r.World, s.Capacity*(.3+.7*full))
		if full < 1 {
			r.at(100*time.Millisecond, fill)
		}
	}
	fill()
}

func partialFailures(r *run) {
	rng := r.FaultRand()
	n := max(r.params.N/10, 1)
	r.server().Fate = func(m *sim.Member) sim.Fate {
		if m.Index < n && rng.Float64() < .5 {
			return sim.Rejected
		}
		return sim.Queued
	}
	r.at(time.Minute, func() { r.server().Fate = nil })
}
