package quota

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// Error is the error of a call that may not go: nothing was sent, and nothing of the quota was used.
//
//	Quota string        // the name of the quota
//	Cost  float64       // of the call
//	Wait  time.Duration // how long the call has waited, or would have to
//	State State         // what this process knew of the quota
//	Err   error         // why the call did not wait any longer, such as context.DeadlineExceeded
//
// Timeout reports whether the deadline is the reason, and Temporary whether a later call that costs the same may go. It may not if it costs
// more than the whole limit.
type Error = limits.Error

var (
	errNotNow   = errors.New("the call does not wait")
	errMaxWait  = errors.New("that is longer than Config.MaxWait")
	errDeadline = fmt.Errorf("its deadline comes before its turn and an answer: %w", context.DeadlineExceeded)
)

// refuse returns the error for a call that may not go.
func (l *limiter) refuse(ctx context.Context, cost float64, wait time.Duration, why error) error {
	e := &Error{Quota: l.Name(), Cost: cost, Wait: wait, State: l.Explain(), Err: why}
	if f := l.config.Hooks.Refused; f != nil {
		f(ctx, e)
	}
	return e
}
