package sim

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// This file describes attempts and endpoints to package call, as failover/retryloop.go does.

var errFailed = errors.New("sim: the attempt has failed")

// classify returns the Result of a failed attempt. A server's rejection counts as a 503, and a
// failure after the full work as a 500.
func classify(a *Attempt, o Outcome, l *call.Limits) attempts.Result {
	r := attempts.Result{Err: errFailed, Repeat: true, Late: a.state.took >= l.Timeout-l.Timeout/4}
	r.Mark.OutOfTime = a.outOfTime
	switch {
	case o != Failed:
		r.Err, r.Kind, r.TimedOut = context.DeadlineExceeded, attempts.TimedOut, true
	case a.postponed && l.Queue:
		r.Kind = attempts.Dependency
	case a.DownstreamFailed:
		r.Kind, r.Repeat = attempts.Excused, !a.DoNotRetry
	case a.Unreached:
		r.Kind, r.Unreached, r.Mark.Unreached = attempts.Unreachable, true, true
	case !a.processed:
		r.Kind, r.Pause = attempts.Unavailable, a.RetryAfter
	}
	return r
}

func (c *libraryClient) facts(at int) evidence.Facts {
	now, adv := c.now(), c.eps[at].Advice()
	var f evidence.Facts
	c.eps[at].Gather(now, adv, &c.records[at], &f)
	f.Breaker = c.breakers[at].State(now, adv).String()
	return f
}

func (c *libraryClient) condition(at int) call.Condition {
	var is call.Condition
	is.Set(new(c.facts(at)), c.env.Timeout)
	is.Pushback = c.pushback(at)
	return is
}

// look sets the call's View.
func (c *libraryClient) look(a *Attempt) {
	t, v := &a.state, &a.state.view
	*v = call.View{
		Now: c.now(), Left: c.timeLeft(a), ClientDeadline: a.inbound, Random: [2]float64{c.random(), c.random()},
		Endpoints: len(c.eps), AnyHealthy: c.anyHealthy(),
	}
	if v.Left <= 0 {
		v.Ended = context.DeadlineExceeded
	}
	v.DownSince, v.Down = c.shared.Outage()
	switch t.retryAt = -1; {
	case t.proposal.For == balancer.TakeOver:
		v.Next = call.TakeOver
	case t.proposal.Do == balancer.Send:
		v.Next = call.Elsewhere
	case t.proposal.Do == balancer.Retry:
		next := t.course.Next(c.table, c)
		t.retryAt, v.Next, v.Route = next.At, call.Again, c.retryRoute(a, next.At)
		v.Moves, v.Failover = next.Moves, next.Failover
	}
}

// retryRoute describes the endpoint of a retry. If that would reject the retry, the call may get a
// reason to wait.
func (c *libraryClient) retryRoute(a *Attempt, at int) call.Route {
	if at < 0 {
		return call.Route{Mode: inspect.RetryNone}
	}
	t, adv, is := &a.state, c.eps[at].Advice(), c.condition(at)
	to := call.Route{Latency: is.Latency, Pushback: is.Pushback, MissingResponses: is.MissingResponses}
	if !c.options.Unspread {
		to.Failing = adv.FailingMembers
	}
	var off rejection
	switch {
	case is.TimedOutWhileSlow(&t.Last):
		off = byLimiter(true)
	case !adv.AllowsRetries():
		off = byAdvice(adv, true)
	case adv.ReplacesBreaker():
		to.Mode = adv.Mode
		return to
	case c.eps[at].LimiterState(c.now()).Unresponsive:
		off = byLimiter(true)
	case !is.Accepts:
		off = c.byBreaker()
	default:
		return to
	}
	r := off.result()
	if t.Reason == 0 || r.OpenFor > 0 {
		t.Rejected(&t.limits, &r, &is)
	}
	return call.Route{Mode: inspect.RetryNone, Off: r.Err}
}

// pushback returns how much longer the fleet pauses its retries at an endpoint.
func (c *libraryClient) pushback(at int) time.Duration {
	if c.options.Unshared {
		return 0
	}
	return c.eps[at].Advice().Pushback(c.now())
}

func (c *libraryClient) anyHealthy() bool {
	for at := range c.eps {
		if c.table.InUse(at) && c.Clean(at) {
			return true
		}
	}
	return false
}

// timeLeft returns the time until the call's deadline, by the member's clock.
func (c *libraryClient) timeLeft(a *Attempt) time.Duration {
	if a.Until == 0 {
		return call.Forever
	}
	return c.m.local(a.Until) - c.now()
}
