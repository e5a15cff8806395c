package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/model"
)

// noteAdvice records advice that is about to be published, so that Health can show it before any call
// is refused because of it. It reports whether calls to an endpoint begin to be held back. Everything
// else can wait for the next tick, because the watcher looks at all endpoints whenever it looks.
func (d *driver) noteAdvice(all []member.Advice) (news bool) {
	for i := range all {
		a := &all[i]
		u := d.endpoint(a.Service, a.Endpoint)
		if u == nil {
			continue
		}
		news = news || a.InForce() && !u.advice.InForce()
		u.advice = a.Advice
	}
	return news
}

// advise puts the cluster's advice in force, unless an operator has ordered something else.
func (d *driver) advise(now time.Duration, u *usedEndpoint, a *model.Advice) {
	u.advice = a
	d.enforce(now, u)
}

// enforceAll applies the operators' orders to all endpoints. It is called when the orders change.
func (d *driver) enforceAll(now time.Duration) {
	d.c.applyShadowOrders()
	for u := range d.endpoints {
		d.enforce(now, u)
	}
}

// enforceOrders renews the advice of endpoints under an order, so that refusals show how old the
// order is.
func (d *driver) enforceOrders(now time.Duration) {
	ordered := len(d.c.orders.active()) > 0
	for u := range d.endpoints {
		if ordered || u.orders != nil && u.orders.Reopening() {
			d.enforce(now, u)
		}
	}
}

func (d *driver) enforce(now time.Duration, u *usedEndpoint) {
	orders := d.c.orders.on(u.service, u.ep.Name())
	if u.orders == nil {
		if orders == (model.Orders{}) {
			u.ep.Publish(*u.advice)
			if !u.advice.InForce() {
				u.advice = u.ep.Advice().Given() // it says the same, and so there is one copy while all is well
			}
			return
		}
		u.orders = new(override.Enforcer)
	}
	u.ep.Publish(u.orders.Enforce(now, *u.advice, orders))
}
