package limits

import (
	"context"
	"time"
)

// Hooks is a quota.Hooks.
type Hooks struct {
	Made    func(l *Limiter)                                         // is called by New with the Limiter that it is about to return
	Waited  func(ctx context.Context, quota string, d time.Duration) // is called when a call may go that had to wait for its turn
	Refused func(ctx context.Context, err *Error)                    // is called when a call may not go; it must not change the error
}
