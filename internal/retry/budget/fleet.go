package budget

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// This file connects a Budget to the fleet's retry budget. While the budget is pooled, most of its
// bucket is a reserve that it spends only if the aggregators cannot be reached. What it earns
// beyond the bucket is lent to the fleet. Tokens therefore move between members, but none is
// created. A member that falls back to its reserve adds up to 21 tokens to the fleet's burst.

// Fleet is the source of the tokens that other members have earned. Package retryshare implements
// it.
type Fleet interface {
	// Borrow takes tokens that the aggregators have already granted, and reports whether there were
	// enough.
	Borrow(now time.Duration, price Tokens) bool

	// Request asks the aggregators for tokens. It returns a channel that is closed once they have
	// responded or timed out, or nil if a request is useless at present.
	Request(now time.Duration, price Tokens) <-chan struct{}

	// Deny records a retry that could not be paid for.
	Deny(price Tokens)

	// Stats returns the state of the fleet's budget, how many requests this member has sent, and
	// how many of them were not granted in full.
	Stats(now time.Duration) (f inspect.FleetBudget, asked, short uint64)
}

// Sharer registers the settings of one user of a service's Budget. Package upstream implements it,
// and decides whose settings are in force.
type Sharer interface {
	ShareBudget(*Budget, Rules, *Hooks)
}

// Join sets the budget's Fleet. The budget follows local rules until Pool is called.
func (b *Budget) Join(f Fleet) { b.fleet.Store(&f) }

// Pool makes the budget a part of the fleet's budget. It may spend own tokens of its bucket without
// asking, and collects up to surplus tokens for the next call of Lend.
func (b *Budget) Pool(own, surplus Tokens) {
	if b.shared.ClusterSize() == nil {
		surplus = 0
	}
	b.own.Store(int64(own))
	b.surplus.Store(int64(surplus))
}

// Unpool makes the budget follow local rules.
func (b *Budget) Unpool() {
	if b.surplus.Swap(0) != 0 {
		b.bucket.Lend(b.size(), false)
	}
}

// Pooled reports whether the budget is a part of the fleet's budget. It is false in shadow mode.
func (b *Budget) Pooled() bool { return b.surplus.Load() > 0 && b.shared.ClusterSize() != nil }

// Reserve returns how many tokens of the bucket cannot be spent at present.
func (b *Budget) Reserve() Tokens {
	switch r := b.rules.Load(); {
	case !b.Pooled():
		return 0
	case r.perSecond > 0: // only the aggregators can enforce that for the fleet
		return b.limit()
	case r.given.Burst != 0 && !r.hasDefaultBurst(): // the user has set how many tokens each process may spend at once
		return 0
	}
	return max(b.size()-Tokens(b.own.Load()), 0)
}

// Lend gives the tokens that exceed the bucket's size to the fleet.
func (b *Budget) Lend(now time.Duration) {
	if b.surplus.Load() == 0 {
		return
	}
	mode := b.shared.Mode()
	if b.InOutage() {
		mode = inspect.RetryNone
	}
	b.bucket.Refill(now, b.baseRate(now, mode), b.limit())
	lent := b.bucket.Lend(b.size(), mode != inspect.RetryNone && b.Pooled())
	if h := b.hooks.Load(); lent > 0 && h != nil {
		h.Lent(lent)
	}
}

// InOutage reports whether the shared circuit breakers of all endpoints are open. No retry is paid
// for then.
func (b *Budget) InOutage() bool {
	_, down := b.coordinator.Outage()
	return down
}

// takePooled is Take for a budget that is pooled.
func (b *Budget) takePooled(now time.Duration, t Token) (Token, bool) {
	switch {
	case b.InOutage():
	case b.bucket.TakeAbove(t.price, b.Reserve()):
		return t, true
	case (*b.fleet.Load()).Borrow(now, t.price):
		b.bucket.Borrow(t.price)
		t.source = Borrowed
		if h := b.hooks.Load(); h != nil {
			h.Borrowed(t.price)
		}
		return t, true
	}
	return Token{}, false
}

// Request asks the fleet for the price of a retry; see Fleet. Call Take again after the response.
func (b *Budget) Request(now time.Duration, w Retry) <-chan struct{} {
	if !b.Pooled() || b.InOutage() {
		return nil
	}
	return (*b.fleet.Load()).Request(now, w.price())
}

// TakeReserve pays for a retry from the reserve, because the aggregators have not responded in
// time.
func (b *Budget) TakeReserve(now time.Duration, w Retry) (Token, bool) {
	t := Token{drains: b.bucket.Drains(), price: w.price(), source: Held}
	return t, !b.InOutage() && b.bucket.TakeAbove(t.price, 0) && b.withinRate(now, t)
}

// shortageGap is the time without a denied retry after which a shortage of tokens has ended.
const shortageGap = 2 * time.Second

// MayDefer reports whether a retry that the fleet has denied may wait for a token. In each shortage,
// as many retries may wait as the reserve would have paid for without a cluster. The others fail at
// once, so that a lasting shortage adds no latency.
func (b *Budget) MayDefer(now time.Duration) bool {
	if now-time.Duration(b.lastShortage.Swap(int64(now))) > shortageGap {
		b.deferrals.Store(0)
	}
	return !b.Hard() && Of(float64(b.deferrals.Add(1))) <= b.Reserve()
}

// Deny records a retry that could not be paid for, so that the fleet knows of the demand.
func (b *Budget) Deny(w Retry) {
	if b.Pooled() {
		(*b.fleet.Load()).Deny(w.price())
	}
}

// FleetStats returns the result of Fleet.Stats, or zeros if there is no Fleet.
func (b *Budget) FleetStats(now time.Duration) (f inspect.FleetBudget, asked, short uint64) {
	if fleet := b.fleet.Load(); fleet != nil {
		return (*fleet).Stats(now)
	}
	return f, 0, 0
}
