package incident

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// Duration is what the records say about how long faults have lasted, in whole seconds.
type Duration struct {
	least, most time.Duration
	unbounded   bool // no recovery was seen, so most is only the time for which the incident was shown
}

// DurationOf returns the duration of a record's fault. It is a range if the successes came late, or if the
// culprit is an endpoint, which gets too few calls to date its recovery.
func DurationOf(r *inspect.Incident) Duration {
	least := r.Ended.Sub(r.Began).Round(time.Second)
	d := Duration{least: least, most: least, unbounded: r.Cut || r.Ongoing && r.Recovered.IsZero()}
	if r.Cleared.IsZero() {
		d.unbounded = d.unbounded || r.LowerBound
	} else if r.Cut || r.LowerBound || r.RootCause.Endpoint != "" {
		d.most = max(r.Cleared.Sub(r.Began).Round(time.Second), least)
	}
	return d
}

// Lasted says how long the fault of a record has lasted.
func Lasted(r *inspect.Incident) string {
	d := DurationOf(r)
	if r.Ongoing && r.Recovered.IsZero() {
		return "ongoing, " + Duration{least: d.least, most: d.least}.String() + " so far"
	}
	return d.String()
}

// Add adds the duration of another fault.
func (d *Duration) Add(o Duration) {
	*d = Duration{d.least + o.least, d.most + o.most, d.unbounded || o.unbounded}
}

// String returns the duration in the words of all views. The console has a copy in words.js.
func (d Duration) String() string {
	least, most := inspect.FormatDuration(d.least), inspect.FormatDuration(d.most)
	switch {
	case d.unbounded && d.least > 0:
		return "at least " + least
	case d.unbounded && d.most > 0:
		return "end not seen, shown for " + most
	case d.unbounded:
		return "end not seen"
	case d.most == 0:
		return "under 1 s"
	case d.least == 0:
		return "up to " + most
	case least != most:
		return least + " to " + most
	}
	return least
}
