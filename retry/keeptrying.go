package retry

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// keepTryingDelay is the base of the backoff once a call with Policy.KeepTrying has used up its
// usual attempts, unless BaseDelay is longer. These attempts cost no token, so only the backoff
// limits their load.
const keepTryingDelay = 250 * time.Millisecond

// minKeepTryingDelay is the lowest MaxDelay for these attempts.
const minKeepTryingDelay = 50 * time.Millisecond

// keepTrying continues a call that Next has ended after an attempt with err, if the only reason was
// the number of attempts, the budget or a breaker. It waits for the backoff, and reports whether
// there is another attempt. The budget and the breaker treat that as the first attempt of a new
// call, so it can be the probe of an open breaker.
func (c *Call) keepTrying(ctx context.Context, err error) bool {
	p, t := c.policy, attempts.Of(ctx)
	minDelay, ok := c.resumable(err)
	if limit := t.MaxAttempts(p.MaxAttempts); !ok || t.FailFast || ctx.Err() != nil || limit != 0 && max(c.Sent(), 1) >= limit {
		return false
	}
	to, backoff := p.Budget.route(), p.backoff()
	backoff.Base = max(backoff.Base, keepTryingDelay)
	if backoff.Max > 0 {
		backoff.Max = max(backoff.Max, minKeepTryingDelay)
	}
	c.rounds++
	longest := backoff.Longest(int(c.rounds), to.Latency)
	minDelay = max(minDelay, to.Pushback)
	wait := minDelay + longest/2 + rand.N(longest/2+1)
	if left := timeRemaining(ctx, to.Latency); wait >= left {
		// One last attempt fits if it comes sooner than usual.
		if wait = left / 2; wait < max(minDelay, keepTryingDelay/2) {
			if c.Sent() > 0 && c.stop == nil {
				c.stop = errNoTime
			}
			return false
		}
	}
	if h := p.Hooks.Wait; h != nil {
		h(ctx, Attempt{Service: p.Budget.Service(), Number: c.Number()}, err, wait)
	}
	began := clock.Now()
	waited := attempts.Sleep(ctx, wait)
	for waited && c.Sent() > 0 && p.Budget.mode() == ModeNone { // retries are turned off
		waited = attempts.Sleep(ctx, keepTryingDelay)
	}
	t.Request().Waited(began, clock.Now())
	switch {
	case waited:
		c.stop = nil
		c.attempts.Restart()
	case c.Sent() == 0:
		c.stop = attempts.Abandoned(contextError(ctx), c.stop)
	default:
		c.stop = contextError(ctx)
	}
	return waited
}

// resumable reports whether a later attempt may succeed after one has ended with err, and returns
// the delay that the server has requested.
func (c *Call) resumable(err error) (minDelay time.Duration, ok bool) {
	if attempts.Rejected(err) {
		r, is := errors.AsType[attempts.Rejection](err)
		_, retryable := c.policy.classifyByMarks(err)
		return 0, is && r.Temporary() && retryable
	}
	retryAfter, ok := c.policy.classify(err)
	if !ok {
		return 0, false
	}
	return c.policy.backoff().MinDelay(retryAfter)
}
