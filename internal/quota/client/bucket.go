package client

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
)

// bucket is a token bucket whose rate and size may change.
type bucket struct {
	rate, size, tokens float64
	at                 time.Duration
}

func (b *bucket) fill(now time.Duration) {
	if now > b.at {
		b.tokens = min(b.size, b.tokens+quota.Since(now, b.at)*b.rate)
		b.at = now
	}
}

// wait returns how long a call must wait. A call that costs more than the bucket holds is admitted
// when the bucket is full, and leaves a debt.
func (b *bucket) wait(cost float64) time.Duration {
	return b.timeToEarn(min(cost, b.size) - b.tokens)
}

// timeToEarn returns how long the bucket takes to gain the given tokens.
func (b *bucket) timeToEarn(tokens float64) time.Duration {
	switch {
	case tokens <= 1e-9:
		return 0
	case tokens >= b.rate*quota.Forever.Seconds():
		return quota.Forever
	}
	return max(time.Duration(tokens/b.rate*float64(time.Second)), 1)
}
