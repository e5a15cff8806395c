package breaker

import (
	"cmp"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Takes reports whether an attempt that failed or was dimmed at another endpoint may be
// sent to this one.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Takes() bool { return b.record.Takes() }

// Needed counts a call that could be diverted from this endpoint.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Needed() { b.shared.Needed() }

// Planned returns false: members do not plan together any more which calls come from elsewhere. Each asks Takes.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Planned() bool { return false }

// Hasten lets the next call through as the probe before OpenTimeout has passed.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Hasten() bool { return b.record.Hasten() }

// Locate tells the cluster this process's zone, whether its home is another endpoint, and
// the capacity of this one.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) Locate(zone string, away bool, capacity float64) {
	b.record.User.Locate(model.Place{Zone: zone, Away: away, Capacity: capacity})
}

// LogTo records the state changes of a breaker without a cluster in a log.
//
// Deprecated: a failover.Group does this for you.
func (b *Breaker) LogTo(log *upstream.Log) { b.log = cmp.Or(b.log, log) }

// Ordered returns what an operator has ordered about where first attempts go: model.Drain,
// model.Prefer, or 0 for nothing.
//
// Deprecated: a failover.Group does this for you, and Status has the order.
func (b *Breaker) Ordered() model.OverrideKind {
	if o := b.shared.Advice().Routing; o != nil {
		return o.Kind
	}
	return 0
}
