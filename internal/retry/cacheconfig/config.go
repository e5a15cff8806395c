// Package cacheconfig declares lastgood.Config. Package otel instruments that type, and would link
// the cache's store into every program if it imported package lastgood.
package cacheconfig

import (
	"context"
	"time"
)

// Config configures a lastgood.Cache. The zero Config stores nothing, and only coalesces concurrent
// reads.
type Config struct {
	// FreshFor is how long a value is returned without a call. It also limits the backoff after
	// failed refreshes.
	FreshFor time.Duration

	// StaleFor is how much longer the value is a fallback for a call that fails or is slow.
	StaleFor time.Duration

	// MaxWait is how long after the start of a refresh callers take the stale value. The default is
	// 250 ms.
	MaxWait time.Duration

	// MaxEntries is how many values are kept. Beyond that, one that has rarely been read of late is
	// evicted. The default is 10,000.
	MaxEntries int

	// Definitive reports whether an error is a final response about the key, such as 404 or 410.
	// Such an error removes the value, and is shared with the callers that wait. StaleFor requires
	// this function. It must be safe for concurrent use.
	Definitive func(error) bool

	// OnResult is called at the end of each Get with the source of its result: "fresh" or "stale"
	// for a stored value, "loaded" for the caller's own load, "shared" for that of another caller,
	// or "failed" for an error that is not definitive. It must be safe for concurrent use.
	OnResult func(ctx context.Context, source string)
}
