package ratelimit

import (
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/retryafter"
)

// count parses a non-negative number.
func count(s string) (float64, bool) {
	s = strings.Trim(s, " \t")
	if s == "" || strings.Trim(s, "0123456789.") != "" {
		return 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	return f, err == nil && f <= maxHeaderValue
}

// maxHeaderValue is the largest plausible number in a header. Some servers send the largest integer
// for "no limit".
const maxHeaderValue = 1e15

// parseReset parses a reset time: a number of seconds, a Unix time in seconds or milliseconds, a Go
// duration, or a date. fills is set for a Go duration, because servers that send one mean the time
// until a token bucket is full.
func parseReset(s string, now time.Time) (d time.Duration, fills, ok bool) {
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
