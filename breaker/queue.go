package breaker

import (
	"context"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// slotSettings are those of the calls that wait for a slot.
var slotSettings = call.Settings{HasQueue: true, MaxWait: call.DefaultMaxWait}

// waitForSlot handles an attempt that was rejected with the given error. If the concurrency limit is
// the reason and the endpoint is responding, the call waits for a free slot and then begins the
// attempt. Rejecting it would shed no load if its caller goes on to the next item at once, as a
// worker does.
//
// waitForSlot returns the call's place in the queue, or the rejection with which the call ends.
func (b *Breaker) waitForSlot(ctx context.Context, t *attempts.Terms, at *health.Attempt, n int, rejection error) (*waitqueue.Call, error) {
	if !slotSettings.MayWait(t) {
		return nil, rejection // The program has asked not to wait.
	}
	if n != health.First {
		return nil, rejection // Only first attempts wait.
	}
	if !b.onlyBusy(rejection) {
		return nil, rejection
	}
	var l call.Loop
	l.Start(&call.Policy{Settings: slotSettings, Queue: b.slotQueue}, t)
	l.Limits.TryingSince = t.TryingSince
	var condition call.Condition // Without a baseline, the wait leaves time for the server's queue.
	if timeout, _ := t.EnclosingAttempt(); timeout > 0 && (t.KeepTrying || t.Patient()) {
		// After a longer wait the attempt would time out at the server. The next one has a full timeout
		// again, and the same rank in the queue.
		l.Limits.Wait = min(l.Limits.Wait, timeout/4)
		condition.Baseline = b.record.LimiterState().Baseline // That bound already leaves the time.
	}
	defer l.Done()
	for rejection != nil {
		if !b.onlyBusy(rejection) { // that applies to the other waiting calls too
			b.slotQueue().Flush()
			return nil, afterWait(&l, rejection)
		}
		now := clock.Now()
		condition.Latency = b.Latency()
		l.Failed(now, new(attempts.Classify(ctx, rejection, false, nil)), &condition)
		if l.Next(ctx, now, func() { l.View.Endpoints = 1 }, nil) == call.Fail {
			return nil, afterWait(&l, rejection)
		}
		*at = health.Attempt{Queued: true, Ahead: int32(b.slotQueue().AheadOf(l.Place))}
		rejection = at.Begin(ctx, t, b.record, n)
	}
	return l.Place, nil
}

// slotQueue returns the queue of the calls that wait for a slot, and creates it if necessary.
func (b *Breaker) slotQueue() *waitqueue.Queue {
	if b.queue.Load() == nil {
		b.queue.CompareAndSwap(nil, waitqueue.New(waitqueue.Config{
			MaxCalls: waitqueue.DefaultMaxCalls, MaxOutage: waitqueue.DefaultMaxOutage, ProbeInterval: waitqueue.DefaultProbeInterval,
		}, nil))
	}
	return b.queue.Load()
}

// afterWait adds to a rejection how its call has waited.
func afterWait(l *call.Loop, rejection error) error {
	own := *rejection.(*OpenError) // many calls share the original
	own.Waited, own.QueueFull = l.Waited, l.Queued == waitqueue.Full
	return l.Unsent(&own)
}

// onlyBusy reports whether a rejection comes from the concurrency limit of a responsive endpoint.
func (b *Breaker) onlyBusy(rejection error) bool {
	e, ok := rejection.(*OpenError)
	return ok && e.atLimit() && !b.record.MissingResponses()
}
