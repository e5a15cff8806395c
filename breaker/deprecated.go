package breaker

import (
	"cmp"
	"context"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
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

// Attempt numbers for DoAttempt that do not denote a retry.
//
// Deprecated: only DoAttempt takes them. Call Do.
const (
	Diverted = health.Diverted // the attempt spills over from another endpoint
	First    = health.First    // only first attempts count as demand and can be throttled
)

// DoAttempt is like Do, for callers that number the attempts of a call themselves. n is First,
// Diverted, or higher than First for a retry, which is refused while retries are off.
//
// Deprecated: call Do, which recognises retries under retry.Do.
func (b *Breaker) DoAttempt(ctx context.Context, n int, fn func(context.Context) error) error {
	t := attempts.Of(ctx)
	return b.do(t.ShowClientDeadline(ctx), t, n, fn)
}

// FirstMode returns which retries the cluster allows for a call whose first attempt goes to this
// endpoint.
//
// Deprecated: call Retryable or Status.
func (b *Breaker) FirstMode() Mode { return b.shared.Advice().RetryMode() }

// InTrouble reports whether the cluster restricts calls to the endpoint, or an operator's override
// is in force.
//
// Deprecated: call Status.
func (b *Breaker) InTrouble() bool { return b.shared.Advice().InForce() }

// OwnPath reports whether only this member's network path to the endpoint is broken. That is the
// case if this breaker is not closed, although two aggregators have seen most attempts of other
// members succeed from before it opened until after.
//
// Deprecated: the breaker acts on this by itself. Call Status for its state.
func (b *Breaker) OwnPath() bool { return b.reportsOwnPath() }

// Failing returns approximately how many members have seen attempts at the endpoint fail in the
// last 0.5 s, or 0 if that is unknown.
//
// Deprecated: read Status.Failing.
func (b *Breaker) Failing() int { return b.shared.Advice().FailingMembers }
