package retry

import (
	"context"
	"io"
	"reflect"

	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

// Tail estimates the 95th percentile of the latency of first attempts. The zero Tail is ready to
// use.
//
// Deprecated: Do, Value and failover.Group keep it for you.
type Tail = quantile.P95

// Hedged runs the first attempt of a call, and sends a hedge if it takes long.
//
// Deprecated: set Policy.Hedge, and Do, Value and failover.Group do this for you.
func Hedged[T any](ctx context.Context, c *Call, tail *Tail, to func() Route, run func(context.Context, *Call) (T, error)) (v T, hedge bool, err error) {
	var got [2]struct { // by the number of the attempt
		v  T
		ok bool
	}
	var returned any
	defer func() { // after a panic, the caller gets neither value
		for i := range got {
			if got[i].ok {
				discard(got[i].v, returned)
			}
		}
	}()
	hedge, err = c.hedged(ctx, tail, to, func(ctx context.Context, c *Call) (err error) {
		result := &got[c.Number()-1]
		result.v, err = run(ctx, c)
		result.ok = err == nil
		return err
	})
	winner, other := &got[0], &got[1]
	if hedge {
		winner, other = other, winner
	}
	if winner.ok = false; other.ok {
		returned = winner.v
	}
	return winner.v, hedge, err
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
