package failoverhttp

import (
	"net/http"
	"time"
)

// Exported for the tests of package failoverhttp_test.
const DefaultDrainTimeout = defaultDrainTimeout

// StatusInBody returns the grpc-status in a body with the given Content-Type that comes in these parts.
func StatusInBody(contentType string, parts ...[]byte) string {
	f := newFrameParser(contentType)
	for _, p := range parts {
		f.feed(p)
	}
	return f.status()
}

// WaitMemory returns how many bytes of the budgets for responses are in use.
func WaitMemory() int64 { return prefetchMemory.used.Load() + responseMemory.used.Load() }

// ShortenGRPCTimeout returns what a Grpc-Timeout means before and after elapsed has been deducted.
func ShortenGRPCTimeout(value string, elapsed time.Duration) (before, after time.Duration) {
	h := http.Header{grpcTimeout: {value}, connectTimeout: {value}}
	shortenRPCTimeouts(h, elapsed)
	return parseGRPCTimeout(value), parseGRPCTimeout(h.Get(grpcTimeout))
}

// HedgeMemory returns how many bytes of the budget for hedges are in use.
func HedgeMemory() int64 { return hedgeMemory.used.Load() }
