package call

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// This file makes the retry budget the bound on the requests that the wait queue sends again.

// deniedResendDelay is the longest time before a call asks the budget again for a resend. Without it,
// each success would release the same calls once more.
const deniedResendDelay = 500 * time.Millisecond

// ResendIsFree reports whether the attempt for which the queue has released the call needs no token.
// The probes and the backlog of an outage are free, because an outage earns no tokens, and the queue
// paces both. probesOutage is waitqueue.Call.ProbesOutage.
func (s *State) ResendIsFree(l *Limits, probesOutage bool) bool {
	if s.Last.Unreached {
		return true // The last attempt put no load on the server.
	}
	if l.FixedBudget || s.Saturated {
		return false
	}
	metOpenBreaker := s.rejected() && s.Reason == inspect.WaitUnavailable
	return probesOutage || s.Outage || metOpenBreaker
}

// ResendDenied records that the budget has no token for a call that the queue has released. The call
// may then wait again, unless a fixed budget is exhausted. Such a budget can stay short of tokens for as
// long as the failures last, and the denied calls would fill the queue.
func (s *State) ResendDenied(l *Limits) {
	if l.FixedBudget && s.Denied != ErrRetriesOff {
		return
	}
	s.stepState = stepState{Denied: s.Denied, denials: s.denials + 1}
}

// requeued reports whether the call waits again because its resend was denied.
func (s *State) requeued() bool { return s.denials > 0 }

// LeftQueue forgets a denial from before the call's wait. One that has caused the wait stays the reason
// for the call's end.
func (s *State) LeftQueue() {
	if !s.requeued() || s.Queued.Proceeds() {
		s.Denied = nil
	}
}
