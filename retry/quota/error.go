package quota

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/retry"
)

var (
	errNotNow   = errors.New("the call cannot wait")
	errMaxWait  = errors.New("the wait exceeds Config.MaxWait")
	errDeadline = fmt.Errorf("the quota wait plus the expected latency exceeds the deadline: %w", context.DeadlineExceeded)
)

// refuse is reject for a call that would have to wait too long, or that costs too much.
func (l *Limiter) refuse(ctx context.Context, r client.Request, timeoutErr error) error {
	if l.shared.TooExpensive(r.Cost) {
		return l.reject(ctx, r, 0, errTooExpensive)
	}
	return l.reject(ctx, r, l.shared.Until(clock.Now(), r.Cost), timeoutErr)
}

// reject returns the error for a call that is not admitted. It reports that to the hook, unless the
// call has an alternative.
func (l *Limiter) reject(ctx context.Context, r client.Request, wait time.Duration, why error) error {
	e := &Error{Quota: l.Name(), Cost: r.Cost, Wait: wait, State: l.Explain(), Err: why}
	if f := l.config.Hooks.Refused; f != nil && !r.Optional {
		f(ctx, e)
	}
	return e
}

// Error is the error of a call that a quota has not admitted. The refused attempt was not sent and
// used no quota, but earlier attempts of the call may have been sent.
type Error struct {
	Quota string        // the name of the quota
	Cost  float64       // the cost of the call
	Wait  time.Duration // how long the call has waited, or would have had to wait
	State State         // this process's view of the quota
	Err   error         // why the call did not wait longer, such as context.DeadlineExceeded
}

// errTooExpensive is the reason for rejecting a call that costs more than the whole limit.
var errTooExpensive = errors.New("the cost exceeds the whole limit, so the provider would never accept the call")

func (e *Error) Error() string {
	s := fmt.Sprintf("quota: %s rejected a call", e.Quota)
	if e.Cost != 1 {
		s += fmt.Sprintf(" that costs %v", e.Cost)
	}
	switch {
	case e.Err == errTooExpensive:
		s += fmt.Sprintf(": the limit is %v in %v", e.State.Limit.Count, e.State.Limit.Per)
	case e.State.Paused > 0:
		s += ": the provider accepts no calls for " + inspect.FormatDuration(e.State.Paused)
	default:
		s += ": " + e.State.internal().Part()
	}
	if e.Wait > 0 && e.Wait < math.MaxInt64/4 {
		s += "; the wait is " + inspect.FormatDuration(e.Wait)
	}
	return fmt.Sprintf("%s (%v)", s, e.Err)
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// As lets errors.As find the retry.CallInfo of the call.
func (e *Error) As(target any) bool {
	info, ok := target.(*retry.CallInfo)
	if ok {
		*info = retry.CallInfo{Err: e, Stop: e}
	}
	return ok
}

// NotSent returns true, because the call never reached the provider.
func (e *Error) NotSent() bool { return true }

// Timeout reports whether the deadline is the reason. Together with Temporary it makes an Error a
// net.Error.
func (e *Error) Timeout() bool { return errors.Is(e.Err, context.DeadlineExceeded) }

// Temporary reports whether a later call with the same cost may be admitted. It is false if the
// cost exceeds the whole limit.
func (e *Error) Temporary() bool { return e.Err != errTooExpensive }
