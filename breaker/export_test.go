package breaker

import (
	"context"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// RecordOf is exported for the tests of package breaker_test.
func RecordOf(b *Breaker) *health.Record { return b.record }

// DoAttempt is Do for attempt number n of a call.
func DoAttempt(ctx context.Context, b *Breaker, n int, fn func(context.Context) error) error {
	return b.do(ctx, attempts.Of(ctx), n, fn)
}

// LogTo records the state changes of a breaker without a cluster.
func LogTo(b *Breaker, log *upstream.Log) { b.log = log }
