package combinations

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
)

const (
	maxLateness = 100 * ms // how long a call may outlast its context
	cacheKeys   = 5
)

// call makes a call with drawn options, and checks that it ends with its context.
func (r *replica) call(ctx context.Context, x *call) error {
	w := r.w
	d := newDice(w.seed+2, x.id)
	if w.load == quiet || !x.mustSucceed {
		ctx = x.service.drawOptions(ctx, d)
	}
	ctx, cancel := x.drawEnd(ctx, d)
	defer cancel()
	var endedAt atomic.Pointer[time.Time]
	stop := context.AfterFunc(ctx, func() { endedAt.Store(new(time.Now())) })
	defer stop()

	var err error
	switch c := r.clientOf(x.service); {
	case c.usesCacheFor(x):
		err = c.readCache(ctx, d.Uint64N(cacheKeys))
	case c.usesSDKFor(x):
		err = c.sendWithSDK(ctx, x, d.Uint64())
	default:
		err = c.send(ctx, x, d)
	}
	if err != nil {
		w.checkText(err)
		w.failed.Add(1)
	}
	if w.clock == inRealTime {
		return err
	}
	if at := endedAt.Load(); at != nil && time.Since(*at) > maxLateness {
		w.violate("late", "%v has returned %v after the end of its context: %v", x, time.Since(*at), err)
	}
	return err
}

// drawEnd gives the call a deadline, or a caller that leaves at some time.
func (x *call) drawEnd(ctx context.Context, d dice) (context.Context, context.CancelFunc) {
	timeout := x.service.deadline
	if x.mustSucceed || x.service.w.load == quiet {
		return context.WithTimeout(ctx, timeout)
	}
	if d.chance(.3) {
		timeout = pick(d, 10*ms, 20*ms, 100*ms)
	}
	if d.chance(.8) {
		return context.WithTimeout(ctx, timeout)
	}
	ctx, cancel := context.WithCancel(ctx)
	timer := time.AfterFunc(pick(d, 0, timeout, 10*ms, 20*ms, 250*ms, 15*time.Second), cancel)
	return ctx, func() {
		timer.Stop()
		cancel()
	}
}

type routeKey struct{}

func routeOf(ctx context.Context) string {
	route, _ := ctx.Value(routeKey{}).(string)
	return route
}

// drawOptions adds the options that a program can put into the context of a call.
func (s *service) drawOptions(ctx context.Context, d dice) context.Context {
	if s.priorities {
		ctx = priority.With(ctx, pick(d, priority.CriticalPlus, priority.Critical, priority.SheddablePlus, priority.Sheddable))
		if d.chance(.3) {
			ctx = priority.ForUser(ctx, fmt.Sprint(d.IntN(9)))
		}
	}
	if s.affinity {
		ctx = failover.WithAffinity(ctx, fmt.Sprint(d.IntN(9)))
	}
	if s.routes {
		ctx = context.WithValue(ctx, routeKey{}, pick(d, "", "", configuredRoute, otherRoute))
	}
	switch d.IntN(30) {
	case 0, 1:
		return retry.WithFailFast(ctx)
	case 2:
		return retry.WithMaxAttempts(ctx, 1+d.IntN(3))
	case 3:
		if s.w.load == quiet {
			return retry.WithAttemptTimeout(ctx, pick(d, 0, time.Second))
		}
		return retry.WithAttemptTimeout(ctx, pick(d, 0, time.Second, 10*ms))
	case 4:
		return breaker.WithLongPoll(ctx)
	}
	return ctx
}

func (c *client) usesCacheFor(x *call) bool {
	return c.cache != nil && x.kind == read && !x.mustSucceed
}

func cachedValue(key uint64) []byte { return content(key, cacheTag, 8) }

func (c *client) readCache(ctx context.Context, key uint64) error {
	got, _, err := c.cache.Get(ctx, key)
	if err != nil {
		return err
	}
	if !bytes.Equal(got, cachedValue(key)) {
		c.w.violate("response", "lastgood has returned %x for the key %d", got, key)
	}
	return nil
}

func (c *client) usesSDKFor(x *call) bool {
	return c.sdkRetries && x.kind == keyedWrite && !x.mustSucceed
}

// sendWithSDK sends the same request up to three times, each with its own timeout. The library
// takes each try for a new call.
func (c *client) sendWithSDK(ctx context.Context, x *call, seed uint64) error {
	const tries, pause = 3, 20 * ms
	for try := 1; ; try++ {
		tryCtx, cancel := context.WithTimeout(ctx, c.deadline/tries)
		err := c.send(tryCtx, x, newDice(seed, 0))
		cancel()
		if err == nil || try == tries {
			return err
		}
		if !sleep(ctx, pause) {
			return err
		}
	}
}

// send makes a call through the client's entry point, and checks its result.
func (c *client) send(ctx context.Context, x *call, d dice) error {
	earlierArrivals := x.arrivals.Load()
	var err error
	switch {
	case c.usesHTTP():
		err = c.sendHTTP(ctx, x, d)
	case c.usesGRPC():
		err = c.sendGRPC(ctx, x, d)
	default:
		err = c.sendFunc(ctx, x, d)
	}
	if err == nil && !x.finished.Load() {
		c.w.violate("unfinished", "%v has succeeded, but its work is not done", x)
	}
	x.checkPrivacy(err)
	if c.usesHTTP() && x.arrivals.Load() > x.runs.Load() {
		return err // After a redirect, the error describes only the second request.
	}
	if retry.NotSent(err) && x.arrivals.Load() > earlierArrivals {
		c.w.violate("notsent", "%v has reached a server, but its error denies that: %v", x, err)
	}
	return err
}
