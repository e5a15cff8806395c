package call

import (
	"cmp"
	"context"
	"io"
	"reflect"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

// ShortestHedgeDelay is the least delay before a hedge. Timers are too coarse for less.
const ShortestHedgeDelay = time.Millisecond

// Hedge describes the hedging of one first attempt.
type Hedge struct {
	Delay  time.Duration // retry.Hedge.Delay
	Tail   *quantile.P95 // latency at the endpoint of the first attempt; nil if unknown
	Budget *Budget
	To     func() Route // called just before the hedge is sent; a Mode other than RetryAll prevents it

	Stream *attempts.Stream // from the Terms of the call

	// Grace returns how long the other attempt may go on after a final error of the hedge or of the
	// first attempt. Nil means not at all.
	Grace func(ofHedge bool) time.Duration
}

// delay returns how long the first attempt runs alone, or 0 if it gets no hedge.
func (h *Hedge) delay() time.Duration {
	switch {
	case h.Delay != 0:
		return max(h.Delay, 0)
	case h.Tail == nil || !h.Tail.Warm():
		return 0
	}
	return max(h.Tail.Value(), ShortestHedgeDelay)
}

// MayHedge reports whether the first attempt of a call may have a hedge, given Settings.MaxAttempts.
func MayHedge(t *attempts.Terms, maxAttempts int) bool {
	return !t.Unhedged && t.MaxAttempts(cmp.Or(maxAttempts, 2)) > 1
}

// Hedged runs the first attempt of a call, and sends a hedge if it takes long. It returns the value
// and the result of one of the two, and whether that was the hedge.
func Hedged[T any](ctx context.Context, h Hedge, c *Count, run func(context.Context, *Count) (T, attempts.Result)) (v T, hedge bool, r attempts.Result) {
	var got [2]struct { // by the number of the attempt
		v  T
		ok bool
	}
	var returned any
	// Close each value that the caller does not get. After a panic, it gets neither.
	defer func() {
		for i := range got {
			if got[i].ok {
				discard(got[i].v, returned)
			}
		}
	}()
	hedge, r = h.race(ctx, c, func(ctx context.Context, c *Count) (r attempts.Result) {
		own := &got[c.Sent]
		own.v, r = run(ctx, c)
		own.ok = r.Err == nil
		return r
	})
	winner, other := &got[0], &got[1]
	if hedge {
		winner, other = other, winner
	}
	winner.ok = false // the caller owns this value
	if other.ok {
		returned = winner.v
	}
	return winner.v, hedge, r
}

// discard closes a value that the caller will not get, unless it is nil or is the same as the
// returned value.
func discard(v, returned any) {
	c, ok := v.(io.Closer)
	if !ok {
		return
	}
	if p := reflect.ValueOf(v); p.Kind() == reflect.Pointer && (p.IsNil() || v == returned) {
		return
	}
	_ = c.Close()
}
