package lastgood

import (
	"context"
	"errors"
	"math"
	"time"

	"github.com/murmuration-go/murmuration/retry"
)

const (
	defaultMaxWait    = 250 * time.Millisecond
	defaultMaxEntries = 10_000
)

func validate(c *Config) error {
	var faults []error
	check := func(ok bool, field, problem string) {
		if !ok {
			faults = append(faults, &retry.ConfigError{Field: "lastgood.Config." + field, Problem: problem})
		}
	}
	check(c.FreshFor >= 0, "FreshFor", "cannot be negative")
	check(c.StaleFor >= 0, "StaleFor", "cannot be negative")
	check(c.MaxWait >= 0, "MaxWait", "cannot be negative (0 means the default)")
	check(c.MaxEntries >= 0, "MaxEntries", "cannot be negative (0 means the default)")
	check(c.StaleFor <= 0 || c.Definitive != nil, "Definitive", "is required with StaleFor, or a deleted or forbidden value would still be served")
	return errors.Join(faults...)
}

// lifetime returns how long a value is fresh or stale. Either setting may be the largest duration.
func lifetime(c *Config) time.Duration {
	return c.FreshFor + min(c.StaleFor, math.MaxInt64-c.FreshFor)
}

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
