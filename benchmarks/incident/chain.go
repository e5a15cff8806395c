package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Chain holds the additional results of a call chain. A goodput is the share of the calls due in a
// period that succeeded.
type Chain struct {
	Before     float64     `json:"before_goodput"`
	After      float64     `json:"after_goodput"`
	FirstTier  *float64    `json:"first_tier_goodput"` // during the fault, of calls that need only the first tier; null if there are none
	Attempts   float64     `json:"attempts_last"`      // attempts at the last tier during the fault, per call that needs it
	Restricted []float64   `json:"restricted_s"`       // by tier: how long more than 1 % of the first attempts to it were shed
	Open       [][]float64 `json:"series_open"`        // by tier: the mean admit ratio of its callers
}

// chain starts the tiers, from the last to the first, and then the callers. Each has p.Members
// replicas.
func (e *trial) chain(ctx context.Context, p *world.Plan, overGRPC bool) error {
	last := world.NewServer(p, 0)
	e.servers = []*world.Server{last}
	e.fleet = new(testbed.Fleet)
	env := strategy.Env{GRPC: overGRPC, Pods: true, Fleet: e.fleet}
	for i := range p.Members {
		last.Addr = "" // Add a listener on a new port.
		if err := last.Listen(overGRPC); err != nil {
			return err
		}
		env.Endpoints = append(env.Endpoints, strategy.Endpoint{Name: fmt.Sprint(i), URL: last.URL, Addr: last.Addr})
	}
	e.downstream = make([][]strategy.Client, p.Tiers-1)
	for tier := p.Tiers - 1; tier >= 0; tier-- {
		env.Tier, env.Timeout = fmt.Sprint("tier", tier+1), p.Timeouts[tier]
		var relays []strategy.Endpoint
		for i := range p.Members {
			c, err := e.strategy.New(ctx, env)
			if err != nil {
				return err
			}
			if tier == 0 {
				e.clients = append(e.clients, c)
				continue
			}
			e.downstream[tier-1] = append(e.downstream[tier-1], c)
			r, err := world.NewRelay(overGRPC, e.strategy.Middleware, e.strategy.Options, c.Call)
			if err != nil {
				return err
			}
			e.relays = append(e.relays, r)
			relays = append(relays, strategy.Endpoint{Name: fmt.Sprint(i), URL: r.URL, Addr: r.Addr})
		}
		env.Endpoints = relays
	}
	return nil
}

// chainResult summarizes the run of a chain.
func (e *trial) chainResult(p *world.Plan, bins int) *Chain {
	all, own := func(*call) bool { return true }, func(c *call) bool { return c.own }
	c := &Chain{
		Before:    testbed.Ratio(succeeded(e.calls, 0, p.Onset, all)),
		After:     testbed.Ratio(succeeded(e.calls, p.End(), p.Traffic(), all)),
		FirstTier: share(succeeded(e.calls, p.Onset, p.End(), own)),
	}
	c.Attempts = testbed.Ratio(testbed.Count(e.servers[0].Arrived(), p.Onset, p.End()), needed(e.calls, p))
	for _, open := range e.open {
		open = open[:min(len(open), bins)]
		held := 0
		for _, share := range open {
			held += one(share < .99)
		}
		c.Restricted = append(c.Restricted, float64(held)*sampleInterval.Seconds())
		c.Open = append(c.Open, open)
	}
	return c
}

// succeeded counts the calls that are due in [from, to) and match fits, and the successes among
// them.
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

// needed returns the number of calls during the fault that need the last tier.
func needed(calls [][]call, p *world.Plan) int {
	_, n := succeeded(calls, p.Onset, p.End(), func(c *call) bool { return !c.own })
	return n
}

// allowed returns the attempts per call that a single tier may send during the fault: the first
// attempt, plus the bound of the default retry budget (see docs/retries.md).
func allowed(calls [][]call, p *world.Plan) float64 {
	const earned, paid, baseRate, saved = .1, 1.5, 10, 21
	ok, n := succeeded(calls, p.Onset, p.End(), func(c *call) bool { return !c.own })
	return testbed.Round(1 + earned + (paid*float64(ok)+baseRate*p.Fault.Seconds()+saved*float64(p.Members))/float64(max(n, 1)))
}

// chainRecovery returns the time after the fault from which no 5 s window loses more than 1 % of
// its calls, in steps of 250 ms. It returns nil if the last window does.
func chainRecovery(calls [][]call, end, traffic time.Duration) *float64 {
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

// chainColumns returns the header of a chain's table, whose rows come from chainRow.
func (r *Report) chainColumns() []string {
	l := []string{"strategy", "succeeded before", "during", "after the fault", "recovery", "attempts per call at the last tier"}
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

// chainCell formats a chain's result for the Markdown table.
func chainCell(x *Result) string {
	var tiers []string
	for _, s := range x.Chain.Restricted {
		tiers = append(tiers, fmt.Sprintf("%.0f", s))
	}
	return fmt.Sprintf("%.2f, %.2f, %.2f / %s / %.2f / %s",
		x.Chain.Before, x.FaultGoodput, x.Chain.After, recovered(x), x.Chain.Attempts, strings.Join(tiers, ", "))
}

// timeouts formats the attempt timeouts like the value of -timeouts.
func (r *Report) timeouts() string {
	var l []string
	for _, s := range r.Timeouts {
		l = append(l, fmt.Sprintf("%gs", s))
	}
	return strings.Join(l, ",")
}
