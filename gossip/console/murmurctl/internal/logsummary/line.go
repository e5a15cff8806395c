// Package logsummary parses the human-readable log lines about a degraded service, and merges the
// lines of several replicas into one summary per outage. murmurctl uses it for logs that have no
// incident records.
package logsummary

import (
	"regexp"
	"strconv"
	"time"
)

// Line is a parsed log line that reports the start or the end of a service's outage.
type Line struct {
	Service        string
	Condition, Why string    // such as "has been slow" and ": look at payments"; empty in a recovery line
	Began, Ended   time.Time // in the log's time zone, and in year 0 if it has no dates; Ended is zero until recovery

	Failed, Calls, Refused uint64 // Failed includes Refused
	Waited                 uint64 // calls that had to wait in the queue

	logged string // the line's timestamp, which distinguishes otherwise equal lines
}

const (
	timeOfDay = `(\d\d:\d\d:\d\d)`
	from      = `(?:gossip|failover): (?:calls to )?([^"]+?) `
	failed    = `(\d+) of (\d+) calls failed(?:, (\d+) of them not sent)?`

	// callsAffected is the condition of a line that accuses no service. Its subject is the calls.
	callsAffected = "have failed or waited"

	// waited also matches the wording in the logs of earlier releases.
	waited = `(\d+) calls (?:had to wait in the queue|without any timeout had to wait for room)`

	// callCounts has five groups: three for the calls that failed, and one for each occurrence of
	// waited.
	callCounts = `(?:` + failed + `(?:; ` + waited + `)?|` + waited + `)`
)

// The patterns also match the wording of earlier releases, such as "hangs" and "answers again".
var (
	begins = regexp.MustCompile(from + `((?:has been |hangs|fails|is slow|does badly|` + callsAffected + `)[^"]*?) since ` + timeOfDay + `([^"]*?)\. ` + callCounts)
	ends   = regexp.MustCompile(from + `(?:has recovered|answers again|has not been called for a minute)\. From ` + timeOfDay + ` to ` + timeOfDay + ` ` + callCounts)
	stamp  = regexp.MustCompile(`\d{4}[-/]\d\d[-/]\d\d[ T]\d\d:\d\d:\d\d(?:\.\d+)?`)
)

// Read parses the first line in text that reports the start of an outage, or else its end.
func Read(text []byte) (l Line, found bool) {
	m := begins.FindSubmatchIndex(text)
	over := m == nil
	if over {
		m = ends.FindSubmatchIndex(text)
		if m == nil {
			return Line{}, false
		}
	}
	part := func(i int) string {
		if m[2*i] < 0 {
			return ""
		}
		return string(text[m[2*i]:m[2*i+1]])
	}
	count := func(i int) uint64 {
		n, _ := strconv.ParseUint(part(i), 10, 64) // "" is 0
		return n
	}
	var logged time.Time
	if all := stamp.FindAll(text[:m[0]], -1); all != nil { // the last timestamp is the program's own, in its time zone
		l.logged = string(all[len(all)-1])
		logged, _ = time.Parse("2006-01-02 15:04:05", l.logged[:4]+"-"+l.logged[5:7]+"-"+l.logged[8:10]+" "+l.logged[11:19])
	}
	n := len(m)/2 - 5 // the first group of callCounts
	l.Service = part(1)
	l.Failed = count(n)
	l.Calls = count(n + 1)
	l.Refused = count(n + 2)
	l.Waited = count(n+3) + count(n+4)
	if !over {
		l.Condition = part(2)
		l.Began = nearestTime(part(3), logged)
		l.Why = part(4)
		return l, true
	}
	l.Began, l.Ended = nearestTime(part(2), logged), nearestTime(part(3), logged)
	if l.Began.After(l.Ended) { // midnight was between them
		l.Began = l.Began.AddDate(0, 0, -1)
	}
	return l, true
}

// nearestTime returns the instant with the given time of day that is closest to near.
func nearestTime(clock string, near time.Time) time.Time {
	t, _ := time.Parse(time.TimeOnly, clock) // the year 0
	if near.IsZero() {
		return t
	}
	y, m, d := near.Date()
	t = time.Date(y, m, d, t.Hour(), t.Minute(), t.Second(), 0, time.UTC)
	return t.Add(near.Sub(t).Round(24 * time.Hour))
}
