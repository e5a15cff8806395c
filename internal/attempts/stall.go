package attempts

import (
	"context"
	"fmt"
	"time"
)

// ErrStalled is retry.ErrStalled.
var ErrStalled = fmt.Errorf("retry: the response stalled: no data within the stall timeout: %w", context.DeadlineExceeded)

// CutIfStalled runs wait, which waits for the next data of a response. If that takes the whole timeout,
// it calls cut on another goroutine, which must make wait return, and reports true. Only the waits
// are timed, and not the gaps between them, so that a slow consumer is no stall.
func CutIfStalled(timeout time.Duration, cut, wait func()) (stalled bool) {
	timer := time.AfterFunc(timeout, cut)
	wait()
	return !timer.Stop()
}

// AwaitPart implements retry.UnlessStalled.
func AwaitPart(ctx context.Context, timeout time.Duration, wait func()) {
	cut := listenerOf(ctx).cutOnceBegun()
	if cut == nil || timeout <= 0 {
		wait()
		return
	}
	CutIfStalled(timeout, cut, wait)
}

// cutOnceBegun returns l.Cut if the response has begun, and otherwise nil. l may be nil.
func (l *Listener) cutOnceBegun() func() {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.begun {
		return nil
	}
	return l.Cut
}
