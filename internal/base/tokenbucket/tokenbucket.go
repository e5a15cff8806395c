// Package tokenbucket wraps the limiter of x/time/rate so that its clock never runs backwards.
//
// Concurrent callers read the clock first and take the limiter's lock afterwards, so their
// timestamps arrive out of order. rate.Limiter then moves its own time back, and credits the same
// interval twice. Under contention it allows several times its limit.
package tokenbucket

import (
	"sync"
	"time"

	"golang.org/x/time/rate"
)

// maxReordering is how late a timestamp may be. An earlier one shows that the clock was set back,
// as each testing/synctest bubble does. The bucket follows that, or it would stop filling.
const maxReordering = time.Minute

// Bucket is a token bucket. It is safe for concurrent use.
type Bucket struct {
	mu      sync.Mutex
	latest  time.Time
	limiter *rate.Limiter
}

// New returns a full bucket that holds burst tokens.
func New(perSecond float64, burst int) *Bucket {
	return &Bucket{limiter: rate.NewLimiter(rate.Limit(perSecond), burst)}
}

// Allow is AllowN for one token at the current time.
func (b *Bucket) Allow() bool { return b.AllowN(time.Now(), 1) }

// AllowN takes n tokens if the bucket has them, and reports whether it did.
func (b *Bucket) AllowN(now time.Time, n int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.limiter.AllowN(b.advance(now), n)
}

// Take takes one token, even if that overdraws the bucket.
func (b *Bucket) Take(now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limiter.ReserveN(b.advance(now), 1)
}

// TokensAt returns the number of tokens in the bucket.
func (b *Bucket) TokensAt(now time.Time) float64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.limiter.TokensAt(b.advance(now))
}

// SetRate changes the rate and the size of the bucket.
func (b *Bucket) SetRate(now time.Time, perSecond float64, burst int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	now = b.advance(now)
	b.limiter.SetLimitAt(now, rate.Limit(perSecond))
	b.limiter.SetBurstAt(now, burst)
}

// advance returns the time to use in place of now. The caller holds b.mu.
func (b *Bucket) advance(now time.Time) time.Time {
	switch late := b.latest.Sub(now); {
	case late < 0:
		b.latest = now
	case late > maxReordering:
		b.latest = now
		b.limiter.SetBurstAt(now, b.limiter.Burst()) // sets the limiter's own time
	}
	return b.latest
}
