package quotasim

import (
	"cmp"
	"math/rand/v2"
	"time"
)

// Config describes a simulation.
type Config struct {
	Provider *Provider
	Load     string // see Loads
	Members  int
	Limiter  string // see Limiters
	Cut      int    // members that are partitioned from the others during the third minute
	Seed     uint64
	Lasts    time.Duration // default 8 minutes
}

// Limiters are the limiters to compare, by name.
var Limiters = map[string]func(*world) limiter{
	"oracle": newOracle,
	"none":   func(*world) limiter { return none{} },
	"rate":   newRate,
	"ours":   newFleet,
}

// Result holds the results of a simulation.
type Result struct {
	Good    float64 // calls that succeeded; for token limits, in units of 2,000 tokens
	Refused float64 // share of the attempts that the provider refused
	Fair    float64 // Jain's fairness index of the members' success rates
}

// Run runs a simulation.
func Run(c Config) Result {
	lasts, sc, n := cmp.Or(c.Lasts, 8*time.Minute), c.Provider, c.Members
	w := &world{scheduler: &scheduler{r: rand.New(rand.NewPCG(c.Seed, 1))}, provider: sc, n: n, server: sc.make(), got: make([]float64, n), want: make([]float64, n), cut: c.Cut}
	w.from = max(time.Minute, sc.from)
	w.server.r = rand.New(rand.NewPCG(c.Seed, 2))
	if sc.from > 0 {
		lasts = 3 * sc.from
	}
	w.limiter = Limiters[c.Limiter](w)
	rates, unit := make([]float64, n), 1.
	if sc.tokens {
		unit = 2000
	}
	Loads[c.Load](w, func(load, skew float64, first int) {
		busy, total := max(n/10, 1), load*sc.allowed/unit
		for i := range rates {
			switch {
			case n == 1:
				rates[i] = total
			case (i-first%n+n)%n < busy:
				rates[i] = total * skew / float64(busy)
			default:
				rates[i] = total * (1 - skew) / float64(n-busy)
			}
		}
	})
	for i := range n {
		w.generateCalls(i, func() float64 { return rates[i] }, lasts)
	}
	if sc.foreignRate > 0 {
		var next func()
		next = func() { w.server.take(w.now, 1); w.after(secs(w.r.ExpFloat64()/sc.foreignRate), next) }
		next()
	}
	w.run(lasts + 30*time.Second)
	sum, squares := 0., 0.
	for i := range n {
		if w.want[i] > 0 {
			x := w.got[i] / w.want[i]
			sum += x
			squares += x * x
		}
	}
	return Result{w.good, w.refused / max(w.sent, 1), sum * sum / (float64(n) * max(squares, 1e-9))}
}

// Possible returns how many calls could succeed at best. That is the oracle's result, without the
// quota that the oracle would take from other users of the account.
func Possible(c Config) float64 {
	if c.Provider.foreignRate > 0 && c.Load == "over" {
		return c.Provider.allowed * (cmp.Or(c.Lasts, 8*time.Minute) - time.Minute).Seconds()
	}
	c.Limiter = "oracle"
	return Run(c).Good
}
