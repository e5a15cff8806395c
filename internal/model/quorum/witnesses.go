package quorum

import "time"

// Witnesses tracks the last two distinct members that reported an event. The zero Witnesses has no
// reports.
type Witnesses struct {
	Last  string        // the member that reported last
	At    time.Duration // the time of its report
	other time.Duration // the time of the last report by a different member
}

// longAgo is longer than any period that Since is asked about. A zero time cannot stand for
// "never", because the clock may start at any value.
const longAgo = 1000 * time.Hour

// Record records that a member has reported the event.
func (v *Witnesses) Record(now time.Duration, member string) {
	if v.Last == "" {
		v.other = now - longAgo
	} else if v.Last != member {
		v.other = v.At
	}
	v.Last, v.At = member, now
}

// Since returns how many members have reported the event after the given time: 0, 1, or 2 for two
// or more.
func (v *Witnesses) Since(then time.Duration) int {
	switch {
	case v.Last == "" || v.At <= then:
		return 0
	case v.other <= then:
		return 1
	}
	return 2
}
