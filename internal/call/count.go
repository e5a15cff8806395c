package call

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// Count numbers the attempts of a call. It is all the state that a healthy call needs. The zero
// Count is that of a new call.
//
// An attempt takes over an earlier one that did not reach its endpoint. The two then count as one.
type Count struct {
	Token       budget.Token  // what the current attempt has cost
	HedgedAfter time.Duration // set only for a hedge

	Sent         int32 // attempts that have run and ended
	uncounted    int32 // those of them that were taken over, or preceded an attempt by KeepTrying
	Recurring    int32 // those of them with Mark.MayRecur, and one that has lost a hedged race
	takesOver    bool  // the next attempt takes over one that did not reach its endpoint
	earned       bool  // the first attempt has been reported to the budget
	afterStall   bool  // other responses were missing too, so its success does not show a lost request
	afterTimeout bool  // the current attempt is the retry of a timeout
}

// Number returns the number of the current attempt, starting at 1.
func (c *Count) Number() int { return int(c.Sent) + 1 }

// Try is Number without the attempts that were taken over. It is 1 for what is still a first attempt.
func (c *Count) Try() int {
	if c.takesOver {
		return int(c.Sent - c.uncounted)
	}
	return int(c.Sent-c.uncounted) + 1
}

// Sending records that the current attempt has been admitted.
func (c *Count) Sending() {
	if c.takesOver {
		c.takesOver, c.uncounted = false, c.uncounted+1
	}
}

// Earns returns true once in a call, when its first attempt is to be reported to the budget.
func (c *Count) Earns() bool {
	first := !c.earned
	c.earned = true
	return first
}

// Succeeded records a successful attempt, which may earn tokens. b may be nil.
func (c *Count) Succeeded(b *budget.Budget) {
	c.Sent++
	c.Responded(b)
}

// Responded credits a proper response, such as "not found", like a success. Otherwise a service with
// mostly such responses could not pay for its retries. b may be nil.
func (c *Count) Responded(b *budget.Budget) {
	if b != nil {
		b.Success(c.afterTimeout && !c.afterStall)
	}
}

// RepeatsTimeout reports whether the current attempt, which has ended with r, was the retry of a
// timeout and has timed out too, although its endpoint responds to other requests.
func (c *Count) RepeatsTimeout(r *attempts.Result, at *Condition) bool {
	if at.MissingResponses {
		return false
	}
	if at.NoRecentSuccess && !at.Serving { // With few calls, a healthy endpoint often has no recent response either.
		return false
	}
	return c.afterTimeout && (r.TimedOut || r.Late)
}

// Refund returns the token of an attempt that was not sent. b may be nil.
func (c *Count) Refund(b *budget.Budget) {
	if b != nil {
		b.Refund(c.Token)
	}
	c.Token = budget.Token{}
}

// MayMove reports whether the current attempt, which has ended with r, may be followed by one at
// another endpoint. single says that the call is limited to one attempt.
func (c *Count) MayMove(r *attempts.Result, single bool) bool {
	if !r.Ran() {
		return r.Repeat && c.Try() == 1
	}
	return r.Repeat && (!single || r.Mark.Unreached)
}
