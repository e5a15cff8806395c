package quota

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Error is the error of a call that a quota has not admitted. Nothing was sent, and no quota was
// used. Its fields are:
//
//	Quota string        // the name of the quota
//	Cost  float64       // the cost of the call
//	Wait  time.Duration // how long the call has waited, or would have had to wait
//	State State         // this process's view of the quota
//	Err   error         // why the call did not wait longer, such as context.DeadlineExceeded
//
// Its method Timeout reports whether the deadline is the reason. Temporary reports whether a later
// call with the same cost may be admitted, which is false if the cost exceeds the whole limit.
// NotSent returns true, and Unwrap returns Err.
type Error = limits.Error

var (
	errNotNow   = errors.New("the call cannot wait")
	errMaxWait  = errors.New("the wait exceeds Config.MaxWait")
	errDeadline = fmt.Errorf("the quota wait plus the expected latency exceeds the deadline: %w", context.DeadlineExceeded)
)

// refuse is reject for a call that would have to wait too long, or that costs too much.
func (l *limiter) refuse(ctx context.Context, r client.Request, timeoutErr error) error {
	if l.shared.TooExpensive(r.Cost) {
		return l.reject(ctx, r, 0, limits.ErrTooExpensive)
	}
	return l.reject(ctx, r, l.shared.Until(clock.Now(), r.Cost), timeoutErr)
}

// reject returns the error for a call that is not admitted. It reports that to the hook, unless the
// call has an alternative.
func (l *limiter) reject(ctx context.Context, r client.Request, wait time.Duration, why error) error {
	e := &Error{Quota: l.Name(), Cost: r.Cost, Wait: wait, State: l.Explain(), Err: why}
	if f := l.config.Hooks.Refused; f != nil && !r.Optional {
		f(ctx, e)
	}
	return e
}
