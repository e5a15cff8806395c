// Package health implements passive health checking: it tracks an endpoint's health from the
// outcomes of this process's own attempts. An Attempt passes the admission checks (cluster advice,
// concurrency limit and local circuit breaker) and writes its outcome to the endpoint's Record. The
// breaker uses the Record to classify outcomes, and a failover group uses it to choose endpoints.
package health

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Record is one breaker's health record of its endpoint. It is safe for concurrent use after Open.
//
// A group creates the Record itself, and passes it to breaker.New as the Cluster. The breaker then
// shares the group's reference to the service, and takes no further slot in the cluster.
type Record struct {
	Service *upstream.Service // of the group; nil outside of one
	Group   Group             // nil outside of one

	// These fields are copied from the breaker's configuration.
	Timeout    atomic.Int64 // the attempt timeout, as a time.Duration
	Classifies bool         // Classify is set, so even a success must be classified
	Standalone bool         // no group and no cluster, but a concurrency limit of its own
	Hooked     bool         // Hooks.Refused is set

	Shared *upstream.Endpoint // process-wide counters and advice; nil if there are none
	User   *upstream.User     // reports this breaker's properties to Shared
	Breaker

	OnlyEndpoint atomic.Bool // its group has no other endpoint
	Streak       model.Streak
	Latency      quantile.Median // of the attempts that succeed
	Responses    ResponseTracker
	Losses       Losses
	nesting      nesting

	stalled atomic.Bool // an attempt has timed out on a new connection, as only the HTTP transport can tell

	lastFailure atomic.Pointer[failure]         // nil until an attempt has failed
	untimed     atomic.Pointer[untimedFailures] // nil until an attempt without any timeout has failed

	unreachedAt atomic.Int64 // when the last attempt failed to reach the endpoint; 0 if it did not fail
	bypassedAt  atomic.Int64 // when a call last went to another endpoint without asking the breaker
	cancelledAt atomic.Int64 // when a cancelled attempt last counted
	renewedAt   atomic.Int64 // when an attempt was last asked to use a new connection
}

// Group gives a Record access to the other endpoints of its group.
type Group interface {
	// HasAlternative reports whether another endpoint is healthy and has capacity for a call.
	HasAlternative() bool
}

// Breaker is the interface to the state machine of a circuit breaker.
type Breaker interface {
	upstream.LocalBreaker

	// Owner returns the name of the service, or else that of the endpoint.
	Owner() string

	// Enter asks the state machine to admit an attempt, and reports whether the attempt is the
	// probe. The Pass is nil if the state machine is bypassed.
	Enter(a *model.Advice, t *attempts.Terms, retry bool, now time.Duration) (p Pass, probe bool, refusal error)

	// Judge classifies an attempt, and records any pushback or cause chain in its error.
	Judge(Ending) model.Outcome

	// ThrottleError returns the error for an attempt that the advice refuses, and LimitError the
	// error for one that the concurrency limit refuses.
	ThrottleError(a *model.Advice, c criticality.Class, retry bool) error
	LimitError(now time.Duration, surge, retry bool) error

	// Refused reports a refusal to the hook and to the inbound request, if there is one. timeout is
	// how long the attempt could have taken.
	Refused(ctx context.Context, refusal error, r *attempts.Request, timeout time.Duration)

	// AddLastError makes a new rejection, which no call has seen yet, name the endpoint's last error.
	AddLastError(rejection error)

	// Made reports whether this breaker created the rejection.
	Made(rejection error) bool

	// Accepts reports whether the breaker admits spillover attempts.
	Accepts() bool

	// FailsFast reports whether the breaker was opened by attempts that could not connect, and no
	// early probe has timed out since. A probe then costs almost nothing.
	FailsFast() bool

	// Hasten admits the next call as the probe before OpenTimeout has passed, for callers that have
	// no other endpoint. It returns false and changes nothing unless the local rules, not advice,
	// have kept the breaker open for 0.5 s, or less if the endpoint refuses connections. That time
	// doubles with each early probe that times out, up to OpenTimeout.
	//
	// paced is for callers that set the pace of probes themselves, such as a wait queue. They need not
	// wait, unless the last probe has timed out.
	Hasten(paced bool) bool

	// MinOpen returns model.BreakerRules.MinOpen, which Hasten leaves to its callers.
	MinOpen() time.Duration
}

// Pass is the permission of a state machine for an attempt.
type Pass interface {
	// Succeeded and End report the outcome of the attempt, after the limiter has recorded it.
	// spread is any number that varies between calls.
	Succeeded(spread uint32)
	End(o model.Outcome, r attempts.Result, now time.Duration)
}

// CoordService implements upstream.Cluster.
func (r *Record) CoordService(string) coord.Service { return r.Service }

// Open connects the record to its breaker and to the shared state, which may be nil.
func (r *Record) Open(shared *upstream.Endpoint, b Breaker) {
	r.Shared, r.Breaker = shared, b
	r.User = shared.Join(b)
}

// Indispensable reports whether no other endpoint could take the calls, and the program has not
// asked the breaker to stay open nevertheless.
func (r *Record) Indispensable() bool { return r.OnlyEndpoint.Load() && r.MinOpen() == 0 }

// Advice returns the advice in force.
func (r *Record) Advice() *model.Advice { return r.Shared.Advice() }

// LimiterState returns the state of the concurrency limiter.
func (r *Record) LimiterState() limiter.State { return r.Shared.LimiterState(clock.Now()) }

// Unresponsive reports whether the limiter considers the endpoint unresponsive.
func (r *Record) Unresponsive() bool {
	return !r.Shared.LimiterHealthy() && r.LimiterState().Unresponsive
}

// HasCapacity reports whether the concurrency limit would admit one more first attempt or retry.
func (r *Record) HasCapacity(retry bool) bool {
	return r.Shared.HasCapacity(clock.Now(), r.Advice(), upstream.Request{Retry: retry})
}

// AcceptsSpillover reports whether the endpoint would admit an attempt that failed or was refused
// at the caller's preferred endpoint. It counts and reserves nothing.
func (r *Record) AcceptsSpillover() bool { return r.HasCapacity(false) && r.Accepts() }

// NoRetry returns the error for a retry that the concurrency limit refuses.
func (r *Record) NoRetry() error { return r.LimitError(clock.Now(), false, true) }

// BypassedAt returns when Attempt.Bypass was last called, or 0.
func (r *Record) BypassedAt() time.Duration { return time.Duration(r.bypassedAt.Load()) }

// Reached records whether an attempt reached the endpoint. It did not if the name does not resolve
// or the connection was refused.
func (r *Record) Reached(is bool) {
	if !is {
		r.unreachedAt.Store(int64(clock.Now()))
	} else if r.Unreached() {
		r.unreachedAt.Store(0)
	}
}

// Unreached reports whether the last attempt did not reach the endpoint.
func (r *Record) Unreached() bool { return r.unreachedAt.Load() != 0 }

// RecentlyUnreached is Unreached limited to the last minute. After that the endpoint may be back,
// and its recovery would go unnoticed if calls kept skipping it.
func (r *Record) RecentlyUnreached() bool {
	at := r.unreachedAt.Load()
	return at != 0 && clock.Now()-time.Duration(at) < time.Minute
}

// Clean reports whether the last attempts reached the endpoint and succeeded.
func (r *Record) Clean() bool { return r.Streak.Clean() && !r.Unreached() }

// DuplicateCancel reports whether an attempt was cancelled so soon after the last counted
// cancellation that no response was due in between. A user who closes a page with a dozen slow
// charts is one event, not a dozen consecutive failures. This also keeps an untrusted client from
// fabricating a streak of failures between two requests of other clients.
//
// After maxCancellations counted cancellations without a response in between, every cancellation
// counts.
func (r *Record) DuplicateCancel() bool {
	if r.abandoned() {
		return false
	}
	last, now := r.cancelledAt.Load(), int64(clock.Now())
	if last != 0 && now-last < int64(r.Responses.Gap()) || !r.cancelledAt.CompareAndSwap(last, now) {
		return true
	}
	r.Responses.cancellations.Add(1)
	return false
}

// maxCancellations is how often callers must have cancelled overdue attempts, at separate times and
// without any response in between, before the endpoint counts as unresponsive.
const maxCancellations = 3

// abandoned reports whether callers keep cancelling because the endpoint is unresponsive.
func (r *Record) abandoned() bool { return r.Responses.cancellations.Load() >= maxCancellations }

// Losses deduplicates lost connections to an endpoint. The zero Losses is ready to use, and safe
// for concurrent use.
type Losses struct{ at atomic.Int64 }

// IsNew records that an attempt lost a connection that it had held since the given time. It returns
// false if another attempt has reported a loss after that time. When a load balancer is replaced, a
// dozen requests fail together, but they are one event and not a dozen consecutive failures. An
// endpoint that loses every connection is still detected by the attempts that start later.
func (l *Losses) IsNew(since time.Duration) bool {
	for {
		last := l.at.Load()
		if last != 0 && since <= time.Duration(last) {
			return false
		}
		if l.at.CompareAndSwap(last, int64(clock.Now())) {
			return true
		}
	}
}
