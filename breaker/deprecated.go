package breaker

import (
	"cmp"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Takes reports whether the endpoint accepts spillover: an attempt that failed or was throttled at
// another endpoint.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Takes() bool { return b.record.AcceptsSpillover() }

// Needed counts a call that could be diverted from this endpoint.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Needed() { b.shared.CountSpilloverDemand() }

// Planned always returns false. Each member decides on spillover by itself; see Takes.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Planned() bool { return false }

// Hasten lets the next call through as the probe before OpenTimeout has passed.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Hasten() bool { return b.record.Hasten(false) }

// Locate reports to the cluster this process's zone, whether it prefers another endpoint, and the
// capacity of this one.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Locate(zone string, away bool, capacity float64) {
	b.record.User.Locate(model.Place{Zone: zone, Spillover: away, Capacity: capacity})
}

// LogTo records the state changes of a breaker without a cluster in a log.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) LogTo(log *upstream.Log) { b.log = cmp.Or(b.log, log) }

// Ordered returns the kind of the routing override in force: model.Drain, model.Prefer, or 0 if
// there is none.
//
// Deprecated: a failover.Group does this for you, and Status.Routing has the override.
func (b *Breaker) Ordered() model.OverrideKind {
	if o := b.shared.Advice().Routing; o != nil {
		return o.Kind
	}
	return 0
}
