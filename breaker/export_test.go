package breaker

import "github.com/murmuration-go/murmuration/internal/host"

// RecordOf is exported for the tests of package breaker_test.
func RecordOf(b *Breaker) *host.Record { return b.record }
