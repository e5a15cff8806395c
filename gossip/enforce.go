package gossip

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/member"
	"github.com/murmuration-go/murmuration/internal/cluster/override"
	"github.com/murmuration-go/murmuration/internal/model"
)

// noteAdvice records advice that is about to be published, so that Health can show it before any
// call is refused because of it. It reports whether an endpoint has become restricted. Other
// changes can wait for the next tick, because each update of Health scans all endpoints.
func (d *driver) noteAdvice(all []member.Advice) (restricted bool) {
	for i := range all {
		a := &all[i]
		u := d.endpoint(a.Service, a.Endpoint)
		if u == nil {
			continue
		}
		restricted = restricted || a.InForce() && !u.advice.InForce()
		u.advice = a.Advice
	}
	return restricted
}

// advise records the cluster's advice for an endpoint and publishes it, subject to overrides.
func (d *driver) advise(now time.Duration, u *usedEndpoint, a *model.Advice) {
	u.advice = a
	d.enforce(now, u)
}

// enforceAll applies the overrides to all endpoints. It is called at once when the overrides change.
func (d *driver) enforceAll(now time.Duration) {
	d.c.applyShadowOverrides()
	for u := range d.endpoints {
		d.enforce(now, u)
	}
}

// refreshOverrides republishes the advice while overrides are in force or endpoints are ramping up
// after one, so that errors show the override's current age, and new routes inherit shadow mode.
func (d *driver) refreshOverrides(now time.Duration) {
	if len(d.c.overrides.active()) > 0 {
		d.enforceAll(now)
		return
	}
	for u := range d.endpoints {
		if u.enforcer != nil && u.enforcer.Reopening() {
			d.enforce(now, u)
		}
	}
}

func (d *driver) enforce(now time.Duration, u *usedEndpoint) {
	overrides := d.c.overrides.inForceAt(u.notes.Service.Service, u.ep.Name())
	if u.enforcer == nil {
		if overrides == (model.Overrides{}) {
			u.ep.Publish(*u.advice)
			if !u.advice.InForce() {
				u.advice = u.ep.Advice().Advised() // equal in value; healthy endpoints then keep one copy
			}
			return
		}
		u.enforcer = new(override.Enforcer)
	}
	advice := *u.advice
	if override.Freezes(overrides) && advice.OnlyCaller() {
		// An override suspends the concurrency limit, so a freeze keeps the share that it has let through.
		advice.AdmitRatio = min(advice.AdmitRatio, max(u.ep.SentRatio(now), minFrozenRatio))
	}
	u.ep.Publish(u.enforcer.Enforce(now, advice, overrides))
}

// minFrozenRatio leaves room for probes, as the admit ratio of the aggregators would.
const minFrozenRatio = model.AdmitAll / 32
