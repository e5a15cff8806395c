package world

import (
	"math"
	"math/bits"
	"math/rand/v2"
	"time"
)

// Plan is one run of a scenario: sizes, times and traffic, the same for all
// strategies.
type Plan struct {
	Scenario
	Members  int
	Capacity float64       // requests per second, of all servers together
	Load     float64       // first attempts, as a share of the capacity; ignored with zones and pods
	Onset    time.Duration // duration of the healthy period before the fault
	Seed     uint64
}

// The capacities and demands of zones A and B, as fractions of the total capacity.
var zoneCapacity, zoneDemand = [2]float64{.6, .4}, [2]float64{.48, .2}

// podLoad is the demand of the scenarios with pods, as a share of the capacity.
const podLoad = .6

// Servers returns the number of servers: one per zone, or the number of pods.
func (p *Plan) Servers() int {
	if p.Zoned {
		return 2
	}
	return max(p.Pods, 1)
}

// CapacityOf returns the capacity of a healthy server, in requests per second.
func (p *Plan) CapacityOf(server int) float64 {
	if p.Spare && server == 1 {
		return p.Capacity
	}
	if p.Zoned {
		return p.Capacity * zoneCapacity[server]
	}
	return p.Capacity / float64(p.Servers())
}

// CapacityAt returns the capacity of a server t after the start of the run.
func (p *Plan) CapacityAt(server int, t time.Duration) float64 {
	s := p.At(server, t-p.Onset)
	if s.Down() {
		return 0
	}
	return p.CapacityOf(server) * s.Share
}

// ZoneOf returns the zone of a member. Members are divided among the zones in proportion to demand.
func (p *Plan) ZoneOf(member int) int {
	if !p.Zoned {
		return 0
	}
	if member < p.inA() {
		return 0
	}
	return 1
}

func (p *Plan) inA() int {
	share := zoneDemand[0] / (zoneDemand[0] + zoneDemand[1])
	return min(max(int(math.Round(share*float64(p.Members))), 1), p.Members-1)
}

// End returns when the fault ends.
func (p *Plan) End() time.Duration { return p.Onset + p.Fault }

// Traffic returns when the last calls are made.
func (p *Plan) Traffic() time.Duration { return p.End() + p.After }

// Demand returns the calls per second that a member's users make at t.
func (p *Plan) Demand(member int, t time.Duration) float64 {
	if p.Zoned {
		n := [2]int{p.inA(), p.Members - p.inA()}
		zone := p.ZoneOf(member)
		return p.Capacity * zoneDemand[zone] / float64(n[zone])
	}
	load := p.Load
	if p.Pods > 0 {
		load = podLoad
	}
	if p.Surge > 0 && t >= p.Onset && t < p.End() {
		load = p.Surge
	}
	if waited := t - p.End(); waited >= 0 && waited < p.Backlog {
		load *= 2 - float64(waited)/float64(p.Backlog)
	}
	return p.Capacity * load / float64(p.Members)
}

// ReloadAfter is how long a user waits before repeating a failed call.
const ReloadAfter = 2 * time.Second

// Reloads returns how often a member's n-th call is repeated while it fails: never for every second
// call, once for every fourth, and so on. Half of the failed calls therefore return each time.
func (p *Plan) Reloads(n int) int {
	if !p.Reload {
		return 0
	}
	return bits.TrailingZeros(uint(n + 1))
}

// Arrivals draws the times of one member's calls, as a Poisson process. It uses thinning to follow
// a varying demand.
func (p *Plan) Arrivals(member int) []time.Duration {
	rng := rand.New(rand.NewPCG(p.Seed, uint64(member)))
	most := max(p.Demand(member, 0), p.Demand(member, p.Onset), p.Demand(member, p.End()))
	var due []time.Duration
	for t := 0.0; ; {
		t += rng.ExpFloat64() / most
		d := time.Duration(t * float64(time.Second))
		if d >= p.Traffic() {
			return due
		}
		if rng.Float64()*most < p.Demand(member, d) {
			due = append(due, d)
		}
	}
}
