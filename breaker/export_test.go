package breaker

import "github.com/murmuration-go/murmuration/internal/upstream/health"

// RecordOf is exported for the tests of package breaker_test.
func RecordOf(b *Breaker) *health.Record { return b.record }
