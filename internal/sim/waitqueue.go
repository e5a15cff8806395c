package sim

import (
	"cmp"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// waitQueue drives a waitqueue.Core with events, as waitqueue.Queue does with timers and channels.
type waitQueue struct {
	waitqueue.Core
	m       *Member
	process uint64 // the member's incarnation
	calls   map[*waitqueue.Call]*Attempt
	tickAt  time.Duration // by the world's clock; 0 if no tick is due
}

// waitQueue returns the client's queue, and creates it if no call has needed it yet.
func (c *libraryClient) waitQueue() *waitQueue {
	if c.queue == nil {
		c.queue = &waitQueue{m: c.m, process: c.m.incarnation, calls: map[*waitqueue.Call]*Attempt{}}
		c.queue.Config = waitqueue.Config{MaxCalls: waitqueue.DefaultMaxCalls, MaxOutage: waitqueue.DefaultMaxOutage, ProbeInterval: waitqueue.DefaultProbeInterval}
		c.shared.AddQueue(c.queue)
	}
	return c.queue
}

// Recovered implements upstream.WaitQueue.
func (q *waitQueue) Recovered() {
	now := q.m.local(q.m.w.now)
	q.Core.Recovered(now)
	q.schedule(now, now)
}

// Flush implements upstream.WaitQueue.
func (q *waitQueue) Flush() {
	q.Core.Flush()
	q.wake(nil)
}

// Status implements upstream.WaitQueue.
func (q *waitQueue) Status() waitqueue.Status { return waitqueue.Status{Waiting: q.Len()} }

// Closed implements upstream.WaitQueue. The queue lives as long as its process.
func (q *waitQueue) Closed() bool { return false }

// schedule makes the queue tick at the given time or earlier, and within one probe interval.
func (q *waitQueue) schedule(now, at time.Duration) {
	w, d := q.m.w, q.m.worldDuration(min(max(at-now, 1), q.ProbeInterval))
	if q.Len() > 0 && (q.tickAt == 0 || w.now+d < q.tickAt) {
		q.tickAt = w.now + d
		w.after(d, q)
	}
}

func (q *waitQueue) fire(w *World) {
	switch m := q.m; {
	case q.tickAt != w.now, !m.alive, m.incarnation != q.process:
	case m.paused(w):
		q.tickAt = m.resumes
		w.after(m.resumes-w.now, q)
	default:
		now := m.local(w.now)
		q.tickAt = 0
		q.schedule(now, q.Tick(now))
		q.wake(nil)
	}
}

// wake resumes the calls whose wait the core has ended, except for the one that is running.
func (q *waitQueue) wake(running *Attempt) {
	for _, place := range q.TakeWoken() {
		a := q.calls[place]
		delete(q.calls, place)
		if a.state.Queued = place.Outcome(); a != running {
			a.owner.resumeAfter(q.m.w, 0)
		}
	}
	if q.Len() == 0 {
		q.tickAt = 0
	}
}

func (t *callState) placeInQueue() *waitqueue.Call {
	if t.place == nil {
		t.place = new(waitqueue.Call)
	}
	return t.place
}

// holdNewCall queues a new call before its first attempt while an outage is confirmed, or while
// older calls are about to expire.
func (c *libraryClient) holdNewCall(a *Attempt) progress {
	t, q, now := &a.state, c.queue, c.now()
	if q == nil || !c.limits(a).Queue {
		return due
	}
	if !q.Holds(now) && !q.Urgent(now, c.timeLeft(a)) {
		return due
	}
	first := t.proposal
	t.Record(now, &t.limits, new(rejection{kind: attempts.Open}.result()), &call.Condition{Latency: c.Latency(first.At)})
	t.Swap, t.proposal = !q.Holds(now), balancer.Step{}
	if c.plan(a); t.step.Do == call.Queue {
		if p := c.join(a); t.Since != 0 {
			ep := c.eps[first.At]
			ep.RecordDemand(now)
			ep.YieldAdmission(ep.Advice(), ep.Advice().AdmitRatioOf(a.Class))
			ep.RefusedByBreaker(a.Class, c.rand.Uint32())
			return p
		}
	}
	t.State, t.proposal = call.State{}, first // a call that cannot wait is sent
	return due
}

// join begins the step call.Queue.
func (c *libraryClient) join(a *Attempt) progress {
	t, q, now, r := &a.state, c.waitQueue(), c.now(), &a.state.step.Request
	if t.Queued = q.Join(now, t.placeInQueue(), *r, t.Rejection.Err != nil && !r.Swap); t.Queued != 0 {
		return undecided
	}
	if w := c.m.w; t.Since == 0 && w.callWatch != nil {
		w.callWatch.Queued(w, c.m, c.env.service, t.Sent == 0)
	}
	q.calls[t.place], t.Since = a, cmp.Or(t.Since, now)
	q.schedule(now, q.TickFor(now, r))
	switch q.wake(a); {
	case t.Queued != 0:
		return c.leave(a)
	case r.NotBefore > now:
		return c.sleep(a, r.NotBefore-now, (*libraryClient).afterPause)
	}
	return c.sleep(a, r.Until-now, (*libraryClient).leave)
}

// afterPause continues a wait in the queue at its Request.NotBefore.
func (c *libraryClient) afterPause(a *Attempt) progress {
	t, now := &a.state, c.now()
	c.queue.Resume(t.place)
	c.queue.schedule(now, now)
	return c.sleep(a, t.step.Request.Until-now, (*libraryClient).leave)
}

// leave ends a wait in the queue, because the core has woken the call or its time is over.
func (c *libraryClient) leave(a *Attempt) progress {
	t := &a.state
	if c.timeLeft(a) > 0 {
		c.queue.Expire(t.place)
	} else {
		c.queue.Cancel(t.place)
	}
	c.queue.wake(a)
	t.GaveUp = true
	t.LeftQueue()
	if !t.Queued.Proceeds() {
		return undecided
	}
	if t.ResendIsFree(&t.limits, t.place.ProbesOutage()) {
		return completed
	}
	t.view.Mode = inspect.RetryAll // the queue has paced the attempt
	if !c.payLocally(a) {
		return undecided
	}
	return c.payFromFleet(a)
}

// reportSuccess reports a successful attempt to the queue, which may release calls.
func (c *libraryClient) reportSuccess(a *Attempt, took time.Duration) {
	var released *waitqueue.Call
	if a.Released {
		released = a.state.place
	} else if c.queue == nil || c.queue.Idle(c.now()) {
		return
	}
	success := waitqueue.Success{
		Latency: took, Median: c.Latency(a.Endpoint), Tail: c.records[a.Endpoint].Tail(), TrialLatency: c.eps[a.Endpoint].TrialLatency(),
	}
	if c.queue.Succeeded(c.now(), released, success) {
		for at := range c.eps {
			c.expedite(at)
		}
	}
	c.queue.wake(nil)
}
