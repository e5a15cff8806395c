package upstream

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// probeTick is the period to which model.Outage.ProbeChance refers.
const probeTick = 250 * time.Millisecond

// resentDemandDivisor scales down the probe demand of a call that has been sent before. The fleet
// then probes mostly with first attempts, and with retries only if it has nothing else.
const resentDemandDivisor = 8

// Admission is what the shared circuit breaker does with an attempt.
type Admission uint8

// The admissions.
const (
	Unaffected Admission = iota // the other rules decide
	AsProbe                     // the attempt is one of the fleet's probes
	Rejected
)

// probeGate enforces this member's share of the fleet's probes. It accumulates the probe chance over
// the time in which the member wants to send, and admits a probe when the sum reaches 1. That spaces
// probes more evenly than independent draws would, and does not depend on how often calls ask.
type probeGate struct {
	working atomic.Bool   // this member's last attempt during the outage has succeeded
	follows atomic.Bool   // that attempt has timed out, or the gate has applied to a call since
	renews  atomic.Bool   // the last attempt came from a transport that replaces stale connections itself
	demand  atomic.Uint64 // nanoseconds in which the member has wanted to send

	mu     sync.Mutex
	credit float64
	asked  time.Duration // when a call last asked; 0 if none has in this outage
}

// Gate applies the shared circuit breaker to an attempt. It uses only the fields Retry, Diverted,
// Queued, Resent, Renews and Spread of the Request.
func (e *Endpoint) Gate(now time.Duration, a *model.Advice, as Request) Admission {
	if e == nil || a.Outage.State == model.NoOutage {
		return Unaffected
	}
	o, g := a.Outage, &e.tally().gate
	g.renews.Store(as.Renews)
	switch {
	case g.working.Load(), o.State == model.Recovering && !as.Queued, o.Down() && !e.InOutage(now, a):
		return Unaffected
	case as.Retry || as.Diverted:
		return Rejected
	case g.admits(now, o, as.Resent, e.tally().draw(as.Spread)):
		return AsProbe
	}
	return Rejected
}

// InOutage reports whether the shared circuit breaker is open for this member. It is not if the member's
// own attempts contradict the others: its last one has succeeded, or it has been making many calls
// and has not yet seen an attempt time out or become overdue.
func (e *Endpoint) InOutage(now time.Duration, a *model.Advice) bool {
	if e == nil || !a.Outage.Down() || e.tally().gate.working.Load() {
		return false
	}
	if a.Outage.State == model.Failing || !a.Advisory {
		return true
	}
	// A pool that the library does not manage may be full of connections to a server that has gone. Each
	// request uses up one of them, which would take minutes at the pace of the fleet's probes.
	w := e.limiter.State(now)
	return (w.Unresponsive || e.tally().gate.follows.Load()) && (!w.ToleratesMisses || e.tally().gate.renews.Load())
}

func (g *probeGate) admits(now time.Duration, o model.Outage, resent bool, random uint32) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	wanted := min(max(now-g.asked, 0), probeTick)
	if g.asked == 0 { // the random start keeps the members out of step
		g.credit, wanted = float64(random)/(1<<32), probeTick
	}
	if o.Down() { // a later burst of calls must not exempt the member; see InOutage
		g.follows.Store(true)
	}
	if g.asked = now; resent && o.Down() {
		wanted /= resentDemandDivisor
	}
	g.demand.Add(uint64(wanted))
	if g.credit += o.ProbeChance.Float() * wanted.Seconds() / probeTick.Seconds(); g.credit < 1 {
		return false
	}
	g.credit--
	return true
}

// probeDemand returns model.Totals.ProbeDemand.
func (g *probeGate) probeDemand() uint64 {
	return g.demand.Load() / uint64(probeTick/model.ProbeDemandUnit)
}

// reset prepares the gate for a new outage.
func (g *probeGate) reset() {
	g.working.Store(false)
	g.follows.Store(false)
	g.mu.Lock()
	defer g.mu.Unlock()
	g.asked = 0
}

// Outage reports whether the shared circuit breakers of all endpoints are open, and since when.
func (s *Service) Outage() (since time.Duration, down bool) {
	for i, e := range s.Endpoints() {
		a := e.advice.Load()
		if !a.Outage.Down() {
			return 0, false
		}
		if down = true; a.Onset != nil && (i == 0 || a.Onset.At > since) {
			since = a.Onset.At
		}
	}
	return since, down
}
