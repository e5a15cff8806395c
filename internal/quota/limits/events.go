// Package limits has what a quota.Limiter tells of its calls: their errors, and its hooks. It is for those who report these without
// having a quota themselves.
package limits

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// Error is the error of a call that may not go: nothing was sent, and nothing of the quota was used.
type Error struct {
	Quota string        // the name of the quota
	Cost  float64       // of the call
	Wait  time.Duration // how long the call has waited, or would have to
	State State         // what this process knew of the quota
	Err   error         // why the call did not wait any longer, such as context.DeadlineExceeded
}

// ErrTooDear is why a call never goes that costs more than the whole limit.
var ErrTooDear = errors.New("it costs more than the whole limit, so the vendor would never accept it")

func (e *Error) Error() string {
	s := fmt.Sprintf("quota: %s has no room for a call", e.Quota)
	if e.Cost != 1 {
		s += fmt.Sprintf(" that costs %v", e.Cost)
	}
	switch {
	case e.Err == ErrTooDear:
		s += fmt.Sprintf(": the limit is %v in %v", e.State.Limit.Count, e.State.Limit.Per)
	case e.State.Paused > 0:
		s += ": the vendor wants no calls for " + clock.Span(e.State.Paused)
	default:
		s += ": " + e.State.Part()
	}
	if e.Wait > 0 && e.Wait < math.MaxInt64/4 {
		s += "; the wait is " + clock.Span(e.Wait)
	}
	return fmt.Sprintf("%s (%v)", s, e.Err)
}

// Unwrap returns Err.
func (e *Error) Unwrap() error { return e.Err }

// NotSent returns true: the call never reached the vendor.
func (e *Error) NotSent() bool { return true }

// Timeout reports whether the deadline is the reason. With Temporary it makes an Error a net.Error.
func (e *Error) Timeout() bool { return errors.Is(e.Err, context.DeadlineExceeded) }

// Temporary reports whether a later call that costs the same may go. It may not if it costs more than the whole limit.
func (e *Error) Temporary() bool { return e.Err != ErrTooDear }

// Hooks is a quota.Hooks.
type Hooks struct {
	Made    func(l *Limiter)                                         // is called by New with the Limiter that it is about to return
	Waited  func(ctx context.Context, quota string, d time.Duration) // is called when a call may go that had to wait for its turn
	Refused func(ctx context.Context, err *Error)                    // is called when a call may not go; it must not change the error
}
