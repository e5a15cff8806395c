// Package budget decides whether a retry may be sent, and when. It is pure: callers pass in
// the time and the random numbers, so that a simulator can run the same code as production.
//
// A Ledger is a bucket of tokens, each of which pays for one retry. An Account is a Ledger
// that follows rules and the advice of a cluster. A Pause is the wait before a retry, and a
// Backoff determines how long it can be.
//
// Each first attempt earns a fraction of a token. In a cluster each success earns more than
// one, unless the user has set limits; see Account.Succeeded. Each retry spends a whole one.
// A bucket with less than one token lets a retry through with a probability equal to its
// balance. It then goes into debt, which is repaid first. A member with little traffic can
// therefore retry now and then, and the limit still holds: over any period of time,
//
//	retries <= ratio * first attempts + 1.5 * successes + stipend minted + cap + 1
//
// where the 1 is the largest debt. Books shows where every token went. In a cluster the members pool
// their tokens, so that the cap applies once to all of them; see Fleet.
package budget

import (
	"math"
	"sync/atomic"
	"time"
)

// Tokens is a number of tokens in fixed-point form.
type Tokens int64

// One is one token.
const One Tokens = 1 << 20

// Of converts a number of tokens, rounded to the nearest value.
func Of(tokens float64) Tokens { return Tokens(math.Round(tokens * float64(One))) }

// Float returns the number of tokens.
func (t Tokens) Float() float64 { return float64(t) / float64(One) }

// Ledger is one bucket of tokens. It is safe for concurrent use and takes no lock. Earning
// into a full bucket costs a single read.
type Ledger struct {
	balance atomic.Int64 // Tokens
	minted  atomic.Int64 // the stipend has been minted up to this time
	burns   atomic.Uint64

	start                               Tokens
	earned, stipend, spent, burned, cut atomic.Int64 // Tokens
	lent, borrowed                      atomic.Int64 // Tokens
}

// open gives a new ledger its balance.
func (l *Ledger) open(now time.Duration, balance Tokens) {
	l.start = balance
	l.balance.Store(int64(balance))
	l.minted.Store(int64(now))
}

// Books accounts for all tokens of a ledger since it was opened:
//
//	balance = Start + Earned + Minted + Borrowed - Spent - Lent - Burned - Cut
//
// If other goroutines change the ledger while it is read, each number is right by itself,
// but they may not add up.
type Books struct {
	Start  Tokens
	Earned Tokens // by first attempts and successes
	Minted Tokens // from the stipend
	Spent  Tokens // for retries, without what was given back
	Burned Tokens // by verdicts
	Cut    Tokens // given back but did not fit, or lost when the limit fell

	Lent, Borrowed Tokens // to and from the fleet
}

// Books returns the totals so far.
func (l *Ledger) Books() Books {
	return Books{
		Start: l.start, Earned: Tokens(l.earned.Load()), Minted: Tokens(l.stipend.Load()),
		Spent: Tokens(l.spent.Load()), Burned: Tokens(l.burned.Load()), Cut: Tokens(l.cut.Load()),
		Lent: Tokens(l.lent.Load()), Borrowed: Tokens(l.borrowed.Load()),
	}
}

// Balance returns what is left according to the books.
func (b *Books) Balance() Tokens {
	return b.Start + b.Earned + b.Minted + b.Borrowed - b.Spent - b.Lent - b.Burned - b.Cut
}

// add puts tokens into the bucket, up to a balance of limit, and returns how many fitted.
// It cuts a balance that is already above the limit.
func (l *Ledger) add(tokens, limit Tokens) (in Tokens) {
	for {
		have := l.balance.Load()
		want := min(have+int64(tokens), int64(limit))
		if have == want || l.balance.CompareAndSwap(have, want) {
			if in = Tokens(want - have); in < 0 {
				l.cut.Add(int64(-in))
				in = 0
			}
			return in
		}
	}
}

// holds reports whether the balance equals tokens. For a full bucket, this check saves a
// call of Earn.
func (l *Ledger) holds(tokens Tokens) bool { return l.balance.Load() == int64(tokens) }

// Earn adds the tokens that a first attempt has earned.
func (l *Ledger) Earn(tokens, limit Tokens) {
	if in := l.add(tokens, limit); in > 0 {
		l.earned.Add(int64(in))
	}
}

// Mint adds the stipend for the time since the last Mint, at a rate in tokens per second
// and up to a balance of limit. A rate of zero only moves the clock forward.
//
// Amounts are rounded down, because the stipend is an upper limit. A time too short to mint
// anything is left for the next Mint.
func (l *Ledger) Mint(now time.Duration, rate float64, limit Tokens) {
	since := l.minted.Load()
	if int64(now) <= since {
		return
	}
	var add Tokens
	if rate > 0 {
		add = Tokens(min(rate*(now-time.Duration(since)).Seconds(), limit.Float()+1) * float64(One))
		if add == 0 {
			return
		}
	}
	if !l.minted.CompareAndSwap(since, int64(now)) {
		return // another goroutine is minting for this time
	}
	if add > 0 {
		l.stipend.Add(int64(l.add(add, limit)))
	}
}

// Take spends price, which is one token or more, if the bucket holds that much. If it holds
// less, Take succeeds with a probability of balance / price, for which coin must be uniform
// in [0, 1). The bucket then goes into debt, but never by more than one token. If Take
// returns false, it has changed nothing.
func (l *Ledger) Take(price Tokens, coin float64) bool {
	for {
		have := l.balance.Load()
		left := have - int64(price)
		if left < 0 && (have <= 0 || left < -int64(One) || coin*float64(price) >= float64(have)) {
			return false
		}
		if l.balance.CompareAndSwap(have, left) {
			l.spent.Add(int64(price))
			return true
		}
	}
}

// TakeAbove spends price if that leaves at least floor in the bucket.
func (l *Ledger) TakeAbove(price, floor Tokens) bool {
	for {
		have := l.balance.Load()
		if have-int64(price) < int64(floor) {
			return false
		}
		if l.balance.CompareAndSwap(have, have-int64(price)) {
			l.spent.Add(int64(price))
			return true
		}
	}
}

// Borrow records that the fleet has paid price for a retry.
func (l *Ledger) Borrow(price Tokens) {
	l.borrowed.Add(int64(price))
	l.spent.Add(int64(price))
}

// Lend takes what exceeds keep out of the bucket. It returns that as lent if wanted is set, and
// otherwise discards it.
func (l *Ledger) Lend(keep Tokens, wanted bool) Tokens {
	excess := l.trim(keep)
	if !wanted {
		l.cut.Add(int64(excess))
		return 0
	}
	l.lent.Add(int64(excess))
	return excess
}

// trim lowers the balance to floor, and returns by how much.
func (l *Ledger) trim(floor Tokens) Tokens {
	for {
		have := l.balance.Load()
		if have <= int64(floor) {
			return 0
		}
		if l.balance.CompareAndSwap(have, int64(floor)) {
			return Tokens(have) - floor
		}
	}
}

// Charge takes price out of the bucket for something that has been done anyway. It makes no debt of more than one token.
func (l *Ledger) Charge(price Tokens) {
	for {
		have := l.balance.Load()
		rest := max(have-int64(price), -int64(One))
		if l.balance.CompareAndSwap(have, rest) {
			l.spent.Add(have - rest)
			return
		}
	}
}

// GiveBack returns the price of a retry that was never sent. If the bucket was emptied
// after the price was taken, it is lost like the rest.
func (l *Ledger) GiveBack(price Tokens, burns uint64, limit Tokens) {
	if l.burns.Load() != burns {
		return
	}
	l.spent.Add(-int64(price))
	l.cut.Add(int64(price - l.add(price, limit)))
}

// Burn empties the bucket if burns has grown since the last call, and reports whether it
// had. burns counts how often the bucket had to be emptied. A debt remains, and so do up to keep tokens.
func (l *Ledger) Burn(burns uint64, keep Tokens) (burned Tokens, ok bool) {
	was := l.burns.Load()
	if burns <= was || !l.burns.CompareAndSwap(was, burns) {
		return 0, false
	}
	burned = l.trim(keep)
	l.burned.Add(int64(burned))
	return burned, true
}

// Burns returns the counter with which Burn last emptied the bucket.
func (l *Ledger) Burns() uint64 { return l.burns.Load() }

// Balance returns what the bucket holds, within [-1, limit].
func (l *Ledger) Balance() Tokens { return Tokens(l.balance.Load()) }
