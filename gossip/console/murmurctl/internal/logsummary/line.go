// Package logsummary reads what logs say of services, for people, and sums up what several replicas have said of the same trouble.
package logsummary

import (
	"regexp"
	"strconv"
	"time"
)

// Line is what a line of a log says of a service.
type Line struct {
	Service      string
	Does, Why    string    // such as "hangs on both pods", and ": look at payments"; empty in the line that ends the trouble
	Began, Ended time.Time // Ended is zero unless it is over. Without a date in the log they are of the year 0. The zone is that of the log.

	Failed, Calls, Refused uint64 // Refused are among Failed
	Waited                 uint64 // calls that had to wait in the queue

	logged string // when
}

const (
	timeOfDay = `(\d\d:\d\d:\d\d)`
	from      = `(?:gossip|failover): ([^"]+?) `
	failed    = `(\d+) of (\d+) calls failed(?:, (\d+) of them not sent)?`

	// waited also matches the wording in the logs of earlier releases.
	waited = `(\d+) calls (?:had to wait in the queue|without any timeout had to wait for room)`

	// fate has five groups: three for the calls that failed, and one for each place of waited.
	fate = `(?:` + failed + `(?:; ` + waited + `)?|` + waited + `)`
)

// The patterns also match the wording of earlier releases, such as "hangs" and "answers again".
var (
	begins = regexp.MustCompile(from + `((?:has been |hangs|fails|is slow|does badly)[^"]*?) since ` + timeOfDay + `([^"]*?)\. ` + fate)
	ends   = regexp.MustCompile(from + `(?:has recovered|answers again|has not been called for a minute)\. From ` + timeOfDay + ` to ` + timeOfDay + ` ` + fate)
	stamp  = regexp.MustCompile(`\d{4}[-/]\d\d[-/]\d\d[ T]\d\d:\d\d:\d\d(?:\.\d+)?`)
)

// Read returns what a text says, if it has such a line.
func Read(text []byte) (l Line, found bool) {
	m := begins.FindSubmatchIndex(text)
	over := m == nil
	if over {
		if m = ends.FindSubmatchIndex(text); m == nil {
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
	if all := stamp.FindAll(text[:m[0]], -1); all != nil { // the last one is the program's own, and in its zone
		l.logged = string(all[len(all)-1])
		logged, _ = time.Parse("2006-01-02 15:04:05", l.logged[:4]+"-"+l.logged[5:7]+"-"+l.logged[8:10]+" "+l.logged[11:19])
	}
	n := len(m)/2 - 5 // the first group of fate
	l.Service, l.Failed, l.Calls, l.Refused = part(1), count(n), count(n+1), count(n+2)
	l.Waited = count(n+3) + count(n+4)
	if !over {
		l.Does, l.Began, l.Why = part(2), at(part(3), logged), part(4)
		return l, true
	}
	l.Began, l.Ended = at(part(2), logged), at(part(3), logged)
	if l.Began.After(l.Ended) { // midnight was between them
		l.Began = l.Began.AddDate(0, 0, -1)
	}
	return l, true
}

// at returns when it was so late, as near as possible to another time.
func at(clock string, near time.Time) time.Time {
	t, _ := time.Parse(time.TimeOnly, clock) // the year 0
	if near.IsZero() {
		return t
	}
	y, m, d := near.Date()
	t = time.Date(y, m, d, t.Hour(), t.Minute(), t.Second(), 0, time.UTC)
	return t.Add(near.Sub(t).Round(24 * time.Hour))
}
