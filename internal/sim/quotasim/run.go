package quotasim

import (
	"cmp"
	"math/rand/v2"
	"time"
)

// Config describes a simulation.
type Config struct {
	Vendor  *Vendor
	Load    string // see Loads
	Members int
	Limiter string // see Limiters
	Cut     int    // so many members are cut off from the others from the second minute on, for a minute
	Seed    uint64
	Lasts   time.Duration // default 8 minutes
}

// Limiters are ways of calling, by name.
var Limiters = map[string]func(*world) limiter{
	"oracle": newOracle,
	"none":   func(*world) limiter { return none{} },
	"rate":   newRate,
	"ours":   newFleet,
}

// Result is what a simulation comes to.
type Result struct {
	Good    float64 // calls that succeeded; of tokens: in units of 2,000
	Refused float64 // share of the calls sent that the vendor refused
	Fair    float64 // Jain's index over the members of what share of their calls succeeded
}

// Run runs a simulation.
func Run(c Config) Result {
	lasts, sc, n := cmp.Or(c.Lasts, 8*time.Minute), c.Vendor, c.Members
	w := &world{sim: &sim{r: rand.New(rand.NewPCG(c.Seed, 1))}, sc: sc, n: n, v: sc.make(), got: make([]float64, n), want: make([]float64, n), cut: c.Cut}
	w.from = max(time.Minute, sc.from)
	w.v.r = rand.New(rand.NewPCG(c.Seed, 2))
	if sc.from > 0 {
		lasts = 3 * sc.from
	}
	w.p = Limiters[c.Limiter](w)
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
		w.calls(i, func() float64 { return rates[i] }, lasts)
	}
	if sc.strange > 0 {
		var next func()
		next = func() { w.v.take(w.now, 1); w.after(secs(w.r.ExpFloat64()/sc.strange), next) }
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

// Possible returns how many calls could succeed: what one who knows all gets, but not what it takes from others on the account.
func Possible(c Config) float64 {
	if c.Vendor.strange > 0 && c.Load == "over" {
		return c.Vendor.allowed * (cmp.Or(c.Lasts, 8*time.Minute) - time.Minute).Seconds()
	}
	c.Limiter = "oracle"
	return Run(c).Good
}
