package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/ways"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Chain is what else there is to tell of services that call services. Shares are those of calls that
// succeeded, by when they were due.
type Chain struct {
	Before     float64     `json:"before_goodput"`
	After      float64     `json:"after_goodput"`
	FirstTier  *float64    `json:"first_tier_goodput"` // while the fault lasts, of the calls that the first tier answers by itself; null: there are none
	Attempts   float64     `json:"attempts_last"`      // that reach the last tier while the fault lasts, for each call that needs it
	Restricted []float64   `json:"restricted_s"`       // by tier: how long over a hundredth of the first tries for it were held back
	Open       [][]float64 `json:"series_open"`        // by tier: the share of the first tries for it that may go, mean of those who call it
}

// chain starts the tiers, the last one first, and the callers. Each has as many replicas.
func (e *entrant) chain(ctx context.Context, p *world.Plan, overGRPC bool) error {
	last := world.NewServer(p, 0)
	e.servers = []*world.Server{last}
	env := ways.Env{GRPC: overGRPC, Pods: true}
	for i := range p.Members {
		last.Addr = "" // one more
		if err := last.Listen(overGRPC); err != nil {
			return err
		}
		env.Endpoints = append(env.Endpoints, ways.Endpoint{Name: fmt.Sprint(i), URL: last.URL, Addr: last.Addr})
	}
	e.below = make([][]ways.Client, p.Tiers-1)
	for tier := p.Tiers - 1; tier >= 0; tier-- {
		env.Tier, env.Timeout = fmt.Sprint("tier", tier+1), p.Timeouts[tier]
		var relays []ways.Endpoint
		for i := range p.Members {
			c, err := e.way.New(ctx, env)
			if err != nil {
				return err
			}
			if g, ok := c.(ways.Gossiper); ok && len(env.Seeds) < 3 {
				env.Seeds = append(env.Seeds, g.Addr())
			}
			if tier == 0 {
				e.clients = append(e.clients, c)
				continue
			}
			e.below[tier-1] = append(e.below[tier-1], c)
			r, err := world.NewRelay(overGRPC, e.way.Around, e.way.Options, c.Call)
			if err != nil {
				return err
			}
			e.relays = append(e.relays, r)
			relays = append(relays, ways.Endpoint{Name: fmt.Sprint(i), URL: r.URL, Addr: r.Addr})
		}
		env.Endpoints = relays
	}
	return nil
}

// chained sums up what became of a chain.
func (e *entrant) chained(p *world.Plan, bins int) *Chain {
	all, own := func(*call) bool { return true }, func(c *call) bool { return c.own }
	c := &Chain{
		Before:    ratio(succeeded(e.calls, 0, p.Onset, all)),
		After:     ratio(succeeded(e.calls, p.End(), p.Traffic(), all)),
		FirstTier: share(succeeded(e.calls, p.Onset, p.End(), own)),
	}
	arrived := 0
	for _, t := range e.servers[0].Arrived() {
		arrived += one(t >= p.Onset && t < p.End())
	}
	c.Attempts = ratio(arrived, needed(e.calls, p))
	for _, open := range e.open {
		open = open[:min(len(open), bins)]
		held := 0
		for _, share := range open {
			held += one(share < .99)
		}
		c.Restricted = append(c.Restricted, float64(held)*sampled.Seconds())
		c.Open = append(c.Open, open)
	}
	return c
}

// succeeded counts the calls that are due in a period and fit, and how many of them succeeded.
func succeeded(calls [][]call, from, to time.Duration, fits func(*call) bool) (ok, due int) {
	for _, l := range calls {
		for i := range l {
			if c := &l[i]; c.due >= from && c.due < to && fits(c) {
				due++
				ok += one(c.ok)
			}
		}
	}
	return ok, due
}

// needed is how many calls need the last tier while the fault lasts.
func needed(calls [][]call, p *world.Plan) int {
	_, n := succeeded(calls, p.Onset, p.End(), func(c *call) bool { return !c.own })
	return n
}

// allowed is how many attempts a call one tier alone may send while the fault lasts: the first tries, and what
// the budget of so many members has for retries by default (see docs/retries.md).
func allowed(calls [][]call, p *world.Plan) float64 {
	const earned, paid, stipend, saved = .1, 1.5, 10, 21
	ok, n := succeeded(calls, p.Onset, p.End(), func(c *call) bool { return !c.own })
	return testbed.Round(1 + earned + (paid*float64(ok)+stipend*p.Fault.Seconds()+saved*float64(p.Members))/float64(max(n, 1)))
}

// well is how long after the fault it takes until no five seconds lose over a hundredth of their calls, in
// steps of a quarter second.
func well(calls [][]call, end, traffic time.Duration) *float64 {
	const window, step = 5 * time.Second, 250 * time.Millisecond
	all := func(*call) bool { return true }
	from := traffic - window
	for ; from >= end; from -= step {
		if ok, due := succeeded(calls, from, from+window, all); 100*(due-ok) > due {
			break
		}
	}
	from += step
	if from+window > traffic {
		return nil
	}
	s := max(from-end, 0).Seconds()
	return &s
}

// chainColumns and chainRow are what a report's table has of a chain.
func (r *Report) chainColumns() []string {
	l := []string{"strategy", "succeeded before", "during", "after the fault", "well again after", "attempts a call at the last tier"}
	for tier := range r.Tiers {
		l = append(l, fmt.Sprintf("tier %d restricted", tier+1))
	}
	return append(l, "first tier's own")
}

func (r *Report) chainRow(x *Result) []string {
	l := []string{
		x.Strategy, fmt.Sprintf("%.3f", x.Chain.Before), fmt.Sprintf("%.3f", x.FaultGoodput), fmt.Sprintf("%.3f", x.Chain.After),
		seconds(x.Recovery), fmt.Sprintf("%.2f", x.Chain.Attempts),
	}
	for _, s := range x.Chain.Restricted {
		l = append(l, fmt.Sprintf("%.1f s", s))
	}
	if x.Chain.FirstTier == nil {
		return append(l, "-")
	}
	return append(l, fmt.Sprintf("%.3f", *x.Chain.FirstTier))
}

// chainCell is what a table of several runs has of a chain.
func chainCell(x *Result) string {
	var tiers []string
	for _, s := range x.Chain.Restricted {
		tiers = append(tiers, fmt.Sprintf("%.0f", s))
	}
	return fmt.Sprintf("%.2f, %.2f, %.2f / %s / %.2f / %s",
		x.Chain.Before, x.FaultGoodput, x.Chain.After, recovered(x), x.Chain.Attempts, strings.Join(tiers, ", "))
}

// timeouts are those of the attempts, as the flag has them.
func (r *Report) timeouts() string {
	var l []string
	for _, s := range r.Timeouts {
		l = append(l, fmt.Sprintf("%gs", s))
	}
	return strings.Join(l, ",")
}
