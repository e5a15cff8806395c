package retry

import "github.com/murmuration-go/murmuration/internal/call"

// Exported for the tests of package retry_test.
const ShortestDelay = call.ShortestHedgeDelay
