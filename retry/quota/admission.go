package quota

import (
	"context"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/client"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

func (l *limiter) Allow() bool { return l.AllowN(1) }

func (l *limiter) AllowN(n int) bool { return l.try(context.Background(), cost(n)) == nil }

// try admits a call now or rejects it.
func (l *limiter) try(ctx context.Context, cost float64) error {
	if _, _, ok := l.shared.Take(clock.Now(), cost, 0); ok {
		return nil
	}
	if l.shadowed(cost) {
		return nil
	}
	if l.config.Hooks.Refused == nil && ctx == context.Background() {
		return errNotNow // Allow returns no reason
	}
	if l.shared.TooExpensive(cost) {
		return l.reject(ctx, cost, 0, limits.ErrTooExpensive)
	}
	return l.reject(ctx, cost, l.shared.Until(clock.Now(), cost), errNotNow)
}

// tryQuietly is like try for a call that has an alternative, and so does not count as rejected.
func (l *limiter) tryQuietly(cost float64) error {
	if l.shared.Try(clock.Now(), cost) {
		return nil
	}
	e := &Error{Quota: l.Name(), Cost: cost, Wait: l.shared.Until(clock.Now(), cost), State: l.Explain(), Err: errNotNow}
	if l.shared.TooExpensive(cost) {
		e.Wait = 0
		e.Err = limits.ErrTooExpensive
	}
	return e
}

// shadowed reports whether shadow mode admits a call that the limit does not allow.
func (l *limiter) shadowed(cost float64) bool {
	if l.config.Shadow && l.shared.IsConcurrency() {
		l.shadowSlots.Add(int64(cost))
	}
	return l.config.Shadow
}

func (l *limiter) Wait(ctx context.Context) error { return l.WaitN(ctx, 1) }

func (l *limiter) WaitN(ctx context.Context, n int) error {
	_, err := l.wait(ctx, cost(n))
	return err
}

func (l *limiter) Release() { l.ReleaseN(1) }

func (l *limiter) ReleaseN(n int) { l.release(cost(n)) }

func (l *limiter) release(cost float64) {
	if !l.shared.IsConcurrency() {
		return
	}
	if l.config.Shadow {
		for n := l.shadowSlots.Load(); n >= int64(cost); n = l.shadowSlots.Load() {
			if l.shadowSlots.CompareAndSwap(n, n-int64(cost)) {
				return
			}
		}
	}
	l.shared.Return(clock.Now(), 0, cost)
}

func cost(n int) float64 { return float64(max(n, 0)) }

// wait waits until a call is admitted. It returns the call's ID if it was queued.
func (l *limiter) wait(ctx context.Context, cost float64) (client.WaitID, error) {
	if ctx.Err() != nil {
		return 0, l.reject(ctx, cost, 0, context.Cause(ctx))
	}
	maxWait, timeoutErr := l.maxWait(ctx)
	began := clock.Now()
	id, ready, ok := l.shared.Take(began, cost, maxWait)
	switch {
	case !ok && l.shadowed(cost):
		return 0, nil
	case !ok && l.shared.TooExpensive(cost):
		return 0, l.reject(ctx, cost, 0, limits.ErrTooExpensive)
	case !ok:
		return 0, l.reject(ctx, cost, l.shared.Until(began, cost), timeoutErr)
	case id == 0, l.config.Shadow:
		// In shadow mode, the queue entry shows when the call would have been admitted.
		return id, nil
	}
	if err := l.await(ctx, ready, maxWait, timeoutErr); err != nil {
		l.shared.Return(clock.Now(), id, cost)
		return 0, l.reject(ctx, cost, clock.Now()-began, err)
	}
	ended := clock.Now()
	if ended-began >= attempts.MinDownstreamWait {
		attempts.Of(ctx).Request().Waited(began, ended)
	}
	l.reportWait(ctx, cost, ended-began)
	return id, nil
}

// reportWait calls the Waited hook for an admitted call. If the hook panics or ends its goroutine,
// the caller never learns of the admission, so the call's quota is returned here.
func (l *limiter) reportWait(ctx context.Context, cost float64, waited time.Duration) {
	hook := l.config.Hooks.Waited
	if hook == nil {
		return
	}
	returned := false
	defer func() {
		if !returned {
			l.shared.Return(clock.Now(), 0, cost)
		}
	}()
	hook(ctx, l.Name(), waited)
	returned = true
}

// forever is the maximum wait of a caller without a deadline.
const forever = time.Duration(math.MaxInt64)

// shadowWait is the maximum simulated wait in shadow mode. The queue delays no call there, and
// would otherwise grow without bound.
const shadowWait = 10 * time.Second

// maxWait returns how long a call can wait, and the error for a call that would have to wait
// longer.
func (l *limiter) maxWait(ctx context.Context) (time.Duration, error) {
	d, timeoutErr := forever, errMaxWait
	switch {
	case l.config.MaxWait < 0 || l.config.Shadow && l.shared.IsConcurrency():
		// A queued call would have to give its position back.
		return 0, errNotNow
	case l.config.MaxWait > 0:
		d = l.config.MaxWait
	case l.config.Shadow:
		d = shadowWait
	}
	if end, ok := ctx.Deadline(); ok {
		if left := max(time.Until(end)-l.latency.upperBound(), 0); left < d {
			return left, errDeadline
		}
	}
	return d, timeoutErr
}

// waitGrace is how much longer than its maximum wait a call waits, because the queue has its own
// timer.
const waitGrace = 10 * time.Millisecond

// await waits until ready is closed. It returns timeoutErr if that takes longer than maxWait, as
// happens if the rate drops while the call is queued.
func (l *limiter) await(ctx context.Context, ready <-chan struct{}, maxWait time.Duration, timeoutErr error) error {
	attempts.Of(ctx).BeginWait()
	var late <-chan time.Time
	if maxWait < forever {
		t := time.NewTimer(min(maxWait, forever-waitGrace) + waitGrace)
		defer t.Stop()
		late = t.C
	}
	select {
	case <-ready:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-late:
		return timeoutErr
	}
}
