package retry

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/model/coord"
)

// Call is the state of one call under a Policy, for a program that makes the attempts itself. A Call
// is not safe for concurrent use.
//
//	c := retry.Begin(&policy)
//	c.FirstTry(retry.ModeAll) // or later, if the first attempt may be refused
//	for {
//		err := attempt(c.Number())
//		if err == nil {
//			c.Succeeded()
//			return nil
//		}
//		if !c.Next(ctx, err, retry.Route{}) {
//			return c.Err()
//		}
//	}
//
// Deprecated: use Do, Value or a failover.Group.
type Call struct {
	policy    *Policy
	loop      call.Loop
	unreached error // of an attempt that another endpoint may take over
	hung      bool
}

// Begin starts a call.
//
// Deprecated: use Do, Value or a failover.Group.
func Begin(p *Policy) Call { return Call{policy: p} }

// Begin starts a call in place, which saves a copy. c must be the zero Call.
func (c *Call) Begin(p *Policy) { c.policy = p }

// FirstTry records that the first attempt of the call is being sent, or has been sent, for which
// the budget earns a fraction of a token. mode is the cluster's retry mode for the endpoint; under
// ModeNone the budget earns nothing. Do not call FirstTry for an attempt that was refused.
//
// Calling it again has no effect, because a first attempt may go to several endpoints until it has
// reached one.
func (c *Call) FirstTry(mode Mode) { c.policy.Budget.core().Earn(&c.loop.Count, mode, false) }

// FirstTryFor is FirstTry for a call that is made with the context ctx. If ctx belongs to another
// retry (see WithPrevious), the budget earns nothing and spends a token: to the endpoint, this
// attempt is a retry too.
func (c *Call) FirstTryFor(ctx context.Context, mode Mode) {
	c.policy.Budget.core().Earn(&c.loop.Count, mode, attempts.Of(ctx).InRetry())
}

// Number returns the number of the current attempt, starting at 1.
func (c *Call) Number() int { return c.loop.Number() }

// Try returns the number of the current attempt without counting those that another
// endpoint took over because they had not reached theirs. It is 1 for what is still a first
// attempt.
func (c *Call) Try() int { return c.loop.Try() }

// Unreached records that the current attempt failed with err before it reached its
// endpoint, and that another endpoint is to take it over at once. Taken confirms that one
// did.
func (c *Call) Unreached(err error) { c.unreached = err }

// Untaken returns the error passed to Unreached if no endpoint has taken the attempt over
// since, and nil otherwise. Pass that error to Next like any other.
func (c *Call) Untaken() error {
	err := c.unreached
	c.unreached = nil
	return err
}

// Taken records that an attempt is being sent. If the attempt before it did not reach its
// endpoint, that one costs no token and does not count towards MaxAttempts.
func (c *Call) Taken() {
	if err := c.Untaken(); err != nil {
		c.record(context.Background(), err)
		c.loop.Begin(&call.Step{Do: call.Move, TakesOver: true})
		c.loop.Sending()
	}
}

// Sent returns how many attempts were sent.
func (c *Call) Sent() int { return int(c.loop.Sent) }

// Succeeded ends the call after a successful attempt, which may earn tokens; see Budget.
func (c *Call) Succeeded() { c.loop.Succeeded(c.policy.Budget.core().Core()) }

// Route describes where a retry would go.
//
// Deprecated: use a failover.Group to choose among endpoints.
type Route struct {
	// Mode says which retries the cluster allows to the endpoint. Under ModeNone there is
	// no retry, and Off becomes the Stop of the call's Error, or ErrRetriesOff if Off is
	// nil.
	Mode Mode
	Off  error
	// Latency is how long the endpoint typically takes, or 0 if unknown.
	Latency time.Duration
	// Pushback is how long all members pause their retries to the endpoint because it asked
	// two of them to, for example by Retry-After. The retry comes some time after the
	// pause. First attempts do not wait.
	Pushback time.Duration
	// Failing is how many members see the endpoint fail, or 0 if unknown. The more there
	// are, the further their retries are spread over time.
	Failing int
	// Silent means that the endpoint is unresponsive. The backoff delay is then longer, up to twice
	// the attempt timeout.
	Silent bool
	// Elsewhere means that the retry goes to another endpoint than the one that failed. A delay
	// that the failed endpoint has requested (see After) then does not apply.
	Elsewhere bool
	// Endpoint is the name of the endpoint, or empty if the retry could go to any. A retry that the
	// Budget denies is recorded under this name.
	Endpoint string
	// Turn means that the retry fails over to another endpoint, and that only the budget limits how
	// much may go there. One such retry per second needs no token. Otherwise a client that calls
	// too rarely to earn tokens could not leave an endpoint that is down.
	Turn bool
	// AwaitToken means that the retry may wait if the fleet's budget has no token at present.
	AwaitToken bool
	// AwaitRecovery, if not nil, means that the retry of a timed-out attempt may wait while the
	// shared circuit breaker is open, for as long as KeepWaiting returns true.
	AwaitRecovery interface{ KeepWaiting() bool }
}

func (r Route) core() call.Route {
	return call.Route{
		Endpoint: r.Endpoint, Mode: r.Mode, Off: r.Off, Latency: r.Latency, Pushback: r.Pushback, Failing: r.Failing,
		MissingResponses: r.Silent, Moves: r.Elsewhere, Failover: r.Turn,
	}
}

// Hung records that the current attempt has timed out, although its error does not show that.
func (c *Call) Hung() { c.hung = true }

// started returns the loop, with the limits that apply in ctx.
func (c *Call) started(ctx context.Context) *call.Loop {
	c.loop.Start(new(c.policy.core()), attempts.Of(ctx))
	return &c.loop
}

// record ends the current attempt with err.
func (c *Call) record(ctx context.Context, err error) {
	r := attempts.Classify(ctx, err, false, c.policy.Retryable)
	r.Late = c.hung
	c.hung = false
	c.started(ctx).Failed(clock.Now(), &r, &call.Condition{})
}

// Next takes the error of the current attempt and decides whether to make another one. If
// so, it waits until it is time for that attempt and returns true. If not, it returns false:
// the call has ended, and Err returns its error.
//
// If err has a method NotSent() bool that returns true, the attempt was refused and never sent.
// Next then refunds its token and ends the call.
func (c *Call) Next(ctx context.Context, err error, to Route) bool {
	ctx = attempts.Of(ctx).ShowClientDeadline(ctx)
	if attempts.NotSent(err) {
		c.Failed(ctx, err)
		return false
	}
	c.record(ctx, err)
	c.loop.Limits.KeepTrying = false
	if !to.AwaitToken {
		c.loop.Limits.TokenWait = 0
	}
	return c.loop.Next(ctx, clock.Now(), func() {
		if to.AwaitRecovery == nil || !to.AwaitRecovery.KeepWaiting() {
			c.loop.Limits.HangWait = 0
		}
		c.loop.View = call.View{Next: call.Again, Route: to.core()}
	}, nil) != call.Fail
}

// Outlast is for a call whose first attempt a breaker has rejected with err. It waits as Do would,
// and reports whether the attempt should be made again.
func (c *Call) Outlast(ctx context.Context, err error) bool {
	ctx = attempts.Of(ctx).ShowClientDeadline(ctx)
	if !attempts.NotSent(err) || c.Sent() > 0 {
		return false
	}
	c.record(ctx, err)
	return c.loop.Next(ctx, clock.Now(), func() {}, nil) != call.Fail
}

// MayDivert reports whether the call may send a further attempt at once after the current one ended
// with err: either nothing was sent yet, or the error is retryable. A call that is limited to one
// attempt makes another only if the transport reports that the first reached no server. MayDivert
// changes nothing.
func (c *Call) MayDivert(ctx context.Context, err error) bool {
	r := attempts.Classify(ctx, err, false, c.policy.Retryable)
	return ctx.Err() == nil && c.loop.MayMove(&r, c.started(ctx).Limits.Sends == 1)
}

// Divert is like Next for a further attempt that spills over to another endpoint with spare
// capacity. That attempt needs no delay and no token. If it fails, call Next for another one, or
// Failed if it was the last.
//
// latency is how long that endpoint typically takes. If the deadline leaves less time than
// that, or if MayDivert returns false, Divert returns false and changes nothing.
func (c *Call) Divert(ctx context.Context, err error, latency time.Duration) bool {
	ctx = attempts.Of(ctx).ShowClientDeadline(ctx)
	if !c.MayDivert(ctx, err) || !call.HasTime(ctx, latency) {
		return false
	}
	c.record(ctx, err)
	return true
}

// Failed ends the call with the error of its last attempt.
func (c *Call) Failed(ctx context.Context, err error) {
	c.record(ctx, err)
	c.loop.End(ctx.Err())
}

// Err returns the error of a call that ended without success: a *Error if anything was
// sent, and otherwise the refusal itself.
func (c *Call) Err() error { return errorOf(&c.loop) }

// Context returns the context for the current attempt. It ends after the policy's AttemptTimeout.
// It also carries the number of the attempt for a breaker, and the number of earlier attempts for
// the next hop (see Previous).
func (c *Call) Context(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx = attempts.Of(ctx).ShowClientDeadline(ctx)
	ctx, own := attempts.Of(ctx).Begin(ctx, ctx, c.Try(), c.policy.AttemptTimeout, clock.Now())
	return ctx, own.End
}

// Attempt describes the current attempt for the hooks.
func (c *Call) Attempt(service, endpoint string) Attempt {
	return attemptOf(&c.loop.Count, service, endpoint)
}

// MayHedge reports whether the current attempt may have a hedge.
func (c *Call) MayHedge(ctx context.Context) bool {
	return c.policy.Hedge != nil && c.Sent() == 0 && call.MayHedge(attempts.Of(ctx), c.policy.MaxAttempts)
}

// Tail estimates the 95th percentile of the latency of first attempts. The zero Tail is ready to
// use.
//
// Deprecated: Do, Value and failover.Group keep it for you.
type Tail = quantile.P95

// Hedged runs the first attempt of a call, and sends a hedge if it takes long.
//
// Deprecated: set Policy.Hedge, and Do, Value and failover.Group do this for you.
func Hedged[T any](ctx context.Context, c *Call, tail *Tail, to func() Route, run func(context.Context, *Call) (T, error)) (v T, hedge bool, err error) {
	p := c.policy
	h := call.Hedge{Delay: p.Hedge.Delay, Tail: tail, Budget: p.Budget.core(), To: func() call.Route { return to().core() }}
	v, hedge, r := call.Hedged(ctx, h, &c.loop.Count, func(ctx context.Context, count *call.Count) (T, attempts.Result) {
		own := Begin(p)
		own.loop.Count = *count
		v, err := run(ctx, &own)
		*count = own.loop.Count
		return v, attempts.Classify(ctx, err, false, p.Retryable)
	})
	return v, hedge, r.Err
}

// Calls reports whether there is a hook for the start or end of calls.
//
// Deprecated: compare CallStart and CallEnd with nil.
func (h *Hooks) Calls() bool { return h.CallStart != nil || h.CallEnd != nil }

// Begin calls the CallStart hook. It returns the context for the call, and the start time to pass
// to End.
//
// Deprecated: Do, Value and failover.Group call the hooks for you.
func (h *Hooks) Begin(ctx context.Context, service string) (_ context.Context, start time.Duration) {
	return call.StartHook(ctx, h.CallStart, service, h.CallEnd != nil)
}

// End calls the CallEnd hook. ctx and start are what Begin returned.
//
// Deprecated: Do, Value and failover.Group call the hooks for you.
func (h *Hooks) End(ctx context.Context, start time.Duration, service string, attempts int, err error) {
	h.end(ctx, start, service, attempts, err)
}

// Attempts reports whether there is a hook for the start or end of attempts.
//
// Deprecated: compare AttemptStart and AttemptEnd with nil.
func (h *Hooks) Attempts() bool { return h.AttemptStart != nil || h.AttemptEnd != nil }

// Attempt runs fn as an attempt, and calls the hooks for its start and end.
//
// Deprecated: Do, Value and failover.Group call the hooks for you.
func (h *Hooks) Attempt(ctx context.Context, a Attempt, fn func(context.Context) error) (err error) {
	return call.WithHooks(ctx, h.AttemptStart, h.AttemptEnd, a, fn)
}

// Values adds the numbers that String returns to those that a failover.Group reports to the cluster
// as its policy.
//
// Deprecated: a failover.Group does this for you.
func (p Policy) Values(v coord.Values) coord.Values {
	return p.values(v)
}
