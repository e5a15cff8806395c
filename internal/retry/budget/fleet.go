package budget

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// This file is an Account's part in the fleet's retry budget. While the account is pooled, most of
// its bucket is a reserve that it spends only if the stewards cannot be reached. What it earns beyond
// the bucket is lent to the fleet. Tokens therefore move between members, but none is created.

// Fleet is the source of the tokens that other members have earned. Package retryshare implements it.
type Fleet interface {
	// Borrow takes tokens that the stewards have already granted, and reports whether there were enough.
	Borrow(now time.Duration, price Tokens) bool

	// Request asks the stewards for tokens. It returns a channel that is closed once they have answered
	// or failed to, or nil if asking is useless at present.
	Request(now time.Duration, price Tokens) <-chan struct{}

	// Deny records a retry that could not be paid for.
	Deny(price Tokens)

	// Figures returns the state of the fleet's budget, how many requests this member has sent, and how
	// many of them were not granted in full.
	Figures(now time.Duration) (f coord.FleetBudget, asked, short uint64)
}

// AccountKey is the key under which a service's Account is attached to it; see coord.Service.
type AccountKey struct{}

// Join sets the account's Fleet. The account follows local rules until Pool is called.
func (a *Account) Join(f Fleet) { a.fleet.Store(&f) }

// Pool makes the account a part of the fleet's budget. It may spend own tokens of its bucket without
// asking, and collects up to surplus tokens for the next call of Lend.
func (a *Account) Pool(own, surplus Tokens) {
	if a.shared.Company() == nil {
		surplus = 0
	}
	a.own.Store(int64(own))
	a.surplus.Store(int64(surplus))
}

// Unpool makes the account follow local rules.
func (a *Account) Unpool() {
	if a.surplus.Swap(0) != 0 {
		a.ledger.Lend(a.size(), false)
	}
}

// Pooled reports whether the account is a part of the fleet's budget. It is not in shadow mode.
func (a *Account) Pooled() bool { return a.surplus.Load() > 0 && a.shared.Company() != nil }

// Reserve returns how many tokens of the bucket cannot be spent at present.
func (a *Account) Reserve() Tokens {
	switch r := a.rules.Load(); {
	case !a.Pooled():
		return 0
	case r.perSecond > 0: // only the stewards can keep the fleet to that
		return a.limit()
	case r.burst != 0: // the program has said how many tokens each process may spend at once
		return 0
	}
	return max(a.size()-Tokens(a.own.Load()), 0)
}

// Lend takes the tokens that exceed the bucket out of the account, and gives them to the fleet.
func (a *Account) Lend(now time.Duration) {
	if a.surplus.Load() == 0 {
		return
	}
	mode := a.shared.Mode()
	if a.InOutage() {
		mode = coord.RetryNone
	}
	a.ledger.Mint(now, a.rate(now, mode), a.limit())
	lent := a.ledger.Lend(a.size(), mode != coord.RetryNone && a.Pooled())
	if lent > 0 && a.Lent != nil {
		a.Lent(lent)
	}
}

// InOutage reports whether the shared circuit breakers of all endpoints are open. No retry is paid for then.
func (a *Account) InOutage() bool {
	_, down := a.coordinator.Outage()
	return down
}

// takePooled is Take for an account that is pooled.
func (a *Account) takePooled(now time.Duration, t Token) (Token, bool) {
	switch {
	case a.InOutage():
	case a.ledger.TakeAbove(t.price, a.Reserve()):
		return t, true
	case (*a.fleet.Load()).Borrow(now, t.price):
		a.ledger.Borrow(t.price)
		if t.source = Borrowed; a.Borrowed != nil {
			a.Borrowed(t.price)
		}
		return t, true
	}
	return Token{}, false
}

// Request asks the fleet for the price of a retry; see Fleet. Call Take again after the answer.
func (a *Account) Request(now time.Duration, w Want) <-chan struct{} {
	if !a.Pooled() || a.InOutage() {
		return nil
	}
	return (*a.fleet.Load()).Request(now, w.price())
}

// TakeReserve pays for a retry from the reserve, because the stewards have not answered in time.
func (a *Account) TakeReserve(now time.Duration, w Want) (Token, bool) {
	t := Token{burns: a.ledger.Burns(), price: w.price(), source: Held}
	return t, !a.InOutage() && a.ledger.TakeAbove(t.price, 0) && a.withinRate(now, t)
}

// Deny records a retry that could not be paid for, so that the fleet knows of the demand.
func (a *Account) Deny(w Want) {
	if a.Pooled() {
		(*a.fleet.Load()).Deny(w.price())
	}
}

// Figures returns those of the Fleet, or zeros if there is none.
func (a *Account) Figures(now time.Duration) (f coord.FleetBudget, asked, short uint64) {
	if fleet := a.fleet.Load(); fleet != nil {
		return (*fleet).Figures(now)
	}
	return f, 0, 0
}
