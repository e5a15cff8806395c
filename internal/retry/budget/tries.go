package budget

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/backoff"
)

// Tries are the attempts of one call. They decide whether there is another one, when, and who pays for it; where it
// goes is up to package route. Package retry carries out what they say with timers, and the simulator with events.
// The zero Tries are ready to use.
type Tries struct {
	more    int  // attempts begun after the first
	sent    int  // attempts that were sent and have ended
	spared  int  // of them those that reached no endpoint, and that others took over: they cost nothing
	lost    bool // the last attempt reached no endpoint, and nobody has taken it over yet
	told    bool // FirstTry has been called
	skipped int  // attempts that were used up without being begun; see Skip
	hung    bool // the present attempt is a retry after a timeout
	token   Token
}

// Number returns the number of the present attempt, starting at 1.
func (t *Tries) Number() int { return 1 + t.more }

// Try is Number without the attempts that others took over. It is 1 for what is still a first attempt.
func (t *Tries) Try() int { return 1 + t.more - t.spared }

// Sent returns how many attempts were sent.
func (t *Tries) Sent() int { return t.sent }

// Spares reports whether another endpoint has taken over an attempt.
func (t *Tries) Spares() bool { return t.spared > 0 }

// Fresh reports whether nothing has been sent that counts.
func (t *Tries) Fresh() bool { return t.sent == t.spared }

// More reports whether the call may make another attempt, if it may make so many; see Most.
func (t *Tries) More(most int) bool { return t.Try()+t.skipped < most }

// Skip uses up an attempt without making it.
func (t *Tries) Skip() { t.skipped++ }

// Skipped returns how often Skip was called.
func (t *Tries) Skipped() int { return t.skipped }

// Moves reports whether the next attempt may follow at once, at another endpoint. That is so if the present one was
// refused and nothing else was sent. After one that was sent, a call that may make only one attempt makes no other, unless
// that one has reached nobody.
func (t *Tries) Moves(most int, refused, unreached bool) bool {
	if refused {
		return t.Fresh()
	}
	return most > 1 || unreached
}

// FirstTry reports whether the account is to be told now that the first attempt was sent. It is told once a call.
func (t *Tries) FirstTry() bool {
	first := !t.told
	t.told = true
	return first
}

// Unreached says that the attempt did not reach its endpoint, and that another endpoint is to take it over at once.
func (t *Tries) Unreached() { t.lost = true }

// Taken says that an attempt is being sent, and reports whether it takes over the one before.
func (t *Tries) Taken() bool {
	if !t.lost {
		return false
	}
	t.lost = false
	t.Moved()
	t.spared++
	return true
}

// Untaken reports whether no endpoint has taken over the attempt for which Unreached was called. That attempt then
// counts like any other.
func (t *Tries) Untaken() bool {
	lost := t.lost
	t.lost = false
	return lost
}

// Moved says that the attempt has failed, and that the next one follows without a wait or a token.
func (t *Tries) Moved() { t.sent, t.more, t.token = t.sent+1, t.more+1, Token{} }

// HedgeFor returns the Tries of a hedge: its number is 2, and it is paid for.
func HedgeFor(t Token) Tries { return Tries{more: 1, token: t} }

// Raced says that the first attempt had a hedge beside it, which was attempt 2. The call goes on as if there had been
// one of the two; the other is counted here, unless the first one was refused.
func (t *Tries) Raced(refused bool) {
	t.more = 1
	if !refused {
		t.sent++
	}
}

// Succeeded ends the call with an attempt that has succeeded.
func (t *Tries) Succeeded() { t.sent++ }

// Failed says that an attempt was sent and has failed. spares is false if those that were taken over count like any
// others: no endpoint was reached at all, and they have cost something nevertheless.
func (t *Tries) Failed(spares bool) {
	t.sent++
	t.token = Token{} // it is spent
	if !spares {
		t.spared = 0
	}
}

// Refused says that an attempt was not sent, and gives back what it cost.
func (t *Tries) Refused(a *Account) {
	if a != nil {
		a.GiveBack(t.token)
	}
	t.token = Token{}
}

// Verdict says whether there is a retry.
type Verdict uint8

// The verdicts.
const (
	Allowed   Verdict = iota
	Off               // the endpoint accepts no retries
	NoRoom            // the wait would be too long
	Exhausted         // the account cannot pay for it
	Futile            // calls that time out do so again
	Unpaid            // it is allowed if the fleet pays for it after the wait; call Paid then
)

// Again decides about a retry after an attempt that has failed. It returns the wait before it, or the one that would
// have been necessary if there is no room for it. Call Waited after the wait. A nil account pays for everything. random
// draws a number in [0, 1).
func (t *Tries) Again(now time.Duration, a *Account, w Want, p backoff.Pause, random func() float64) (time.Duration, Verdict) {
	if t.hung && w.Hung && a != nil {
		a.futile.again(now)
	}
	if t.hung = w.Hung; w.Mode == coord.RetryNone {
		return 0, Off
	}
	p.Retry = t.Try()
	u, v := random(), 0.
	if p.Shared > 0 {
		v = random()
	}
	wait, ok := p.Draw(u, v)
	if !ok {
		return wait, NoRoom
	}
	if a == nil {
		return wait, Allowed
	}
	coin := random()
	if w.Hung && a.Pays() && a.futile.bars(now, coin) {
		return 0, Futile
	}
	token, ok := a.Take(now, w, coin)
	switch {
	case ok:
		t.token = token
		return wait, Allowed
	case a.Pooled():
		return wait, Unpaid
	}
	return 0, Exhausted
}

// Paid sets the token of a retry whose verdict was Unpaid.
func (t *Tries) Paid(token Token) { t.token = token }

// Waited begins the retry after its wait.
func (t *Tries) Waited() { t.more++ }

// Restart begins another attempt of a call that has ended. It counts as a first attempt again.
func (t *Tries) Restart() { t.more, t.spared, t.hung = t.sent, t.sent, false }

// Free reports whether the retry that Again has allowed needs no token.
func (t *Tries) Free() bool { return t.token.price == 0 }

// Source returns where the token of the present attempt came from.
func (t *Tries) Source() Source { return t.token.Source() }

// Most returns how many attempts a call may make. most is the configured number; 0 means the default, which is higher
// where successes pay for retries.
func Most(most int, a *Account) int {
	switch {
	case most < 0:
		return 1
	case most > 0:
		return most
	case a != nil && a.Pays():
		return GrantedAttempts
	}
	return DefaultMaxAttempts
}
