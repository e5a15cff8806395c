package retry

import (
	"context"
	"errors"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// ErrNoReturn is the error that Hooks get when the function panicked or ended its
// goroutine.
var ErrNoReturn = call.ErrNoReturn

// Hooks are optional functions that are called as calls and attempts start and end. They
// run on the goroutine of the call. Those of a hedge run on the hedge's goroutine, at the
// same time as those of the first attempt. The call waits for them, so they should return
// quickly. Every start has its end: after a panic, that comes with ErrNoReturn.
type Hooks struct {
	// CallStart is called when a call starts. The call uses the context that it returns.
	CallStart func(ctx context.Context, service string) context.Context
	// CallEnd is called when a call ends, with the context that CallStart returned.
	CallEnd func(ctx context.Context, c CallInfo)
	// AttemptStart is called when an attempt starts. The attempt uses the context that it
	// returns.
	AttemptStart func(ctx context.Context, a Attempt) context.Context
	// AttemptEnd is called when an attempt ends, with the context that AttemptStart
	// returned. If err has a method NotSent() bool that returns true, the attempt was
	// refused and not sent.
	AttemptEnd func(ctx context.Context, a Attempt, err error)
	// Wait is called before the backoff delay that precedes a retry. a is the attempt that failed
	// with err. If the retry waits in the queue of a failover.Group or for a cluster,
	// wait is only its minimum delay.
	Wait func(ctx context.Context, a Attempt, err error, wait time.Duration)
	// Queued is called each time that a call leaves the wait queue of a failover.Group, with
	// the reason for that wait and its duration. CallInfo has the total.
	Queued func(ctx context.Context, service string, w inspect.QueueWait)
	// Decided is called when the cluster or an operator delays, redirects, permits or prevents an
	// attempt. Rejections by a breaker go to the breaker's own hook instead.
	Decided func(ctx context.Context, d Decision)
}

// Attempt identifies an attempt of a call.
type Attempt struct {
	Service, Endpoint string // empty if unknown
	Number            int    // starting at 1
	Internal          bool   // the endpoint belongs to the caller's organisation

	// HedgedAfter is set only for a hedge: how long the first attempt had run when the hedge was
	// sent.
	HedgedAfter time.Duration

	// Token says how the budget paid for the attempt. First attempts and diverted attempts
	// cost nothing.
	Token TokenSource
}

// TokenSource says how a budget paid for a retry.
type TokenSource uint8

// The sources of a token.
const (
	TokenFree    = TokenSource(budget.Free)     // the attempt cost nothing
	TokenHeld    = TokenSource(budget.Held)     // the budget had a token
	TokenAwaited = TokenSource(budget.Borrowed) // the fleet's pool paid for it
	TokenDebt    = TokenSource(budget.Debt)     // the budget had part of a token, and went into debt for the rest
)

func (s TokenSource) String() string {
	switch s {
	case TokenFree:
		return "free"
	case TokenHeld:
		return "held"
	case TokenAwaited:
		return "awaited"
	case TokenDebt:
		return "debt"
	}
	return "unknown"
}

// attemptOf describes the current attempt of a call for the hooks.
func attemptOf(c *call.Count, service, endpoint string) Attempt {
	return Attempt{Service: service, Endpoint: endpoint, Number: c.Number(), HedgedAfter: c.HedgedAfter, Token: TokenSource(c.Token.Source())}
}

// end calls the CallEnd hook. ctx and start are what call.StartHook returned.
func (h *Hooks) end(ctx context.Context, start time.Duration, service string, attempts int, err error) {
	if h.CallEnd != nil {
		h.CallEnd(ctx, CallInfo{Service: service, Attempts: attempts, Err: err, Took: clock.Now() - start, Stop: stopOf(attempts, err)})
	}
}

// stopOf returns CallInfo.Stop for a call of Do that has returned err.
func stopOf(attempts int, err error) error {
	if attempts == 0 {
		return err
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.info().Stop
	}
	return err
}
