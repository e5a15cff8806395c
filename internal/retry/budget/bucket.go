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

// Bucket is a token bucket. It is safe for concurrent use and takes no lock. Earning into a full
// bucket costs a single read.
type Bucket struct {
	balance    atomic.Int64 // Tokens
	refilledAt atomic.Int64 // the base rate has been added up to this time
	drains     atomic.Uint64

	start                              Tokens
	earned, minted, spent, burned, cut atomic.Int64 // Tokens
	lent, borrowed                     atomic.Int64 // Tokens
}

// init sets the balance of a new bucket.
func (b *Bucket) init(now time.Duration, balance Tokens) {
	b.start = balance
	b.balance.Store(int64(balance))
	b.refilledAt.Store(int64(now))
}

// Totals accounts for all tokens of a bucket since it was created:
//
//	balance = Start + Earned + Minted + Borrowed - Spent - Lent - Burned - Cut
//
// If other goroutines change the bucket while it is read, each number is right by itself, but they
// may not add up.
type Totals struct {
	Start  Tokens
	Earned Tokens // by first attempts and successes
	Minted Tokens // added at the base rate
	Spent  Tokens // on retries, less refunds
	Burned Tokens // drained by the cluster's verdicts
	Cut    Tokens // refunded but did not fit, or lost when the limit fell

	Lent, Borrowed Tokens // to and from the fleet
}

// Totals returns the totals so far.
func (b *Bucket) Totals() Totals {
	return Totals{
		Start: b.start, Earned: Tokens(b.earned.Load()), Minted: Tokens(b.minted.Load()),
		Spent: Tokens(b.spent.Load()), Burned: Tokens(b.burned.Load()), Cut: Tokens(b.cut.Load()),
		Lent: Tokens(b.lent.Load()), Borrowed: Tokens(b.borrowed.Load()),
	}
}

// Balance returns the balance that the totals imply.
func (t *Totals) Balance() Tokens {
	return t.Start + t.Earned + t.Minted + t.Borrowed - t.Spent - t.Lent - t.Burned - t.Cut
}

// add puts tokens into the bucket, up to a balance of limit, and returns how many fitted.
// It cuts a balance that is already above the limit.
func (b *Bucket) add(tokens, limit Tokens) (in Tokens) {
	for {
		have := b.balance.Load()
		want := min(have+int64(tokens), int64(limit))
		if have == want || b.balance.CompareAndSwap(have, want) {
			if in = Tokens(want - have); in < 0 {
				b.cut.Add(int64(-in))
				in = 0
			}
			return in
		}
	}
}

// holds reports whether the balance equals tokens. For a full bucket, this check saves a
// call of Earn.
func (b *Bucket) holds(tokens Tokens) bool { return b.balance.Load() == int64(tokens) }

// Earn adds the tokens that an attempt has earned, up to a balance of limit.
func (b *Bucket) Earn(tokens, limit Tokens) {
	if in := b.add(tokens, limit); in > 0 {
		b.earned.Add(int64(in))
	}
}

// Refill adds the base rate for the time since the last Refill, in tokens per second and up to a
// balance of limit. A rate of zero only moves the clock forward.
//
// Amounts are rounded down, because the base rate is an upper limit. A time too short to add
// anything is left for the next Refill.
func (b *Bucket) Refill(now time.Duration, rate float64, limit Tokens) {
	since := b.refilledAt.Load()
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
	if !b.refilledAt.CompareAndSwap(since, int64(now)) {
		return // another goroutine is refilling for this time
	}
	if add > 0 {
		b.minted.Add(int64(b.add(add, limit)))
	}
}

// Take spends price, which is one token or more, if the bucket holds that much. If it holds less,
// Take succeeds with a probability of balance / price, for which random must be uniform in [0, 1).
// The bucket then goes into debt, but never by more than one token. If Take returns false, it has
// changed nothing.
func (b *Bucket) Take(price Tokens, random float64) bool {
	for {
		have := b.balance.Load()
		left := have - int64(price)
		if left < 0 {
			if have <= 0 || left < -int64(One) {
				return false // The debt would be too large.
			}
			if random*float64(price) >= float64(have) {
				return false
			}
		}
		if b.balance.CompareAndSwap(have, left) {
			b.spent.Add(int64(price))
			return true
		}
	}
}

// TakeAbove spends price if that leaves at least floor in the bucket.
func (b *Bucket) TakeAbove(price, floor Tokens) bool {
	for {
		have := b.balance.Load()
		if have-int64(price) < int64(floor) {
			return false
		}
		if b.balance.CompareAndSwap(have, have-int64(price)) {
			b.spent.Add(int64(price))
			return true
		}
	}
}

// Borrow records that the fleet has paid price for a retry.
func (b *Bucket) Borrow(price Tokens) {
	b.borrowed.Add(int64(price))
	b.spent.Add(int64(price))
}

// Lend removes the tokens above keep from the bucket. If wanted is set, it counts them as lent and
// returns them. Otherwise it discards them.
func (b *Bucket) Lend(keep Tokens, wanted bool) Tokens {
	excess := b.trim(keep)
	if !wanted {
		b.cut.Add(int64(excess))
		return 0
	}
	b.lent.Add(int64(excess))
	return excess
}

// trim lowers the balance to floor, and returns by how much.
func (b *Bucket) trim(floor Tokens) Tokens {
	for {
		have := b.balance.Load()
		if have <= int64(floor) {
			return 0
		}
		if b.balance.CompareAndSwap(have, int64(floor)) {
			return Tokens(have) - floor
		}
	}
}

// Charge spends price for an attempt that has already been sent. The debt never exceeds one token.
func (b *Bucket) Charge(price Tokens) {
	for {
		have := b.balance.Load()
		rest := max(have-int64(price), -int64(One))
		if b.balance.CompareAndSwap(have, rest) {
			b.spent.Add(have - rest)
			return
		}
	}
}

// Refund returns the price of a retry that was never sent. If the bucket has been drained since the
// price was taken, the refund is lost like the other tokens.
func (b *Bucket) Refund(price Tokens, drains uint64, limit Tokens) {
	if b.drains.Load() != drains {
		return
	}
	b.spent.Add(-int64(price))
	b.cut.Add(int64(price - b.add(price, limit)))
}

// Drain empties the bucket if drains, the number of verdicts that have demanded it, has grown since
// the last call. It reports whether it has. A debt remains, and so do up to keep tokens.
func (b *Bucket) Drain(drains uint64, keep Tokens) (burned Tokens, ok bool) {
	was := b.drains.Load()
	if drains <= was || !b.drains.CompareAndSwap(was, drains) {
		return 0, false
	}
	burned = b.trim(keep)
	b.burned.Add(int64(burned))
	return burned, true
}

// Drains returns the counter with which Drain last emptied the bucket.
func (b *Bucket) Drains() uint64 { return b.drains.Load() }

// Balance returns what the bucket holds, within [-1, limit].
func (b *Bucket) Balance() Tokens { return Tokens(b.balance.Load()) }
