package retryafter

import (
	"strings"
	"time"
)

// withUnits reads a duration that names its units: "1m0s", "500ms", "5 seconds", "PT1M30S"
// (ISO 8601) or "00:01:30". Unlike time.ParseDuration, it saturates instead of overflowing. It
// avoids package regexp, which would add to the size of every client.
func withUnits(s string) (time.Duration, bool) {
	if strings.Count(s, ":") == 2 {
		return withColons(s)
	}
	const numeric = "0123456789."
	s = strings.TrimPrefix(strings.ToLower(s), "pt")
	var total float64
	for {
		rest := strings.TrimLeft(s, numeric)
		n, ok := Seconds(s[:len(s)-len(rest)])
		end := strings.IndexAny(rest, numeric)
		if end < 0 {
			end = len(rest)
		}
		unit := unitOf(strings.Trim(rest[:end], " "))
		if !ok || unit == 0 {
			return 0, false
		}
		total += n * unit.Seconds()
		s = rest[end:]
		if s == "" {
			return Duration(total), true
		}
	}
}

// withColons reads hours, minutes and seconds, as .NET and Python format a duration.
func withColons(s string) (time.Duration, bool) {
	var total float64
	for i, field := range strings.Split(s, ":") {
		n, ok := Seconds(field)
		if !ok {
			return 0, false
		}
		if i > 0 && n >= 60 { // Only the hours are unbounded.
			return 0, false
		}
		if i < 2 && strings.Contains(field, ".") { // Only the seconds may have a fraction.
			return 0, false
		}
		total = 60*total + n
	}
	return Duration(total), true
}

// unitOf returns the length of a unit that is named in lower case, or 0 if the name is unknown.
func unitOf(name string) time.Duration {
	switch name {
	case "ns":
		return time.Nanosecond
	case "us", "µs", "μs":
		return time.Microsecond
	case "ms", "millisecond", "milliseconds":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return 24 * time.Hour
	}
	return 0
}
