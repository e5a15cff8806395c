package ratelimit

import (
	"strings"
	"time"
)

// field identifies the property of a limit that a header contains.
type field int

const (
	limit field = iota
	remaining
	used
	reset
	resetAfter // seconds, and never a date
	window     // the window length in seconds
	windowMS   // the same in milliseconds
	refill     // tokens that a bucket gains per window; the limit is then its size
	refillEach // the same, with a window of one second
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

// periods are the window lengths that a header name can have as a suffix.
var periods = [...]struct {
	name string
	is   time.Duration
}{{"second", time.Second}, {"minute", time.Minute}, {"hour", time.Hour}, {"day", 24 * time.Hour}, {"month", 30 * 24 * time.Hour}}

// cutName splits a header name, such as X-RateLimit-Remaining-Tokens, after "ratelimit" or
// "rate-limit". rest has no leading hyphen. It returns false for all other headers.
func cutName(name string) (family, rest string, ok bool) {
	for i := 0; i+len("ratelimit") <= len(name); i++ {
		if name[i]|0x20 != 'r' || i > 0 && name[i-1] != '-' {
			continue
		}
		for _, word := range [...]string{"ratelimit", "rate-limit"} {
			end := i + len(word)
			if end > len(name) || !strings.EqualFold(name[i:end], word) {
				continue
			}
			wordFollows := end+1 < len(name) && name[end] == '-'
			if end == len(name) || wordFollows {
				return name[:end], strings.TrimPrefix(name[end:], "-"), true
			}
		}
	}
	return "", "", false
}

// cutField splits the rest of a header name into the field and the unit, which may precede or
// follow it. A period may follow the unit, or replace it.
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

// cutPeriod splits a name such as tokens-minute into its unit and its period.
func cutPeriod(name string) (unit string, per time.Duration) {
	for _, p := range periods {
		n := len(name) - len(p.name)
		startsWord := n == 0 || n > 0 && name[n-1] == '-'
		if startsWord && strings.EqualFold(name[n:], p.name) {
			return name[:max(n-1, 0)], p.is
		}
	}
	return name, 0
}

// sameUnit compares two units. An empty unit means requests.
func sameUnit(a, b string) bool {
	return isRequests(a) && isRequests(b) || strings.EqualFold(a, b)
}

func isRequests(unit string) bool {
	return unit == "" || strings.EqualFold(unit, "requests") || strings.EqualFold(unit, "req")
}
