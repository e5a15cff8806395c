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

// This file moves a call into and out of the group's wait queue. Package waitqueue decides when the
// call is released.

var errQueueFull = errors.New("failover: the wait queue is full (see Config.Queue.MaxCalls)")

// waiter is the state of a call that has had a reason to wait.
type waiter struct {
	waitqueue.Call
	waitqueue.Diagnosis // of its last attempt that was sent

	reason  waitqueue.Reason // to wait after the latest failure or rejection; 0 if there is none
	at      *target          // the endpoint of that failure or rejection
	awaited bool             // Config.Await applies to it
	late    bool             // the endpoint is slow or unresponsive; see waitqueue.Request
	gated   bool             // the shared circuit breaker has rejected it
	untimed time.Duration    // see target.untimedWait

	since    time.Duration  // when the call first waited; 0 if it has not
	total    waitqueue.Wait // all its waits, with the reason for the last one
	backoffs int            // failures that lengthen its backoff as a probe
	excused  int            // attempts that reached a server during an outage, and so do not count

	outcome  waitqueue.Outcome // of the last request to wait
	held     error             // its error if it is held before its first attempt and never released
	swap     bool              // it yields its place to a waiting call; see waitqueue.Request
	released bool              // the queue has released it, and it has not been sent since
	stop     error             // why the wait has ended, if its reason does not say so

	stalledUntil time.Duration // see target.stalledUntil
}

// waitQueue returns the group's queue, and creates it if no call has needed it yet.
func (g *Group) waitQueue() *waitqueue.Queue {
	if q := g.queue.Load(); q != nil {
		return q
	}
	if q := waitqueue.New(g.current().queueLimits(), &cmp.Or(g.parent, g).waiting); g.queue.CompareAndSwap(nil, q) {
		g.shared.AddQueue(q)
		g.updateQueue() // Reconfigure may have run before the queue was stored
	}
	q := g.queue.Load()
	if g.closed.Load() {
		q.Close()
	}
	return q
}

// reportSuccess reports a successful attempt at t to the queue. released is nil unless the queue
// released the call for this attempt.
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
		// Probe the other endpoints too, or the first one to recover would get the whole backlog.
		for _, other := range g.table.Load().targets {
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

// holdNewCall queues a new call before its first attempt while an outage is confirmed, or while a
// stall would cost it its only attempt. It returns the error of the call, or nil if the call
// continues.
func (l *retryLoop) holdNewCall(ctx context.Context) error {
	g, t := l.group, l.targets[l.step.At]
	if !g.mayWait(l.terms) || t.Advice().Overridden() || t.MayNest(l.terms, clock.Now()) {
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
	if !l.waiter.hasWaited() {
		// A call that cannot wait is sent, since otherwise nothing might probe the service.
		l.waiter = nil
		return nil
	}
	return l.fail(ctx, false)
}

// wait queues a call that cannot continue now, and reports whether it was released. If so, l.step
// is its next attempt. ran says whether the last attempt was sent rather than rejected.
func (l *retryLoop) wait(ctx context.Context, ran bool) bool {
	g, w, now := l.group, l.waiter, clock.Now()
	if w == nil {
		return false
	}
	request, ok := l.waitRequest(ctx, now, ran)
	if !ok {
		if w.released && w.reason == 0 { // an operator's override, which applies to the others too
			g.queue.Load().Flush()
		}
		return false
	}
	joined := false
	w.outcome = g.waitQueue().Wait(ctx, l.terms.End(), &w.Call, request, !ran && !request.Swap, func() {
		joined = true
		l.beginWait(ctx, now, ran, max(request.NotBefore-now, 0))
	})
	if joined {
		l.endWait(ctx, now, ran)
	}
	switch {
	case g.closed.Load():
		w.stop = ErrClosed
	case w.outcome == waitqueue.Cancelled:
		w.stop = cmp.Or(ctx.Err(), context.Canceled)
	case w.outcome == waitqueue.Full:
		w.stop = errQueueFull
	case w.outcome.Proceeds():
		return l.release(ctx)
	}
	if joined {
		l.step = balancer.Step{}
	}
	return false
}

// beginWait runs when the call has entered the queue. minDelay is the least time that it will wait.
func (l *retryLoop) beginWait(ctx context.Context, now time.Duration, ran bool, minDelay time.Duration) {
	g, w := l.group, l.waiter
	if w.since == 0 {
		if w.held != nil {
			w.at.Reject(ctx, l.terms, w.held)
			l.undivertedErr, l.lastErr, l.refusal = w.held, w.held, w.held
		}
		w.since = now
		g.shared.Queue()
	}
	if holder := attempts.MarkOf(l.sentErr).Holder; holder != nil {
		holder.Release()
	}
	if h := g.current().Retry.Hooks.Wait; h != nil && ran && !w.awaited {
		h(ctx, retry.Attempt{Service: g.service, Number: l.call.Number()}, l.sentErr, minDelay)
	}
}

// endWait runs when the call has left the queue, which it joined at the given time.
func (l *retryLoop) endWait(ctx context.Context, joined time.Duration, ran bool) {
	g, w, now := l.group, l.waiter, clock.Now()
	w.total = waitqueue.Wait{Reason: w.reason, Duration: w.total.Duration + now - joined}
	l.terms.Request().Waited(joined, now)
	if h := g.current().Retry.Hooks.Queued; h != nil {
		h(ctx, g.service, waitqueue.Wait{Reason: w.reason, Duration: now - joined})
	}
	if l.sentErr == nil {
		return
	}
	if !ran && !l.callEnded && l.refusal != nil { // a retry that was rejected gets its token back
		l.call.Failed(ctx, l.refusal)
	}
	l.call, l.callEnded = l.checkpoint, false
}

// release prepares the attempt of a call that the queue has released. It chooses the endpoint as
// for a new call, because the endpoints may have changed during the wait. It returns false if the
// budget cannot pay for the attempt.
func (l *retryLoop) release(ctx context.Context) bool {
	g, w := l.group, l.waiter
	switch err := l.sentErr; {
	case err == nil:
	case attempts.Unreached(err):
		l.call.Unreached(err)
	case !g.current().waits.ownBudget:
		l.call.Divert(ctx, err, 0)
	case !l.call.Next(ctx, err, retry.Route{Endpoint: w.at.Name, Elsewhere: true}):
		l.callEnded, l.step, w.released = true, balancer.Step{}, false
		return false
	}
	l.reroute()
	w.released, w.untimed, w.stop = true, 0, nil
	if len(l.targets) == 1 {
		l.expedite(l.targets[0])
	}
	return true
}

// expedite lets a call that the queue has chosen as its probe pass the open breaker of t. The queue
// sets the pace of probes, unless the program has set an OpenTimeout.
func (l *retryLoop) expedite(t *target) bool {
	w := l.waiter
	if w == nil || !w.released || w.outcome != waitqueue.Probe {
		return false
	}
	if l.config.waits.ownBreaker {
		return w.awaited && l.group.probesEarly(t)
	}
	return t.Expedite()
}

// settle gives up the slot that is reserved for a released call; see waitqueue.Queue.Settle.
func (w *waiter) settle(g *Group) {
	if w.hasWaited() {
		g.queue.Load().Settle(&w.Call)
	}
}

// hasWaited reports whether the call has been in the queue.
func (w *waiter) hasWaited() bool { return w != nil && w.since != 0 }

// ifReleased returns the waiter if the queue released the call for its current attempt, or nil.
func (w *waiter) ifReleased() *waiter {
	if w != nil && w.released {
		return w
	}
	return nil
}

// waited returns how long the call has waited, and why.
func (w *waiter) waited() waitqueue.Wait {
	if w == nil {
		return waitqueue.Wait{}
	}
	return w.total
}

// postpone marks the incoming request as worth retrying later, if the call failed in an outage that
// is still short. The client of that request can then wait in its own queue.
func (l *retryLoop) postpone() {
	w, r := l.waiter, l.terms.Request()
	if w == nil || r == nil || !l.group.mayWait(l.terms) || w.outcome == waitqueue.Evicted || w.outcome == waitqueue.Declined {
		return
	}
	if w.reason == waitqueue.Dependency || w.reason == waitqueue.Unavailable && l.group.queue.Load().InShortOutage() && !w.at.LimiterState().HighBaseline {
		r.Postpone()
	}
}

// annotate adds to the error of a call how long the call has waited, and what has ended the wait.
func (w *waiter) annotate(err error) error {
	if w == nil || w.since == 0 && w.stop == nil {
		return err
	}
	switch e := err.(type) {
	case *retry.Error:
		if e.Waited = w.total; w.stop != nil && !errors.Is(e, w.stop) {
			addStopReason(e, w.stop)
		}
	case *breaker.OpenError:
		own := *e // many calls share the original
		own.Waited, own.QueueFull = w.total, w.stop == errQueueFull
		switch {
		case w.stop == ErrClosed:
			return ErrClosed
		case w.stop != nil && !own.QueueFull:
			return attempts.Abandoned(w.stop, &own)
		}
		return &own
	}
	return err
}
