package sim_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// lastingOverload is a server that loses capacity in two steps, and works on abandoned requests too.
// Each of its callers is too quiet to find a concurrency limit.
type lastingOverload struct {
	seed          uint64
	members       int
	load          float64 // calls per second of all members
	deadline      time.Duration
	first, second float64 // the capacity after each step, as a share of the load
}

func drawLastingOverload(seed uint64) lastingOverload {
	r := rand.New(rand.NewPCG(seed, 99))
	o := lastingOverload{seed: seed, members: 8 + r.IntN(13)}
	o.load = float64(o.members) * (0.7 + 1.2*r.Float64())
	o.deadline = time.Duration([]int{1, 2, 2, 3, 5}[r.IntN(5)]) * time.Second
	o.first = 0.55 + 0.3*r.Float64()
	o.second = o.first * (0.7 + 0.3*r.Float64())
	return o
}

// loss returns the share of the calls that fail during the overload if so many members make them.
func (o lastingOverload) loss(members int) float64 {
	const onset, secondStep, end = 6, 16, 56 // seconds
	work := func(r *rand.Rand) float64 { return 0.5 + r.Float64() }
	w := sim.New(sim.Config{
		Seed: o.seed, Members: members,
		Strategy: sim.Murmuration(sim.Options{Wait: true, Untimed: true, Standalone: members == 1}),
		Services: []sim.ServiceConfig{{
			Load: o.load, CallTimeout: o.deadline, Servers: []sim.ServerConfig{{Capacity: o.load / 0.75, Work: work}},
		}},
	})
	server := w.Service(0).Servers[0]
	w.Run(onset * time.Second)
	server.SetCapacity(w, o.first*o.load)
	w.Run((secondStep - onset) * time.Second)
	server.SetCapacity(w, o.second*o.load)
	w.Run((end-secondStep)*time.Second + o.deadline)
	return 1 - w.Service(0).Count.Goodput(onset, end)
}

// A falling capacity and a slowly draining queue both look like a server that is only slow. Aggregators
// that keep such a finding admit all calls, and lose 17 points more than one process. Without any
// such finding, the delay of the verdicts still costs 7 points.
func TestQuietClusterKeepsThrottlingALastingOverload(t *testing.T) {
	testenv.ThoroughOnly(t)
	const worlds, firstSeed, margin = 32, 1001, 0.13
	var cluster, one float64
	for i := range uint64(worlds) {
		o := drawLastingOverload(firstSeed + i)
		cluster += o.loss(o.members) / worlds
		one += o.loss(1) / worlds
	}
	t.Logf("a cluster loses %.1f %% of the calls, and one process %.1f %%", 100*cluster, 100*one)
	if cluster > one+margin {
		t.Errorf("the cluster loses over %.0f points more", 100*margin)
	}
}
