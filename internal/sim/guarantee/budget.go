package guarantee

import (
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// budgetCheck holds the parameters of the bound that G1 puts on retries.
type budgetCheck struct {
	ratio      float64 // retries for each first attempt
	perSuccess float64 // retries for each success
	baseRate   float64 // retries per second, for all members together
	burst      float64 // tokens that a process may have saved up, plus the one that it may owe
}

// defaultBudget is the bound for members with the library's defaults.
var defaultBudget = budgetCheck{budget.DefaultRatio, budget.SuccessCredit, budget.DefaultBaseRate, budget.CreditBurst + 1}

// NoBaseRate declares that the members' budgets have no base retry rate.
func (c *Checker) NoBaseRate() { c.budget.baseRate = 0 }

// Strict declares that successes earn no retry tokens.
func (c *Checker) Strict() { c.budget.perSuccess, c.budget.burst = 0, budget.MaxClusterBurst+1 }

// Used returns the largest share of the allowed retries that was used at any time.
func (c *Checker) Used() float64 { return c.used }

// checkRetries checks G1 for the whole history whenever a retry is sent. All retries of the cluster
// together must not exceed the sum of:
//
//   - the ratio for each first attempt
//   - the tokens that successes earn
//   - the base rate
//   - the tokens that each process may have saved up or owe
//   - one free retry at another endpoint per process and second
func (c *Checker) checkRetries(w *sim.World, service int) {
	n := &w.Service(service).Count
	sent, ok, since := n.Attempts-n.Retries-n.Diverted, 0, (w.Now() - sim.Start).Seconds()
	for _, calls := range n.OK {
		ok += calls
	}
	bound := c.budget.ratio*float64(sent) + c.budget.perSuccess*float64(ok) + c.budget.baseRate*since + c.budget.burst*float64(w.Processes())
	turned, turns := float64(n.FreeRetries), float64(w.Processes())*(1+since)
	c.check(w, "G1", turned <= turns, "%d retries at other endpoints were free; the limit is %.1f", n.FreeRetries, turns)
	bound += turned
	retries := n.Retries - n.FreeResends // see checkResends
	c.used = max(c.used, float64(retries)/bound)
	c.check(w, "G1", float64(retries) <= bound, "%d retries for %d first attempts and %d successes; the budget is %.1f", retries, sent, ok, bound)
}

// checkBalances checks that each account's balance matches its recorded credits and debits, and is
// within its limits.
func (c *Checker) checkBalances(w *sim.World, m *sim.Member) {
	for i := range w.Services() {
		a := m.Account(i)
		if a == nil {
			continue
		}
		books := a.Totals()
		balance := a.Balance()
		c.check(w, "G1", balance == books.Balance() && balance >= -budget.One && balance.Float() <= c.budget.burst-1,
			"%s: the balance is %.3f, but credits and debits give %.3f: %+v", m.Name, balance.Float(), books.Balance().Float(), books)
	}
}
