package budget

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
)

// Attempts counts the attempts of one call. It decides whether there is another one, after which
// delay, and how it is paid for; package balancer decides where it goes. Package retry carries out
// these decisions with timers, and the simulator with events. The zero value is ready to use.
//
// An attempt that did not reach its endpoint can be taken over by another endpoint. It then costs
// no token, and does not count towards the maximum.
type Attempts struct {
	begun         int  // attempts begun after the first
	sent          int  // attempts that were sent and have ended
	takenOver     int  // sent attempts that do not count, because they were taken over
	unreached     bool // the last attempt reached no endpoint, and has not been taken over yet
	firstReported bool // MarkFirstAttempt has been called
	skipped       int  // attempts that were used up without being begun; see Skip
	afterTimeout  bool // the current attempt is a retry after a timeout
	token         Token
}

// Number returns the number of the current attempt, starting at 1.
func (t *Attempts) Number() int { return 1 + t.begun }

// Counted is Number without the attempts that were taken over. It is 1 for what is still a first
// attempt.
func (t *Attempts) Counted() int { return 1 + t.begun - t.takenOver }

// Sent returns how many attempts were sent.
func (t *Attempts) Sent() int { return t.sent }

// AnyTakenOver reports whether another endpoint has taken over an attempt.
func (t *Attempts) AnyTakenOver() bool { return t.takenOver > 0 }

// Fresh reports whether no attempt that counts has been sent.
func (t *Attempts) Fresh() bool { return t.sent == t.takenOver }

// More reports whether the call may make another attempt, given its maximum; see MaxAttempts.
func (t *Attempts) More(limit int) bool { return t.Counted()+t.skipped < limit }

// Skip uses up an attempt without making it.
func (t *Attempts) Skip() { t.skipped++ }

// Skipped returns how often Skip was called.
func (t *Attempts) Skipped() int { return t.skipped }

// MayMove reports whether the next attempt may follow at once, at another endpoint. After a refused
// attempt it may if nothing else was sent. After one that was sent, a call that is limited to one
// attempt may move only if that attempt reached no server.
func (t *Attempts) MayMove(limit int, refused, unreached bool) bool {
	if refused {
		return t.Fresh()
	}
	return limit > 1 || unreached
}

// MarkFirstAttempt records that the first attempt was sent. It returns true once per call, when
// that is to be reported to the Budget.
func (t *Attempts) MarkFirstAttempt() bool {
	first := !t.firstReported
	t.firstReported = true
	return first
}

// Unreached records that the attempt did not reach its endpoint, and that another endpoint is to
// take it over at once.
func (t *Attempts) Unreached() { t.unreached = true }

// Taken records that an attempt is being sent, and reports whether it takes over the previous one.
func (t *Attempts) Taken() bool {
	if !t.unreached {
		return false
	}
	t.unreached = false
	t.Moved()
	t.takenOver++
	return true
}

// Untaken reports whether no endpoint has taken over the attempt for which Unreached was called.
// That attempt then counts like any other.
func (t *Attempts) Untaken() bool {
	lost := t.unreached
	t.unreached = false
	return lost
}

// Moved records that the attempt has failed, and that the next one follows without a delay or a
// token.
func (t *Attempts) Moved() { t.sent, t.begun, t.token = t.sent+1, t.begun+1, Token{} }

// HedgeFor returns the Attempts of a hedge, which has the number 2 and is paid for with t.
func HedgeFor(t Token) Attempts { return Attempts{begun: 1, token: t} }

// Hedged records that the first attempt had a hedge, which was attempt 2. The call continues as if
// only one of the two had been sent. The other one is counted here, unless the first attempt was
// refused.
func (t *Attempts) Hedged(refused bool) {
	t.begun = 1
	if !refused {
		t.sent++
	}
}

// Succeeded ends the call with an attempt that has succeeded.
func (t *Attempts) Succeeded() { t.sent++ }

// Failed records that an attempt was sent and has failed. If exempt is false, the attempts that
// were taken over now count like any others: no endpoint was ever reached, and they had a cost.
func (t *Attempts) Failed(exempt bool) {
	t.sent++
	t.token = Token{} // it is spent
	if !exempt {
		t.takenOver = 0
	}
}

// Refused records that an attempt was not sent, and refunds its token.
func (t *Attempts) Refused(b *Budget) {
	if b != nil {
		b.Refund(t.token)
	}
	t.token = Token{}
}

// Decision is whether a retry is allowed, and if not, why.
type Decision uint8

// The decisions.
const (
	Allowed    Decision = iota
	Off                 // the endpoint accepts no retries
	NoTime              // the delay would be too long
	Exhausted           // the budget has no token
	Suppressed          // recent retries after timeouts have timed out too
	Unpaid              // allowed if the fleet pays for it after the delay; call Paid then
)

// Decide decides whether a failed attempt is retried. It returns the backoff delay, or for NoTime
// the delay that would have been necessary. Call BeginRetry after the delay. A nil budget allows
// every retry. random returns a number in [0, 1).
func (t *Attempts) Decide(now time.Duration, b *Budget, w Retry, d backoff.Delay, random func() float64) (time.Duration, Decision) {
	if t.afterTimeout && w.AfterTimeout && b != nil {
		b.timeouts.recordRepeatedTimeout(now)
	}
	if t.afterTimeout = w.AfterTimeout; w.Mode == coord.RetryNone {
		return 0, Off
	}
	d.Retry = t.Counted()
	u, v := random(), 0.
	if d.SharedPause > 0 {
		v = random()
	}
	wait, ok := d.Draw(u, v)
	if !ok {
		return wait, NoTime
	}
	if b == nil {
		return wait, Allowed
	}
	coin := random()
	if w.AfterTimeout && b.CreditsSuccesses() && b.timeouts.suppress(now, coin) {
		return 0, Suppressed
	}
	token, ok := b.Take(now, w, coin)
	switch {
	case ok:
		t.token = token
		return wait, Allowed
	case b.Pooled():
		return wait, Unpaid
	}
	return 0, Exhausted
}

// Paid sets the token of a retry whose decision was Unpaid.
func (t *Attempts) Paid(token Token) { t.token = token }

// BeginRetry begins the retry after its delay.
func (t *Attempts) BeginRetry() { t.begun++ }

// Restart begins another attempt of a call that has ended. It counts as a first attempt again.
func (t *Attempts) Restart() { t.begun, t.takenOver, t.afterTimeout = t.sent, t.sent, false }

// Free reports whether the retry that Decide has allowed needs no token.
func (t *Attempts) Free() bool { return t.token.price == 0 }

// Source returns where the token of the current attempt came from.
func (t *Attempts) Source() Source { return t.token.Source() }

// MaxAttempts returns how many attempts a call may make. A configured number of 0 means the
// default, which is higher if successes earn tokens.
func MaxAttempts(configured int, b *Budget) int {
	switch {
	case configured < 0:
		return 1
	case configured > 0:
		return configured
	case b != nil && b.CreditsSuccesses():
		return CreditMaxAttempts
	}
	return DefaultMaxAttempts
}
