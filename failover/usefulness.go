package failover

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// This file keeps an endpoint that only returns errors, such as 401 or 404, from displacing one that
// serves the calls.

const (
	// After a doubtful error, the other attempt of a hedged call may go on for graceTails times its tail
	// latency, and at least for minGrace. It gets that for each denial in a row, up to maxGraceSteps.
	graceTails    = 4
	minGrace      = 500 * time.Millisecond
	maxGraceSteps = 20
)

// recordError records an error that is not the fault of t.
func (t *target) recordError(o *outcome, r *attempts.Result) {
	t.usefulness.Erred(o.Proper())
	t.denies.Store(r.Mark.Denied)
	t.errorStatus.Store(statusOf(r))
	t.erredAt.Store(int64(o.ended))
	if r.Mark.Unprepared {
		t.Evidence.AddUnprepared(o.ended)
	}
	for _, other := range t.group.table.Load().targets {
		if other.MinOpen() == 0 && t.usefulness.ServesNothing(&other.usefulness) {
			other.Hasten(true) // bypass still spares the calls that a probe would cost.
		}
	}
}

// grpcError matches *failovergrpc.StatusError without importing gRPC.
type grpcError interface {
	error
	GRPCCode() uint32
}

// statusOf returns the gRPC code or the HTTP status of an attempt's error, or 0 if it has none.
func statusOf(r *attempts.Result) int64 {
	if e, ok := attempts.FindError[grpcError](r.Err); ok {
		return int64(e.GRPCCode())
	}
	return int64(r.Mark.HTTPStatus)
}

// deniesCallsOf reports whether t refuses all calls, although the other endpoint used to serve them.
func (t *target) deniesCallsOf(other *endpointStats) bool {
	return t.denies.Load() && t.usefulness.ServesNothing(&other.usefulness)
}

// servesNothingInPlaceOf reports whether t returns only errors, unlike the other endpoint. Errors from before
// the other's last success are not enough, because t may have got no call since it was repaired.
func (t *target) servesNothingInPlaceOf(other *target, now time.Duration) bool {
	if other.Evidence.SucceededWithin(now-time.Duration(t.erredAt.Load()), now) {
		return false
	}
	return t.usefulness.ServesNothing(&other.usefulness)
}

// errsLike reports whether the error at t is a single one of a working endpoint, and the other endpoint
// has recently returned the same status. A 404 is then most likely the right response, however rare it is.
func (t *target) errsLike(other *target, now time.Duration) bool {
	if t.usefulness.Streak() > 1 {
		return false
	}
	if !t.usefulness.ServedWithin(workingServerWithin, now) {
		return false
	}
	if other.usefulness.ErrorShare() == 0 {
		return false
	}
	status := t.errorStatus.Load()
	if status == 0 { // The program's own errors may differ in any way.
		return false
	}
	return other.errorStatus.Load() == status
}

// graceFor returns how long a hedged call's attempt at other may go on after a final error at t.
func (t *target) graceFor(ctx context.Context, other *target) time.Duration {
	if !t.usefulness.Doubtful(&other.usefulness) {
		return 0
	}
	now := clock.Now()
	grace := max(minGrace, graceTails*other.Evidence.Tail())
	if t.denies.Load() {
		grace *= time.Duration(min(t.usefulness.Streak(), maxGraceSteps))
	} else if t.errsLike(other, now) {
		return 0
	} else if !other.Evidence.SucceededWithin(workingServerWithin, now) {
		return 0
	}
	if deadline, ok := ctx.Deadline(); ok {
		grace = min(grace, time.Until(deadline)/2) // The error may be the right response.
	}
	return grace
}
