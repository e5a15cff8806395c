// Package incident keeps the history of the root causes that a process knows. Each fault gets one record:
// its culprit and its times, and for each affected endpoint what was decided, on what evidence, and how that
// affected the calls of this process.
//
// The package is pure: it takes observations and the time as arguments, and returns records.
package incident

import (
	"encoding/json"

	"github.com/murmuration-go/murmuration/inspect"
)

// Version is the version of the Record format. It increases only when a field changes its meaning.
// Readers ignore unknown fields.
const Version = 1

// MaxHandoverBytes is the size limit of a record that members send to each other.
const MaxHandoverBytes = 4 << 10

// Brief encodes the record, without its Course and Details, for handover to another member. It returns nil if
// the result is too large.
func Brief(r *inspect.Incident) []byte {
	brief := *r
	brief.Course = nil
	brief.Details = nil
	brief.RootCause.Paths = nil
	b, err := json.Marshal(&brief)
	if err != nil || len(b) > MaxHandoverBytes {
		return nil
	}
	return b
}

// CallCountsOf returns the numbers of calls.
func CallCountsOf(c *inspect.IncidentCallers) inspect.CallCounts {
	return inspect.CallCounts{Succeeded: c.Succeeded, Failed: c.Failed, Rejected: c.Rejected, Waited: c.Waited}
}
