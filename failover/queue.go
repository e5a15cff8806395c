package failover

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
	"github.com/murmuration-go/murmuration/retry"
)

// This file takes a call into the group's wait queue and out of it. Package waitqueue decides when
// the call is released.

var errQueueFull = errors.New("failover: the wait queue is full (see Config.Queue.MaxCalls)")

// waiter is the state of a call that has had a reason to wait.
type waiter struct {
	waitqueue.Call
	waitqueue.Diagnosis // of its last attempt that was sent

	reason  waitqueue.Reason // to wait after the latest failure or rejection; 0 if there is none
	at      *target          // where that happened
	awaited bool             // Config.Await applies to it
	late    bool             // responses are late or missing; see waitqueue.Request
	gated   bool             // the shared circuit breaker has rejected it
	untimed time.Duration    // see target.untimedWait

	since    time.Duration  // when the call first waited; 0 if it has not
	total    waitqueue.Wait // all its waits, with the reason for the last one
	backoffs int            // failures that lengthen its backoff as a probe
	excused  int            // attempts that reached a server during an outage, and so say nothing about the request

	outcome  waitqueue.Outcome // of the last request to wait
	held     error             // what it ends with if it was held back before its first attempt and is never released
	swap     bool              // it gives its turn to a waiting call; see waitqueue.Request
	released bool              // the queue has released it, and it has not been sent since
	stop     error             // why the wait has ended, if its reason does not say so

	stalledUntil time.Duration // see target.stalledUntil
}

// waitQueue returns the group's queue, and creates it if no call has needed it yet.
func (g *Group) waitQueue() *waitqueue.Queue {
	if q := g.queue.Load(); q != nil {
		return q
	}
	if q := waitqueue.New(g.current().queueLimits(), &cmp.Or(g.whole, g).waiting); g.queue.CompareAndSwap(nil, q) {
		g.shared.AddQueue(q)
		g.updateQueue() // Reconfigure may have run before the queue was stored
	}
	q := g.queue.Load()
	if g.closed.Load() {
		q.Close()
	}
	return q
}

// reportSuccess tells the queue of a successful attempt at t. released is nil unless the queue has
// released the attempt's call.
func (g *Group) reportSuccess(t *target, at *health.Attempt, released *waiter) {
	q := g.queue.Load()
	if !q.Watching() && released == nil {
		return
	}
	var c *waitqueue.Call
	if released != nil {
		c = &released.Call
	}
	if q.Succeeded(c, waitqueue.Success{Latency: at.Took, Median: t.Latency.Value()}) && !g.current().waits.ownBreaker {
		// Otherwise the first endpoint that is back would get the backlog of all.
		for _, other := range g.routes.Load().targets {
			other.Expedite()
		}
	}
}

func (l *retryLoop) ensureWaiter() *waiter {
	if l.waiter == nil {
		l.waiter = new(waiter)
	}
	return l.waiter
}

// holdNewCall makes a new call wait without being sent while an outage is confirmed, or while a stall would
// cost it its only attempt. It returns the error of the call, or nil if the call goes on.
func (l *retryLoop) holdNewCall(ctx context.Context) error {
	g, t := l.group, l.targets[l.step.At]
	if !g.mayWait(l.terms) || t.Advice().Ordered() || t.MayNest(l.terms, clock.Now()) {
		return nil
	}
	failed, age, holds := g.queue.Load().Holds()
	stalledUntil := t.stalledUntil(ctx, l.terms)
	swap := !holds && stalledUntil == 0 && g.queue.Load().Urgent()
	if !holds && !swap && stalledUntil == 0 {
		return nil
	}
	rejection := &breaker.OpenError{
		Service: g.service, Endpoint: t.Name, Source: breaker.SourceLocal, Age: age,
		Evidence: breaker.Evidence{Reporters: 1, Failures: uint64(failed), Outcomes: uint64(failed)},
	}
	l.waiter = &waiter{reason: waitqueue.Unavailable, at: t, held: rejection, swap: swap, stalledUntil: stalledUntil}
	if l.wait(ctx, false) {
		return nil
	}
	if !l.waiter.hasWaited() { // a call that cannot wait is sent, or else nothing might probe the service
		l.waiter = nil
		return nil
	}
	return l.fail(ctx, false)
}

// wait queues a call that cannot go on now, and reports whether it was released. The endpoint of the
// next attempt has then been chosen. ran says that the last attempt was sent, and not rejected.
func (l *retryLoop) wait(ctx context.Context, ran bool) bool {
	g, k, now := l.group, l.waiter, clock.Now()
	if k == nil {
		return false
	}
	request, ok := l.waitRequest(ctx, now, ran)
	if !ok {
		if k.released && k.reason == 0 { // an operator's override, which applies to the others too
			g.queue.Load().Flush()
		}
		return false
	}
	joined := false
	k.outcome = g.waitQueue().Wait(ctx, l.terms.End(), &k.Call, request, !ran && !request.Swap, func() {
		joined = true
		l.beginWait(ctx, now, ran, max(request.NotBefore-now, 0))
	})
	if joined {
		l.endWait(ctx, now, ran)
	}
	switch {
	case g.closed.Load():
		k.stop = ErrClosed
	case k.outcome == waitqueue.Cancelled:
		k.stop = cmp.Or(ctx.Err(), context.Canceled)
	case k.outcome == waitqueue.Full:
		k.stop = errQueueFull
	case k.outcome.Proceeds():
		return l.release(ctx)
	}
	if joined {
		l.step = balancer.Step{}
	}
	return false
}

// beginWait runs when the call has got a place in the queue. least is the pause that it must keep.
func (l *retryLoop) beginWait(ctx context.Context, now time.Duration, ran bool, least time.Duration) {
	g, k := l.group, l.waiter
	if k.since == 0 {
		if k.held != nil {
			k.at.Reject(ctx, l.terms, k.held)
			l.undivertedErr, l.lastErr, l.refusal = k.held, k.held, k.held
		}
		if l.sentErr == nil || l.firstRefused { // its rejection is no longer a failed call
			g.shared.Pass()
		}
		k.since, l.firstRefused = now, false
		g.shared.Queue()
	}
	g.shared.Again(l.failures) // nor are its failed attempts
	l.failures = 0
	if holder := attempts.MarkOf(l.sentErr).Holder; holder != nil {
		holder.Release()
	}
	if h := g.current().Retry.Hooks.Wait; h != nil && ran && !k.awaited {
		h(ctx, retry.Attempt{Service: g.service, Number: l.call.Number()}, l.sentErr, least)
	}
}

// endWait runs when the call has left the queue, which it joined at the given time.
func (l *retryLoop) endWait(ctx context.Context, joined time.Duration, ran bool) {
	g, k, now := l.group, l.waiter, clock.Now()
	k.total = waitqueue.Wait{Reason: k.reason, Duration: k.total.Duration + now - joined}
	l.terms.Request().Waited(joined, now)
	if h := g.current().Retry.Hooks.Queued; h != nil {
		h(ctx, g.service, waitqueue.Wait{Reason: k.reason, Duration: now - joined})
	}
	if l.sentErr == nil {
		return
	}
	if !ran && !l.callEnded && l.refusal != nil { // a retry that was rejected gets its token back
		l.call.Failed(ctx, l.refusal)
	}
	l.call, l.callEnded = l.checkpoint, false
}

// release prepares the attempt of a call that the queue has released. It chooses the endpoint as for a
// new call, because much may have changed. It returns false if the budget cannot pay for the attempt.
func (l *retryLoop) release(ctx context.Context) bool {
	g, k := l.group, l.waiter
	switch err := l.sentErr; {
	case err == nil:
	case attempts.Unreached(err):
		l.call.Unreached(err)
	case !g.current().waits.ownBudget:
		l.call.Divert(ctx, err, 0)
	case !l.call.Next(ctx, err, retry.Route{Endpoint: k.at.Name, Elsewhere: true}):
		l.callEnded, l.step, k.released = true, balancer.Step{}, false
		return false
	}
	l.reroute()
	k.released, k.untimed, k.stop = true, 0, nil
	if len(l.targets) == 1 {
		l.expedite(l.targets[0])
	}
	return true
}

// expedite lets a call that the queue has chosen as its probe pass the open breaker of t. The queue
// sets the pace of probes, unless the program has set an OpenTimeout.
func (l *retryLoop) expedite(t *target) bool {
	k := l.waiter
	if k == nil || !k.released || k.outcome != waitqueue.Probe {
		return false
	}
	if l.config.waits.ownBreaker {
		return k.awaited && l.group.probesEarly(t)
	}
	return t.Expedite()
}

// settle gives up the slot that is reserved for a released call; see waitqueue.Queue.Settle.
func (k *waiter) settle(g *Group) {
	if k.hasWaited() {
		g.queue.Load().Settle(&k.Call)
	}
}

// hasWaited reports whether the call has been in the queue.
func (k *waiter) hasWaited() bool { return k != nil && k.since != 0 }

// ifReleased returns k if the queue has released the call for its present attempt, and otherwise nil.
func (k *waiter) ifReleased() *waiter {
	if k != nil && k.released {
		return k
	}
	return nil
}

// waited returns how long the call has waited, and why.
func (k *waiter) waited() waitqueue.Wait {
	if k == nil {
		return waitqueue.Wait{}
	}
	return k.total
}

// postpone tells the request that is being served that it may succeed later, if the call has failed in
// an outage that is still short. The client of the request can then wait in a queue of its own.
func (l *retryLoop) postpone() {
	k, r := l.waiter, l.terms.Request()
	if k == nil || r == nil || !l.group.mayWait(l.terms) || k.outcome == waitqueue.Evicted || k.outcome == waitqueue.Declined {
		return
	}
	if k.reason == waitqueue.Dependency || k.reason == waitqueue.Unavailable && l.group.queue.Load().InShortOutage() && !k.at.Window().Slow {
		r.Postpone()
	}
}

// annotate adds to the error of a call how long the call has waited, and what has ended the wait.
func (k *waiter) annotate(err error) error {
	if k == nil || k.since == 0 && k.stop == nil {
		return err
	}
	switch e := err.(type) {
	case *retry.Error:
		if e.Waited = k.total; k.stop != nil && !errors.Is(e, k.stop) {
			addStopReason(e, k.stop)
		}
	case *breaker.OpenError:
		own := *e // many calls share the original
		own.Waited, own.QueueFull = k.total, k.stop == errQueueFull
		switch {
		case k.stop == ErrClosed:
			return ErrClosed
		case k.stop != nil && !own.QueueFull:
			return attempts.Abandoned(k.stop, &own)
		}
		return &own
	}
	return err
}
