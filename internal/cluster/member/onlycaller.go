package member

import "time"

// onlyCallerAfter is how long one replica of a fleet must have made all calls to count as the only
// caller. In a low-traffic fleet, several calls in a row often come from the same replica.
const onlyCallerAfter = 30 * time.Second

// callerHistory tells whether a single replica of a program calls a service. It considers all endpoints
// together, because few members probe one that is ejected. Only a report of new calls changes it. A
// replica that calls less often than every onlyCallerAfter therefore leaves a busy one the only caller for part of
// the time.
type callerHistory struct {
	last    string        // the member that has reported the latest calls
	since   time.Duration // when that member followed another one
	several bool
}

// record notes that a member has reported new calls.
func (h *callerHistory) record(now time.Duration, member string) {
	switch {
	case h.last == "":
		h.last = member
	case h.last != member:
		*h = callerHistory{last: member, since: now, several: true}
	case now-h.since >= onlyCallerAfter:
		h.several = false
	}
}

// leaveToOnlyCaller lets an only caller judge the endpoints as it would without a cluster. The next caller
// then inherits no ejection. With a SlowFrom, the caller would take a latency up to it for normal,
// and expect the aggregators to throttle it in an overload.
func (s *programState) leaveToOnlyCaller() {
	s.tiers = nil
	for _, d := range s.endpoints.All() {
		d.row.SlowFrom = 0
	}
}
