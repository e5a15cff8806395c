package client

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/quota"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// remainder is the quota that the provider has reported as left. A member may have an equal share of
// it in flight, whatever its bucket holds. Each response renews the share, so a single busy member
// can use most of the remainder. Other members may have used it since, so an old report admits one call.
//
// A provider may have other limits than the one in its headers. So a rejection suspends the use of
// the remainder, for longer each time.
type remainder struct {
	left       float64       // without the reserve, and without later calls that brought no report
	unanswered float64       // the cost of the calls in flight whose end will be reported
	unheard    float64       // the cost of other recent calls, less those for which Heard has been called
	unheardAt  time.Duration // when the last of them was sent
	reportedAt time.Duration // when the last report arrived
	renewedAt  time.Duration // when the last call was sent whose report has raised left
	probeAt    time.Duration // from when one call may find out what is left; may be quota.Forever
	source     reportSource

	suspendedUntil time.Duration
	suspension     time.Duration // the length of the latest suspension
}

// reportSource says whether the provider reports a remainder.
type reportSource uint8

const (
	mayReport reportSource = iota // no call has had a response yet
	reports
	neverReported
)

const (
	// reserveFraction is the part of the limit that is sent only at the limit's rate. It covers the
	// calls of other clients, and wrong estimates of a cost.
	reserveFraction = .04

	reportLifetime  = 5 * time.Second  // in a cluster
	unheardLifetime = 10 * time.Second // after which such calls are assumed to have ended

	minSuspension = time.Second
	maxSuspension = 40 * time.Second
)

// usesRemainder reports whether a reported remainder may admit calls now.
func (m *Member) usesRemainder(now time.Duration) bool {
	if m.needsAcknowledgement() {
		return false
	}
	return usesWindows(m.limit) && now >= m.remainder.suspendedUntil && m.pause.remaining(now) == 0
}

// remainderCovers reports whether the reported remainder admits a call.
func (m *Member) remainderCovers(now time.Duration, cost float64) bool {
	r := &m.remainder
	if !m.usesRemainder(now) {
		return false
	}
	inFlight := r.inFlight(now)
	if inFlight == 0 && now >= r.probeAt {
		// Without any report so far, only the member's own count shows that much is left.
		return r.source == reports || m.estimator.Window.Left(now)-cost >= m.limit.Count*3/4
	}
	members := float64(m.live + m.missing)
	outdated := members > 1 && now-r.reportedAt > reportLifetime
	if outdated && inFlight > 0 {
		return false
	}
	return inFlight+cost <= r.left/members
}

// inFlight returns the cost of the calls that the last report may not include.
func (r *remainder) inFlight(now time.Duration) float64 {
	if now-r.unheardAt > unheardLifetime {
		r.left -= r.unheard
		r.unheard = 0
	}
	return r.unanswered + r.unheard
}

// recordSend records that a call is sent. reported is that of its Request.
func (r *remainder) recordSend(now time.Duration, cost float64, reported bool) {
	if reported {
		r.unanswered += cost
		return
	}
	r.unheard += cost
	r.unheardAt = now
	if now >= r.probeAt { // No response may follow, so there is only one probe.
		r.probeAt = quota.Forever
	}
}

// EndCall records that a call is no longer in flight. Call it once, before RecordResponse.
func (m *Member) EndCall(cost float64) {
	r := &m.remainder
	own := min(r.unanswered, cost)
	r.unanswered -= own
	r.unheard = max(r.unheard-(cost-own), 0) // In shadow mode, no call counts as reported.
}

// EndUnknownCall is EndCall for a call that was not Reported, and whose cost is unknown.
func (m *Member) EndUnknownCall() {
	m.remainder.unheard = max(m.remainder.unheard-m.typicalCost(), 0)
}

// awaitsRemainder reports whether the responses to the calls in flight may admit the given cost.
func (m *Member) awaitsRemainder(now time.Duration, cost float64) bool {
	r := &m.remainder
	if r.unanswered == 0 || !m.usesRemainder(now) {
		return false
	}
	if r.source == mayReport || now >= r.probeAt {
		return cost <= m.limit.Count
	}
	return r.unanswered+cost <= r.left
}

// recordRemainder records the response to a call.
func (m *Member) recordRemainder(now time.Duration, cost float64, s *limits.Status) {
	r := &m.remainder
	if s.Refused {
		r.suspend(now)
	}
	switch {
	case !m.describesLimit(now, s):
		r.recordNoReport(now, cost)
	case r.isReplacedBy(now, s):
		r.recordReport(now, s)
	}
}

// describesLimit reports whether a response says what is left of this member's limit. It does not if the
// program has stated a lower limit, to leave the rest to other clients.
func (m *Member) describesLimit(now time.Duration, s *limits.Status) bool {
	if !s.HasLeft || now < m.headers.ignoreUntil {
		return false
	}
	return s.Limit == m.limit.Count && (s.Per == 0 || s.Per == m.limit.Per)
}

// isReplacedBy reports whether a response has newer news than the last report. Calls that were in flight
// together may have reached the provider in any order, so the lowest of their reports counts.
func (r *remainder) isReplacedBy(now time.Duration, s *limits.Status) bool {
	sentAt := now - s.Took
	if sentAt >= r.reportedAt || r.source != reports {
		return true
	}
	return sentAt >= r.renewedAt && usable(s) < r.left
}

// usable returns the part of a reported remainder that calls may use.
func usable(s *limits.Status) float64 { return s.Left - reserveFraction*s.Limit }

// recordReport records a response that says what is left.
func (r *remainder) recordReport(now time.Duration, s *limits.Status) {
	r.source = reports
	if usable(s) > r.left {
		r.renewedAt = now - s.Took
	}
	r.left = usable(s)
	r.reportedAt = now
	r.probeAt = quota.Forever
	if s.Reset > 0 {
		r.probeAt = now + s.Reset + time.Second // Many reset times are rounded down.
	}
}

// recordNoReport records a response that does not.
func (r *remainder) recordNoReport(now time.Duration, cost float64) {
	r.left -= cost
	if now >= r.probeAt {
		r.probeAt = quota.Forever
	}
	if r.source == mayReport {
		r.source = neverReported
	}
}

// RecordNoResponse records that a call has ended without a response that concerns this quota.
func (m *Member) RecordNoResponse(now time.Duration, cost float64) {
	m.EndCall(cost)
	r := &m.remainder
	r.left -= cost
	if r.source == mayReport {
		r.probeAt = now
	}
	if now >= r.probeAt {
		r.suspend(now) // It spaces the probes.
	}
}

// suspend stops the use of the remainder for a while.
func (r *remainder) suspend(now time.Duration) {
	switch {
	case now < r.suspendedUntil:
		return // The call was sent before the suspension, or by the bucket.
	case now > r.suspendedUntil+2*maxSuspension:
		r.suspension = minSuspension
	default:
		r.suspension = min(4*r.suspension, maxSuspension)
	}
	r.suspendedUntil = now + r.suspension
}
