package backoff

import (
	"math"
	"testing"
	"time"
)

// TestText checks that a default and the same number given explicitly have the same text,
// and so do all values that turn a rule off.
func TestText(t *testing.T) {
	const ms, forever = time.Millisecond, time.Duration(math.MaxInt64)
	plain := DefaultBaseDelay.String() + " to " + DefaultMaxDelay.String()
	for b, want := range map[Backoff]string{
		{}:                                    plain,
		{Base: DefaultBaseDelay}:              plain,
		{Max: DefaultMaxDelay}:                plain,
		{Base: 10 * ms, Max: 2000 * ms}:       "10ms to 2s",
		{Base: 1, Max: forever}:               "1ns to " + forever.String(),
		{Base: -1}:                            "0s to 0s",
		{Base: -5, Max: 30 * ms}:              "0s to 0s",
		{Base: time.Hour}:                     "1h0m0s to 1h0m0s",
		{MaxRetryAfter: DefaultMaxRetryAfter}: plain,
		{MaxRetryAfter: time.Hour}:            plain + " asked 1h0m0s",
		{MaxRetryAfter: -1}:                   plain + " asked 0s",
		{MaxRetryAfter: -2}:                   plain + " asked 0s",
	} {
		if got := b.String(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
