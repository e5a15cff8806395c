package breaker

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

const (
	maxSlotWait   = 30 * time.Second // how long a call waits for a slot of the concurrency limit
	latencyMargin = 2                // multiple of the latency that a wait leaves before the deadline
)

// waitForSlot handles an attempt that was rejected with the given error. If the concurrency limit is
// the reason and the endpoint is responding, the call waits for a free slot, and at then begins.
// Rejecting it would shed no load if its caller goes on to the next item at once, as a worker does.
//
// waitForSlot returns the call's place in the queue, or the rejection with which the call ends.
func (b *Breaker) waitForSlot(ctx context.Context, t *attempts.Terms, at *health.Attempt, n int, rejection error) (*waitqueue.Call, error) {
	if !b.config.Load().waitsForSlots() || t.FailFast || t.Sheddable() || n != First || !b.onlyBusy(rejection) {
		return nil, rejection
	}
	b.queue.CompareAndSwap(nil, waitqueue.New(waitqueue.Config{
		MaxCalls: waitqueue.DefaultMaxCalls, MaxOutage: waitqueue.DefaultMaxOutage, ProbeInterval: waitqueue.DefaultProbeInterval,
	}, nil))
	q, c, began := b.queue.Load(), new(waitqueue.Call), clock.Now()
	defer q.Settle(c)
	request := waitqueue.Request{Reason: waitqueue.Limited, Class: int(t.Priority.Class), Late: true, Until: began + maxSlotWait}
	if deadline, limited := ctx.Deadline(); limited {
		request.Until = began + min(maxSlotWait, time.Until(deadline)-latencyMargin*b.Latency())
		request.Deadline = began + min(2*maxSlotWait, time.Until(deadline))
	}
	var outcome waitqueue.Outcome
	var waited waitqueue.Wait
	for b.onlyBusy(rejection) {
		outcome = q.Wait(ctx, t.End(), c, request, true, func() { waited.Reason = waitqueue.Limited })
		if !outcome.Proceeds() {
			break
		}
		*at = health.Attempt{Queued: true}
		if rejection = at.Begin(ctx, t, b.record, n); rejection == nil {
			return c, nil
		}
	}
	if outcome.Proceeds() { // the endpoint is no longer just busy, so wake the other waiters
		q.Flush()
	}
	e, ok := rejection.(*OpenError)
	if !ok || waited.Reason == 0 && outcome != waitqueue.Full {
		return nil, rejection
	}
	own := *e // many calls share the original
	waited.Duration = clock.Now() - began
	own.Waited, own.QueueFull = waited, outcome == waitqueue.Full
	if err := ctx.Err(); err != nil {
		return nil, attempts.Abandoned(err, &own)
	}
	return nil, &own
}

// onlyBusy reports whether a rejection comes from the concurrency limit of a responsive endpoint.
func (b *Breaker) onlyBusy(rejection error) bool {
	e, ok := rejection.(*OpenError)
	return ok && e.Window > 0 && !b.record.Unresponsive()
}

// waitsForSlots reports whether calls wait at the concurrency limit. They do not if the program has
// set OpenTimeout or the rule for opening.
func (c *Config) waitsForSlots() bool { return !c.customRule && !c.ownOpenTimeout }
