package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
	"github.com/murmuration-go/murmuration/internal/upstream/routing"
)

// target implements routing.Endpoint for one endpoint of a libraryClient. Simulated servers have no health
// checks and no final errors.
type target struct {
	c       *libraryClient
	at      int
	history routing.History
}

func (t *target) History() *routing.History           { return &t.history }
func (t *target) Assess(time.Duration) evidence.State { return evidence.Assess(new(t.c.facts(t.at))) }
func (t *target) Advice() *model.Advice               { return t.c.eps[t.at].Advice() }
func (t *target) LimiterState() limiter.State         { return t.c.eps[t.at].LimiterState(t.c.now()) }
func (t *target) HasSpareCapacity() bool              { return t.c.AcceptsSpillover(t.at) }
func (t *target) AwaitingResponse() int               { return t.c.inFlight[t.at].AwaitingResponse() }
func (t *target) CheckFails() bool                    { return false }

// checkRouting decides whether an attempt skips the endpoint at.
func (c *libraryClient) checkRouting(a *Attempt, at int) routing.Decision {
	now, record := c.now(), &c.records[at]
	if record.MayBeOverdue() {
		record.CheckOverdue(now)
	}
	mayBeFailing := record.Troubled() || c.eps[at].Advice().Outage.Down()
	if len(c.eps) == 1 || !mayBeFailing {
		return routing.Decision{}
	}
	call := routing.Call{Timeout: c.env.Timeout, Left: c.timeLeft(a), Exempt: c.options.Breaker.OpenTimeout != 0}
	call.EjectionProbe = a.state.proposal.For == balancer.EjectionProbe
	return c.routing.Route(c.routing.Endpoints[at], &call, now, c.random)
}
