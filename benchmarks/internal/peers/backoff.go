package peers

import (
	"math/rand/v2"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

// The parameters of fullJitter.
const (
	jitterBase = 50 * time.Millisecond
	jitterCap  = 20 * time.Second
)

// backoff is the most common strategy: a few retries with exponential backoff and jitter, and no
// budget. It uses "full jitter" from "Exponential Backoff And Jitter" (AWS Architecture Blog, Marc
// Brooker, 4 March 2015):
//
//	sleep = random_between(0, min(cap, base * 2 ** attempt))
//
// The article gives no values. These come from the AWS SDKs' 2026 retry specification (base 50 ms,
// cap 20 s), which counts attempts from 0, so the first delay is under 50 ms. The alternative,
// cenkalti/backoff v5 (500 ms, factor 1.5, ±50 % jitter), spreads a burst proportionally less and
// waits ten times as long. Neither bounds the load, which is what this strategy demonstrates.
//
// Not modelled: the limit on a call's total time (15 min in cenkalti/backoff), which three retries
// do not reach.
type backoff struct{ rand *rand.Rand }

func newBackoff(_ time.Duration, e sim.Env) sim.Client { return &backoff{e.Rand} }

func (c *backoff) Admit(time.Duration, *sim.Attempt) bool { return true }

func (c *backoff) End(time.Duration, *sim.Attempt, sim.Outcome, time.Duration) {}

func (c *backoff) Retry(_ time.Duration, a *sim.Attempt, _ sim.Outcome) (time.Duration, bool) {
	if a.N > MaxRetries {
		return 0, false
	}
	return fullJitter(c.rand, a.N), true
}

// fullJitter returns the delay before the n-th retry, for n from 1 to MaxRetries.
func fullJitter(r *rand.Rand, n int) time.Duration {
	return time.Duration(r.Int64N(int64(min(jitterBase<<(n-1), jitterCap))))
}
