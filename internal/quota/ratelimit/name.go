package ratelimit

import (
	"strings"
	"time"
)

// field is what a header has the value of.
type field int

const (
	limit field = iota
	remaining
	used
	reset
	resetAfter // seconds, and never a date
	window     // its length in seconds
	windowMS   // the same in milliseconds
	refill     // what a bucket gets in each window, where the limit is its size
	refillEach // the same, where the window is a second
)

var fields = [...]struct {
	name string
	is   field
}{
	{"limit", limit}, {"max", limit}, {"burst-capacity", limit},
	{"remaining", remaining}, {"used", used}, {"reset", reset}, {"reset-after", resetAfter},
	{"renewalperiod", window}, {"interval-seconds", window}, {"interval-milliseconds", windowMS}, {"interval-ms", windowMS},
	{"fillrate", refill}, {"replenish-rate", refillEach},
}

// periods are the times that a header can name behind what it has the value of.
var periods = [...]struct {
	name string
	is   time.Duration
}{{"second", time.Second}, {"minute", time.Minute}, {"hour", time.Hour}, {"day", 24 * time.Hour}, {"month", 30 * 24 * time.Hour}}

// cutName divides the name of a header, such as X-RateLimit-Remaining-Tokens, after "ratelimit" or "rate-limit". The rest has no
// hyphen in front. It returns false for all other headers.
func cutName(name string) (family, rest string, ok bool) {
	for i := 0; i+len("ratelimit") <= len(name); i++ {
		if name[i]|0x20 != 'r' || i > 0 && name[i-1] != '-' {
			continue
		}
		for _, word := range [...]string{"ratelimit", "rate-limit"} {
			if end := i + len(word); end <= len(name) && strings.EqualFold(name[i:end], word) && (end == len(name) || name[end] == '-' && end+1 < len(name)) {
				return name[:end], strings.TrimPrefix(name[end:], "-"), true
			}
		}
	}
	return "", "", false
}

// cutField divides the rest of a name into the field and what is counted, which may stand before or behind it. A period may stand
// behind that, or in its place.
func cutField(rest string) (f field, unit string, per time.Duration, ok bool) {
	for _, x := range fields {
		n := len(x.name)
		switch {
		case len(rest) < n:
			continue
		case strings.EqualFold(rest, x.name):
			unit = ""
		case strings.EqualFold(rest[:n], x.name) && rest[n] == '-' && !strings.EqualFold(rest, "reset-after"):
			unit = rest[n+1:]
		case strings.EqualFold(rest[len(rest)-n:], x.name) && rest[len(rest)-n-1] == '-':
			unit = rest[:len(rest)-n-1]
		default:
			continue
		}
		unit, per = cutPeriod(unit)
		return x.is, unit, per, true
	}
	return 0, "", 0, false
}

// cutPeriod divides what is counted, such as tokens-minute, from the time that the limit is for.
func cutPeriod(name string) (unit string, per time.Duration) {
	for _, p := range periods {
		if n := len(name) - len(p.name); n >= 0 && strings.EqualFold(name[n:], p.name) && (n == 0 || name[n-1] == '-') {
			return name[:max(n-1, 0)], p.is
		}
	}
	return name, 0
}

// sameUnit compares what is counted. Requests often have no name.
func sameUnit(a, b string) bool {
	return isRequests(a) && isRequests(b) || strings.EqualFold(a, b)
}

func isRequests(unit string) bool {
	return unit == "" || strings.EqualFold(unit, "requests") || strings.EqualFold(unit, "req")
}
