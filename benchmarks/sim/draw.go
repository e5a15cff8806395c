package main

import (
	"math"
	"math/rand/v2"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim/scenario"
)

// The scenarios and server models that draw chooses from. It omits dishonest members, unusually
// heavy senders and gossip faults, which do not apply to the peers.
const (
	drawnScenarios = "S1,S1s,S2,S3,S3w,S3q,S3r,S4,S5,S6,S6r,S7,S10,S11,S11r,S12,S15,S34"
	drawnServers   = "none,exponential,bimodal,pauses,pauses-3-8,pauses-5-5,spells,slower,floor,drops,cancels,tiny-queue,dear-refusals,connections"
)

// draw returns n random failure cases, each with its own seed. The same seed gives the same cases,
// and a larger n only appends to them.
func draw(n int, seed uint64) (cells []job) {
	r := rand.New(rand.NewPCG(seed, 1))
	scenarios, err := scenario.Find(drawnScenarios)
	if err != nil {
		panic(err) // The names are constants.
	}
	servers := strings.Split(drawnServers, ",")
	for range n {
		c := job{scenario: scenarios[r.IntN(len(scenarios))], params: scenario.Params{
			N:        3 + r.IntN(38),
			Capacity: math.Round(between(r, 30, 1000)),
			Timeout:  time.Duration(between(r, 3, 30)) * 100 * time.Millisecond,
			Rho:      math.Round(100*between(r, .4, .95)) / 100,
			Seed:     1 + r.Uint64N(1e6),
		}}
		if server := servers[r.IntN(len(servers))]; server != "none" {
			if c.params.Extras, err = scenario.FindExtras(server); err != nil {
				panic(err)
			}
		}
		cells = append(cells, c)
	}
	return cells
}

// between draws from a log-uniform distribution.
func between(r *rand.Rand, least, most float64) float64 {
	return least * math.Pow(most/least, r.Float64())
}
