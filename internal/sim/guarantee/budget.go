package guarantee

import (
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// budget is what the members' retry budgets allow.
type budgetCheck struct {
	ratio   float64 // retries for each first attempt
	pays    float64 // retries for each success
	stipend float64 // retries a second, for all members together
	purse   float64 // retries that a process may have saved up, and the one that it may owe
}

// shipped is the budget of members with the shipped defaults.
var shipped = budgetCheck{budget.DefaultRatio, budget.SuccessPays, budget.DefaultStipend, budget.PaidBurst + 1}

// NoStipend tells the checker that the members mint no stipend.
func (c *Checker) NoStipend() { c.budget.stipend = 0 }

// Strict tells the checker that successes pay for no retries.
func (c *Checker) Strict() { c.budget.pays, c.budget.purse = 0, budget.MostClusterBurst+1 }

// Used returns the largest share of the allowed retries that was used at any time.
func (c *Checker) Used() float64 { return c.used }

// retried checks G1 for the whole history whenever a retry is sent. All retries of the cluster together must not exceed the
// sum of:
//
//   - the ratio for each first attempt
//   - what successes pay for
//   - the stipend
//   - what every process may have saved up and owe
//   - one free retry at another endpoint for each process and second
func (c *Checker) retried(w *sim.World, service int) {
	n := &w.Service(service).Count
	sent, ok, since := n.Attempts-n.Retries-n.Diverted, 0, (w.Now() - sim.Start).Seconds()
	for _, calls := range n.OK {
		ok += calls
	}
	bound := c.budget.ratio*float64(sent) + c.budget.pays*float64(ok) + c.budget.stipend*since + c.budget.purse*float64(w.Processes())
	turned, turns := float64(n.Turned), float64(w.Processes())*(1+since)
	c.check(w, "G1", turned <= turns, "%d retries elsewhere cost nothing; at most %.1f may", n.Turned, turns)
	bound += turned
	c.used = max(c.used, float64(n.Retries)/bound)
	c.check(w, "G1", float64(n.Retries) <= bound, "%d retries for %d first attempts and %d successes; the budget is %.1f", n.Retries, sent, ok, bound)
}

// balanced checks that each account's balance matches its books, and is within its limits.
func (c *Checker) balanced(w *sim.World, m *sim.Member) {
	for i := range w.Services() {
		a := m.Account(i)
		if a == nil {
			continue
		}
		books := a.Books()
		balance := a.Balance()
		c.check(w, "G1", balance == books.Balance() && balance >= -budget.One && balance.Float() <= c.budget.purse-1,
			"%s: the balance is %.3f, and by the books %.3f: %+v", m.Name, balance.Float(), books.Balance().Float(), books)
	}
}
