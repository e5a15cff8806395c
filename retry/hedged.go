package retry

import (
	"context"
	"io"
	"reflect"

	"github.com/murmuration-go/murmuration/internal/base/quantile"
)

// Tail estimates how long the slowest first attempts take: the 95th percentile of their
// latency. The zero Tail is ready to use.
//
// Deprecated: Do, Value and failover.Group keep it for you.
type Tail = quantile.P95

// Hedged runs the first attempt of a call, and sends a hedge if it takes long.
//
// Deprecated: set Policy.Hedge, and Do, Value and failover.Group do this for you.
func Hedged[T any](ctx context.Context, c *Call, tail *Tail, to func() Route, run func(context.Context, *Call) (T, error)) (v T, hedge bool, err error) {
	var got [2]struct { // by the number of the attempt
		v    T
		well bool
	}
	var seen any
	defer func() { // after a panic nobody sees either value
		for i := range got {
			if got[i].well {
				discard(got[i].v, seen)
			}
		}
	}()
	hedge, err = c.hedged(ctx, tail, to, func(ctx context.Context, c *Call) (err error) {
		mine := &got[c.Number()-1]
		mine.v, err = run(ctx, c)
		mine.well = err == nil
		return err
	})
	counts, other := &got[0], &got[1]
	if hedge {
		counts, other = other, counts
	}
	if counts.well = false; other.well {
		seen = counts.v
	}
	return counts.v, hedge, err
}

// discard closes a value that nobody will see. It leaves alone nil, and the value that the
// caller does see.
func discard(v, seen any) {
	c, ok := v.(io.Closer)
	if !ok {
		return
	}
	if p := reflect.ValueOf(v); p.Kind() == reflect.Pointer && (p.IsNil() || v == seen) {
		return
	}
	_ = c.Close()
}
