package failover

import (
	"sync/atomic"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
	"github.com/murmuration-go/murmuration/internal/upstream/routing"
)

// This file has the state of one endpoint in a table.

// target is an endpoint in one endpointTable.
type target struct {
	*endpointInUse
	*endpointStats
	inFlight *upstream.InFlight // nil if it has no sibling to be compared with
	outcomes *outlier.Stats     // for outlier detection; nil if the group never had another endpoint

	hasOthers      bool        // the table has other endpoints
	standby        bool        // it is not among the preferred endpoints
	drained        bool        // by Group.Drain
	override       model.Route // the operator's routing override
	disabled       bool        // out of use, by Group.Drain or an operator
	frozenEjection model.Ratio // see endpointTable.freezeEjections

	spillover *spilloverLimiter // nil unless it has a Capacity and is not a preferred endpoint
}

// endpointStats holds the breaker and the statistics of an endpoint. It is carried over from table
// to table as long as the group has an endpoint of that name.
type endpointStats struct {
	health.Record
	group       *Group
	breaker     *breaker.Breaker
	tailLatency quantile.P95 // recorded only if calls are hedged
	history     routing.History
	errorStatus atomic.Int64 // of its last error; see statusOf

	server atomic.Pointer[internedServer] // nil until a call has an idempotency key

	// blamedForShedding is set if outlier detection holds its 429s against it. Its next failure
	// clears it, and it has no effect unless the endpoint is ejected.
	blamedForShedding atomic.Bool

	// downstreamEndsCalls is set if the last failure for which it alone blamed a dependency could not be retried.
	downstreamEndsCalls atomic.Bool

	freeProbes balancer.FreeProbes
	keyedCalls balancer.KeyedCalls
	nameHash   uint64 // the balancer.AffinityHash of its name
}

func (t *target) place() balancer.Place {
	return balancer.Place{Zone: t.Zone, Priority: t.Priority, Weight: t.weight() * t.warmup, Preferred: t.override == model.RouteHere, Off: t.disabled}
}

// forcedClosed reports whether an operator has forced the endpoint's breaker closed.
func (t *target) forcedClosed() bool {
	a := t.Advice()
	return a.InForce() && a.Override != nil && a.Override.Kind == inspect.ForceClosed
}

// restricted reports whether the cluster, an operator or the local concurrency limit restricts
// calls to the endpoint.
func (t *target) restricted() bool { return t.Advice().Degraded() || t.LimiterState().Limit > 0 }

// HasSpareCapacity reports whether the concurrency limit and the Capacity would admit another call.
func (t *target) HasSpareCapacity() bool {
	return t.HasCapacity(false) && (t.spillover == nil || t.checkSpillover() == nil)
}

// AwaitingResponse returns how many attempts in flight have no response yet, apart from long-lived ones.
func (t *target) AwaitingResponse() int {
	return max(t.inFlight.AwaitingResponse()-t.Shared.LongLived(), 0)
}
