package backoff

import (
	"math"
	"time"
)

// Backoff determines the waits before retries: exponential, capped, and with full jitter
// (Brooker, "Exponential backoff and jitter", 2015). It is pure; callers pass in the random
// numbers.
type Backoff struct {
	// Base is the longest wait before the first retry. It doubles with each further retry.
	// The default is DefaultBaseDelay; a negative value means no waits at all.
	Base time.Duration
	// Max is the longest wait before any retry. The default is DefaultMaxDelay, or Base if
	// that is longer.
	Max time.Duration
	// MaxAsked is the longest wait that an endpoint may ask a call for. If it asks for
	// more, there is no retry. The default is DefaultMaxRetryAfter, or Max if that is longer.
	// A negative value means that the endpoint's request is ignored.
	MaxAsked time.Duration
	// Failing is how many members see failures, or 0 if unknown. From two on, the base
	// grows with their number; see spread.
	Failing int
}

// Longest returns the longest wait before the n-th retry, counting from 1. typical is how
// long the endpoint usually takes to answer, or 0 if unknown; the base is at least that.
func (b Backoff) Longest(n int, typical time.Duration) time.Duration {
	base, top := b.Base, b.top()
	switch {
	case base < 0:
		return 0
	case base == 0:
		base = DefaultBaseDelay
	}
	base = b.spread(max(base, typical), top)
	for ; n > 1 && base < top; n-- {
		base += min(base, top-base) // doubles the base without overflow
	}
	return min(base, top)
}

// top returns the longest wait before any retry.
func (b Backoff) top() time.Duration {
	if b.Max <= 0 {
		return max(DefaultMaxDelay, b.Base)
	}
	return b.Max
}

// LeastWait returns the least wait for an endpoint that has asked for one, and whether
// there is to be a retry at all. Waiting for only part of the time would be useless: the
// retry would still be unwelcome, and the caller would have waited in vain.
func (b Backoff) LeastWait(asked time.Duration) (wait time.Duration, ok bool) {
	most := b.maxAsked()
	if most < 0 {
		return 0, true
	}
	return asked, asked <= most
}

func (b Backoff) maxAsked() time.Duration {
	if b.MaxAsked == 0 {
		return b.defaultAsked()
	}
	return max(b.MaxAsked, -1)
}

func (b Backoff) defaultAsked() time.Duration { return max(DefaultMaxRetryAfter, b.top()) }

// spread lengthens the base while several members see failures: it multiplies it by 1 +
// log2 of their number, up to top.
//
// A factor as large as the number itself would spread retries evenly even if they all came
// at once. But then a fleet of a thousand would wait for seconds where a single client
// waits for ten milliseconds, and limiting the number of retries is the budget's job, not
// the backoff's. In the simulator, neither that factor nor the square root of the number
// did any better.
func (b Backoff) spread(base, top time.Duration) time.Duration {
	if b.Failing < 2 {
		return base
	}
	factor := 1 + math.Log2(float64(b.Failing))
	if float64(base) >= float64(top)/factor {
		return max(base, top)
	}
	return time.Duration(float64(base) * factor)
}
