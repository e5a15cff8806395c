package evidence

import (
	"sync/atomic"
	"time"
)

// This file notices that an endpoint has stopped responding, long before a deadline shows it. The
// endpoint is silent if several requests that were sent at different times are overdue, and no attempt
// has got a response since the first of them. It needs no timer, because the next call makes the check.
//
// A pause looks the same, so silence only moves new calls to another endpoint. Cancelling the overdue
// attempts was rejected: each would need a timer, and a function that must not run twice would fail.

const (
	silentRequests = 3                      // fewer may be slow by chance
	silentSpacing  = 100 * time.Millisecond // a burst of slow requests counts as one
	minOverdue     = 300 * time.Millisecond // longer than most pauses, and than a TCP retransmission

	// overdueFactor is the multiple of the usual latency after which a request is overdue.
	overdueFactor = 2

	// unansweredMask selects the count in an unanswered, and must have room for silentRequests.
	unansweredMask = 3
)

// unanswered has the number of requests without a response in its lowest bits, and the time of the
// last one in the others. A busy endpoint writes it twice per silentSpacing.
type unanswered struct{ atomic.Int64 }

// OverdueAfter returns how long a response may take. The last latency counts, because the tail
// follows a rise slowly.
func (r *Record) OverdueAfter() time.Duration {
	return max(minOverdue, overdueFactor*r.Tail(), overdueFactor*time.Duration(r.lastLatency.Load()))
}

// AwaitResponse records a request that has no timeout of its own. It counts only if the latency is known.
func (r *Record) AwaitResponse(now time.Duration) {
	word := r.unanswered.Load()
	count := word & unansweredMask
	if now-time.Duration(word-count) < silentSpacing {
		return
	}
	if count == silentRequests || r.Tail() == 0 {
		return
	}
	r.unanswered.CompareAndSwap(word, int64(now)&^unansweredMask|(count+1))
}

// EndSilence records that an attempt has ended otherwise than by a timeout.
func (r *Record) EndSilence() {
	if r.unanswered.Load()&unansweredMask != 0 { // The check spares most calls the write.
		r.unanswered.And(^unansweredMask)
	}
}

// MayBeSilent is the cheap test that spares healthy calls CheckSilence.
func (r *Record) MayBeSilent() bool { return r.unanswered.Load()&unansweredMask == silentRequests }

// FallsSilent reports whether a request is overdue, and neither it nor a later one has got a response.
// That is weaker evidence than silence, and comes earlier.
func (r *Record) FallsSilent(now time.Duration) bool {
	word := r.unanswered.Load()
	count := word & unansweredMask
	if count < 2 {
		return false // A single request may be a long one.
	}
	firstSent := time.Duration(word-count) - time.Duration(count-1)*silentSpacing // at the latest
	return now-firstSent >= r.OverdueAfter()
}

// CheckSilence makes the endpoint count as failing for routing if it is silent.
func (r *Record) CheckSilence(now time.Duration) {
	word := r.unanswered.Load()
	lastSent := time.Duration(word &^ unansweredMask)
	if word&unansweredMask < silentRequests || now-lastSent < r.OverdueAfter() {
		return
	}
	t := r.lockTrouble()
	defer r.unlockTrouble(t, now)
	if r.unanswered.Load() == word { // Otherwise a response has just arrived.
		t.probes.Silent(now, silentRequests)
	}
}

// OnlySilent reports whether the endpoint counts as failing for no other reason than its silence.
func (r *Record) OnlySilent() bool {
	t := r.trouble.Load()
	if t == nil {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.probes.OnlySilent()
}

// YieldsTo reports whether another endpoint should get the calls of this silent one. It should not
// if it has a queue, because this one may only be pausing, and would then respond sooner. longestWait
// is the age of the other's oldest request in flight, and baseline its latency without load.
func (r *Record) YieldsTo(longestWait, baseline time.Duration) bool {
	return longestWait <= overdueFactor*baseline+r.OverdueAfter()
}
