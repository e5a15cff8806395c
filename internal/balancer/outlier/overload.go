package outlier

import (
	"math"
	"slices"
	"time"
)

const (
	// usualLoadPeriod is long enough for the seconds between a fault and its ejection to count little,
	// and short enough for a lasting change to be learned within drainPeriod.
	usualLoadPeriod = 15 * time.Second

	// drainPeriod is how long after the last redirected call the siblings' latency counts as their own
	// again. A nearly full server works off a queue slowly. If that queue became usual, each
	// ejection could add a longer one.
	drainPeriod = 30 * time.Second

	// Siblings queue if they have queueFactor times the attempts in flight that their usual latency
	// explains, and queueSlack more. The slack covers the short queue of a server with room.
	queueFactor = 1.5
	queueSlack  = 2

	// rejectionMargin is the rise in the siblings' failure ratio that shows rejections. It is small,
	// because a server that rejects any calls has no room for more.
	rejectionMargin = 0.02

	// maxWorkingFailureRatio is the failure ratio from which an ejected endpoint is no relief: nearly
	// all its calls would reach the siblings as retries, or be lost.
	maxWorkingFailureRatio = 0.75
)

// load compares how an endpoint copes with its calls now, and how it does without those of others.
type load struct {
	recent work // over the rolling window

	// The usual values are frozen while an ejection moves calls. If the endpoint queues or fails for
	// another reason, that outlasts the return of the calls and becomes usual, so the ejection resumes.
	usual        work    // over usualLoadPeriod
	usualLatency float64 // in seconds; it follows usual, except while a queue may be draining
}

// work holds decaying sums over a period.
type work struct {
	seconds       float64
	ended, failed float64
	busy          float64 // seconds that attempts have spent in flight
}

// add multiplies the sums by keep, and adds a tick that took dt seconds.
func (w *work) add(e *Endpoint, dt, keep float64) {
	w.seconds = keep*w.seconds + dt
	w.ended = keep*w.ended + e.OK + e.Failed
	w.failed = keep*w.failed + e.Failed
	w.busy = keep*w.busy + e.InFlight*dt
}

// learnUsualLoad adds a tick to the usual load of each endpoint, unless an ejection has moved calls in it.
func (d *Detector) learnUsualLoad(endpoints []Endpoint, dt float64) {
	if slices.ContainsFunc(d.siblings.All(), func(s *sibling) bool { return s.redirected > 0 }) {
		d.draining = drainPeriod.Seconds()
		return
	}
	d.draining = max(d.draining-dt, 0)
	keep := math.Exp(-dt / usualLoadPeriod.Seconds())
	for i := range endpoints {
		l := &d.siblings.Get(endpoints[i].Name).load
		l.usual.add(&endpoints[i], dt, keep)
		if d.draining == 0 {
			l.usualLatency = l.usual.busy / max(l.usual.ended, 1) // by Little's law
		}
	}
}

// overloadsSiblings reports whether the ejected endpoints should take calls back: they still work,
// and the others queue or fail clearly more than they do without those calls.
//
// Endpoint.HighLatency cannot show that, because it follows the timeout. With a long timeout, it
// tolerates a queue of seconds.
func (d *Detector) overloadsSiblings() bool {
	var ended, failed, usualFailed, inFlight, usualInFlight float64
	for _, s := range d.siblings.All() {
		if s.admitted < 1 {
			if !s.working {
				return false
			}
			continue
		}
		recent, usual := &s.load.recent, &s.load.usual
		if usual.ended < 1 {
			continue // There is nothing to compare with.
		}
		ended += recent.ended
		failed += recent.failed
		usualFailed += recent.ended * usual.failed / usual.ended
		inFlight += recent.busy / recent.seconds
		usualInFlight += recent.ended * s.load.usualLatency / recent.seconds
	}
	if inFlight > queueFactor*usualInFlight+queueSlack {
		return true
	}
	return failed >= minFailures && failed/ended > failureThreshold(usualFailed/ended, rejectionMargin, ended)
}
