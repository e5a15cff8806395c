package failover

import (
	"context"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/upstream/routing"
)

// This file asks package routing whether a transport cancels a request that is stuck at its endpoint. It
// first makes sure that the call would get another attempt.

// stuckChecks is about how often a request is checked in the second half of its time. One check would not
// do: the evidence comes late in a process with few calls, and the requests of a burst move in turn.
const stuckChecks = 32

// stuckRule implements access.StuckRule for the first attempt of a call.
type stuckRule struct {
	at         *target
	terms      *attempts.Terms
	began, end time.Duration // of the time that the request has
}

// newStuckRule returns the rule for a request with the context ctx, or nil if it is never cancelled.
func newStuckRule(ctx context.Context, g *Group, endpoint string) *stuckRule {
	terms := attempts.Of(ctx)
	deadline, limited := terms.Deadline(ctx)
	if !limited || !g.current().movesStuckRequests(terms) {
		return nil
	}
	t := g.table.Load().find(endpoint)
	if t == nil || t.Shared.WatchOnly() {
		return nil
	}
	now := clock.Now()
	return &stuckRule{at: t, terms: terms, began: now, end: now + min(time.Until(deadline), call.Forever/2)}
}

// movesStuckRequests reports whether the settings allow that for an attempt with the given terms.
func (c *Config) movesStuckRequests(terms *attempts.Terms) bool {
	policy := &c.Retry
	if timeout, _ := terms.EnclosingAttempt(); timeout > 0 || terms.AttemptTimeout(policy.AttemptTimeout) > 0 {
		return false // The timeout ends the attempt.
	}
	if terms.LongPoll || terms.Stopwatch != nil {
		return false // Its age says nothing about the endpoint.
	}
	if terms.Unhedged {
		return false // The first server may still run the request.
	}
	if terms.Pin != nil || terms.Hint != nil {
		return false // The call may be unable to use the other endpoints.
	}
	if c.singleAttempt(terms) || policy.Retryable != nil || c.hasQuotas() {
		return false // The next attempt may be refused.
	}
	return c.leavesOverdueEndpoints() && !c.hedges()
}

func (r *stuckRule) NextCheck() (time.Duration, bool) {
	now, half := clock.Now(), (r.end-r.began)/2
	if delay := r.began + half - now; delay > 0 {
		return delay, true
	}
	interval := max(half/stuckChecks, time.Millisecond)
	delay := time.Duration((0.5 + random.Float64()) * float64(interval))
	return delay, now+delay < r.end
}

func (r *stuckRule) BeginMove() bool {
	g, now := r.at.group, clock.Now()
	if g.closed.Load() || r.terms.HasEnded() {
		return false
	}
	if q := g.queue.Load(); q != nil && q.Busy() {
		return false // Waiting calls would get the free slots first.
	}
	table := g.table.Load()
	at := slices.IndexFunc(table.targets, func(t *target) bool { return t.endpointStats == r.at.endpointStats })
	if at < 0 {
		return false // The call's next attempt would choose among endpoints that the group no longer has.
	}
	r.at.Evidence.CheckOverdue(now)
	if !r.at.mayBeFailing() || r.at.forcedClosed() {
		return false
	}
	stuck := routing.Stuck{Began: r.began, Left: r.end - now}
	course := balancer.From(balancer.Step{At: at})
	failure := balancer.Failure{MayResend: true, NeedsToken: g.current().calls.Budget.Hard()}
	step := course.Failed(&table.Table, table, failure)
	if step.Do != balancer.Send {
		step.At = course.Next(&table.Table, table).At
		delay, ok := r.retryDelay(table.retryRoute(step.At), now)
		if !ok {
			return false
		}
		stuck.Retry = true
		stuck.Left -= delay
	}
	if table.targets[step.At].nearCapacity() {
		return false
	}
	if !table.routing.BeginMove(table.targets[at], stuck, now) {
		return false
	}
	// The budget counts this question as a timeout, so it comes last and is asked only once.
	if stuck.Retry && g.current().calls.Budget.SuppressesTimeouts(now, false) {
		r.EndMove()
		r.end = now
		return false
	}
	return true
}

// nearCapacity reports whether a new call could take the last of the endpoint's Capacity. An endpoint that
// is too small has a single token to spare now and then.
func (t *target) nearCapacity() bool {
	if t.spillover == nil {
		return false
	}
	return t.checkSpillover() != nil || t.spillover.bucket.TokensAt(time.Now()) < 2
}

// retryDelay returns the longest delay that the settings or a server ask for before a retry on the given
// route. It returns false unless that retry would be paid for.
func (r *stuckRule) retryDelay(to call.Route, now time.Duration) (time.Duration, bool) {
	config := &r.at.group.current().calls
	budget := config.Budget
	if to.Mode != inspect.RetryAll || r.terms.InRetry() {
		return 0, false // Such retries are rationed.
	}
	if budget.Tokens(now) < 1 || budget.PerSecond() > 0 {
		return 0, false
	}
	var limits call.Limits
	limits.Resolve(&config.Settings, r.terms, budget.Core())
	return max(limits.Backoff.Base, limits.Backoff.Min, to.Latency, to.Pushback), true
}

func (r *stuckRule) EndMove() { r.at.history.EndMove() }
