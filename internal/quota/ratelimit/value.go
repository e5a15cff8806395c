package ratelimit

import (
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// count reads a number that is not negative.
func count(s string) (float64, bool) {
	s = strings.Trim(s, " \t")
	if s == "" || strings.Trim(s, "0123456789.") != "" {
		return 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil && f <= greatest
}

// greatest is the largest number that a header is believed to mean. Some servers write the largest integer for "no limit".
const greatest = 1e15

// until reads when something is over: a number of seconds, a Unix time in seconds or milliseconds, a duration as Go writes it, or a
// date. fills is set for a duration: those who send one say when a bucket will be full.
func until(s string, now time.Time) (d time.Duration, fills, ok bool) {
	s = strings.Trim(s, " \t")
	if n, ok := count(s); ok {
		return retryafter.FromNow(n, now), false, true
	}
	if d, err := time.ParseDuration(s); err == nil {
		return max(d, 0), true, d >= 0
	}
	at, ok := retryafter.Date(s)
	if !ok {
		return 0, false, false
	}
	return max(at.Sub(now), 0), false, true
}
