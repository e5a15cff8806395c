package client

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
)

// bucket is a token bucket, of which both the rate and the size may change.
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

// wait returns how long a call must wait. One that costs more than the bucket holds goes when it is full, and leaves a debt.
func (b *bucket) wait(cost float64) time.Duration {
	return b.lasts(min(cost, b.size) - b.tokens)
}

// lasts returns how long it takes until so much has come in.
func (b *bucket) lasts(tokens float64) time.Duration {
	switch {
	case tokens <= 1e-9:
		return 0
	case tokens >= b.rate*quota.Forever.Seconds():
		return quota.Forever
	}
	return max(time.Duration(tokens/b.rate*float64(time.Second)), 1)
}
