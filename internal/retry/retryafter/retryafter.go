// Package retryafter parses the Retry-After header, and the durations and dates in related headers.
package retryafter

import (
	"math"
	"strconv"
	"strings"
	"time"
)

// Read returns the wait that the Retry-After header asks for. RFC 9110, section 10.2.3, allows a
// number of seconds or a date. Read also accepts fractions of a second, Unix times, durations with
// units (see withUnits) and other date formats (see Date). A date is compared with the response's
// Date header if there is one, so that clock skew does not matter. Retry-After-Ms is more precise
// and takes precedence.
func Read(h map[string][]string, now time.Time) (time.Duration, bool) {
	for _, name := range [...][2]string{{"Retry-After-Ms", "retry-after-ms"}, {"X-Ms-Retry-After-Ms", "x-ms-retry-after-ms"}} {
		if ms, ok := Seconds(strings.Trim(Header(h, name[0], name[1]), " \t")); ok {
			return Duration(ms / 1e3), true
		}
	}
	v := strings.Trim(Header(h, "Retry-After", "retry-after"), " \t\"")
	if v == "" {
		return 0, false
	}
	if d, ok := readValue(v, h, now); ok {
		return d, true
	}
	// A proxy may join repeated headers into a list. As with separate headers, the first one
	// counts. It ends at the first comma, or at the second if it is a date that starts with a
	// weekday.
	items := strings.SplitN(v, ", ", 3)
	for n := 1; n < len(items); n++ {
		if d, ok := readValue(strings.Join(items[:n], ", "), h, now); ok {
			return d, true
		}
	}
	return 0, false
}

// readValue reads one value of the Retry-After header of a response with the headers h.
func readValue(v string, h map[string][]string, now time.Time) (time.Duration, bool) {
	if n, ok := Seconds(v); ok {
		if n >= minUnixTime {
			now = ServerTime(h, now)
		}
		return FromNow(n, now), true
	}
	if d, ok := withUnits(v); ok {
		return d, true
	}
	at, ok := Date(v)
	if !ok {
		return 0, false
	}
	return max(at.Sub(ServerTime(h, now)), 0), true
}

// Seconds reads a number of seconds, with or without a fraction.
func Seconds(s string) (float64, bool) {
	whole, fraction, _ := strings.Cut(s, ".")
	if whole == "" || strings.Trim(whole+fraction, "0123456789") != "" {
		return 0, false
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil {
		f = math.Inf(1)
	}
	return f, true
}

// ServerTime returns the time by the server's clock if the response has it, or else now.
func ServerTime(h map[string][]string, now time.Time) time.Time {
	if sent, ok := Date(Header(h, "Date", "date")); ok {
		return sent
	}
	return now
}

// Header returns the first value of a header, given its name in canonical HTTP form and in the
// lower case of gRPC metadata.
func Header(h map[string][]string, http, grpc string) string {
	for _, name := range [...]string{http, grpc} {
		if lines := h[name]; len(lines) > 0 {
			return lines[0]
		}
	}
	return ""
}

// minUnixTime is the smallest number that is read as a Unix time. As a number of seconds it would
// be over three years, which no server requests.
const minUnixTime = 1e8

// FromNow converts n to a duration. Depending on its size, n is a number of seconds, or a Unix time
// in seconds or milliseconds.
func FromNow(n float64, now time.Time) time.Duration {
	switch {
	case n >= 1e11:
		n = (n - float64(now.UnixMilli())) / 1e3
	case n >= minUnixTime:
		n -= float64(now.UnixMilli()) / 1e3
	}
	return Duration(n)
}

// Duration converts a number of seconds. It returns 0 for a negative number, and saturates.
func Duration(seconds float64) time.Duration {
	const longest = math.MaxInt64 / int64(time.Second)
	if seconds >= float64(longest) {
		return time.Duration(longest) * time.Second
	}
	return time.Duration(math.Round(max(seconds, 0) * float64(time.Second)))
}

// These are the layouts that Date tries, the most common first. A day written as "2" matches one or
// two digits, and fractions of a second are always accepted.
var (
	layoutsWithWeekday = []string{
		"Mon, 2 Jan 2006 15:04:05 GMT", "Monday, 2-Jan-06 15:04:05 GMT", time.ANSIC, // RFC 9110
		"Mon, 2 Jan 2006 15:04:05 Z0700", "Mon, 2 Jan 2006 15:04:05 -07:00", "Mon, 2 Jan 2006 15:04:05 GMT-07:00",
		"Mon, 2 Jan 06 15:04:05 GMT", "Mon, 2 Jan 2006 15:04 GMT", "Monday, 2 Jan 2006 15:04:05 GMT",
		"Mon, 2-Jan-2006 15:04:05 GMT", "Monday, 2-Jan-2006 15:04:05 GMT", // cookies
		"Mon Jan 2 2006 15:04:05 GMT-0700", // JavaScript
		"Mon Jan 2 15:04:05 GMT 2006",      // Java and date(1)
	}
	layoutsWithoutWeekday = []string{
		time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05-0700",
		"2006-01-02 15:04:05 GMT", "2006-01-02 15:04:05 -0700", // Ruby
		"2006-01-02 15:04:05Z07:00",     // Python
		"2006-01-02 15:04:05 -0700 MST", // Go
		"2 Jan 2006 15:04:05 GMT", "2 Jan 2006 15:04:05 -0700",
	}
)

// Date reads a date in the formats of RFC 9110 and RFC 3339, or in the default format of a common
// language. The zone must be GMT, UTC or a numeric offset, because other names are ambiguous.
func Date(s string) (time.Time, bool) {
	if s == "" {
		return time.Time{}, false
	}
	s, _, _ = strings.Cut(s, " (")  // JavaScript appends the name of the zone.
	s, _, _ = strings.Cut(s, "[")   // So does Java.
	s, _, _ = strings.Cut(s, " m=") // Go appends its monotonic clock.
	s = strings.Replace(s, " UTC", " GMT", 1)
	layouts := layoutsWithWeekday
	if s < "A" {
		layouts = layoutsWithoutWeekday
	}
	for _, layout := range layouts {
		if t, err := time.Parse(layout, s); err == nil {
			return t, true
		}
	}
	return time.Time{}, false
}
