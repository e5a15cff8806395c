package override

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Enforcer combines the cluster's advice about one endpoint with operators' orders into the
// advice in force. In the zero value there has been no order yet.
type Enforcer struct {
	orders model.Orders
	asOf   time.Duration // when orders.Admission came into force here
	offAt  time.Duration // the same of orders.Retries
	frozen *model.Advice // what was in force when a freeze began
	since  time.Duration // when the freeze began

	held  *model.Override // the last order that held phi below 1; nil when phi is back
	phi   model.Phi       // phi under that order
	ended time.Duration   // when that order ended
}

// freezeAtLast is how long a freeze waits until the member has heard verdicts.
const freezeAtLast = 15 * time.Second

// Enforce returns the advice in force. a is the cluster's advice.
func (x *Enforcer) Enforce(now time.Duration, a model.Advice, orders model.Orders) model.Advice {
	freeze := freezes(orders)
	if orders != x.orders {
		if !freeze || !freezes(x.orders) {
			x.frozen, x.since = nil, now // a freeze that follows a freeze keeps what was frozen
		}
		if orders.Admission != x.orders.Admission {
			x.asOf = now
		}
		if orders.Retries != x.orders.Retries {
			x.offAt = now
		}
		x.orders = orders
	}
	if freeze && x.frozen == nil {
		if a.Coordinated() || now-x.since >= freezeAtLast {
			frozen := a // a copy, because a would be allocated at each call
			x.frozen = &frozen
		} else { // a member that has just joined does not know yet what to freeze
			orders.Admission = nil
		}
	}
	was := a
	if x.frozen != nil {
		was = *x.frozen
	}
	is := orders.Apply(a, was, x.asOf)
	if is.RetriesOff != nil {
		is.RetriesOffAt = x.offAt
	}
	if orders.Admission == nil {
		return x.reopen(now, is)
	}
	if x.held = nil; is.Phi < model.PhiFull {
		x.held, x.phi, x.ended = orders.Admission, is.Phi, now
	}
	return is
}

func freezes(o model.Orders) bool { return o.Admission != nil && o.Admission.Kind == model.Freeze }

// Reopening reports whether an order that held back first attempts has ended and phi is still
// rising.
func (x *Enforcer) Reopening() bool { return x.held != nil }

const reopens = 5 // doublings from a thirty-second to 1

// reopen raises phi step by step after an order has held it down. Phi starts at its value under
// the order, at least a thirty-second, and doubles every second until it reaches the cluster's.
// Without this the load of all members would return at the same instant.
func (x *Enforcer) reopen(now time.Duration, a model.Advice) model.Advice {
	if x.held == nil {
		return a
	}
	if !x.held.Revoked { // an expired order counts as revoked too: it is not in force
		ended := *x.held
		ended.Revoked = true
		x.held = &ended
	}
	step := min(max(now-x.ended, 0)/time.Second, reopens)
	phi := model.Phi(min(uint32(max(x.phi, model.PhiFull/32))<<step, uint32(model.PhiFull)))
	if step == reopens || phi >= a.Phi {
		x.held = nil
		return a
	}
	a.Phi, a.Source, a.Override, a.AsOf, a.Evidence, a.Told = phi, model.SourceOperator, x.held, x.ended, model.Evidence{}, false
	return a
}
