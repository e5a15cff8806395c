package limits

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Error is the error of a call that a quota has not admitted. Nothing was sent, and no quota was
// used.
type Error struct {
	Quota string        // the name of the quota
	Cost  float64       // the cost of the call
	Wait  time.Duration // how long the call has waited, or would have had to wait
	State State         // this process's view of the quota
	Err   error         // why the call did not wait longer, such as context.DeadlineExceeded
}

// ErrTooExpensive is the reason for rejecting a call that costs more than the whole limit.
var ErrTooExpensive = errors.New("the cost exceeds the whole limit, so the provider would never accept the call")

func (e *Error) Error() string {
	s := fmt.Sprintf("quota: %s rejected a call", e.Quota)
	if e.Cost != 1 {
		s += fmt.Sprintf(" that costs %v", e.Cost)
	}
	switch {
	case e.Err == ErrTooExpensive:
		s += fmt.Sprintf(": the limit is %v in %v", e.State.Limit.Count, e.State.Limit.Per)
	case e.State.Paused > 0:
		s += ": the provider accepts no calls for " + clock.Format(e.State.Paused)
	default:
		s += ": " + e.State.Part()
	}
	if e.Wait > 0 && e.Wait < math.MaxInt64/4 {
		s += "; the wait is " + clock.Format(e.Wait)
	}
	return fmt.Sprintf("%s (%v)", s, e.Err)
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// NotSent returns true, because the call never reached the provider.
func (e *Error) NotSent() bool { return true }

// Timeout reports whether the deadline is the reason. Together with Temporary it makes an Error a
// net.Error.
func (e *Error) Timeout() bool { return errors.Is(e.Err, context.DeadlineExceeded) }

// Temporary reports whether a later call with the same cost may be admitted. It is false if the
// cost exceeds the whole limit.
func (e *Error) Temporary() bool { return e.Err != ErrTooExpensive }

// Hooks is a quota.Hooks.
type Hooks struct {
	Made func(l *Limiter) // New calls Made with the Limiter that it is about to return.
	// Waited is called when a call is admitted after waiting.
	Waited func(ctx context.Context, quota string, d time.Duration)
	// Refused is called when a call is rejected. It must not change the error.
	Refused func(ctx context.Context, err *Error)
}
