package waitqueue

import (
	"math"
	"time"
)

const (
	// steadyFactor is the multiple of the baseline latency up to which the window grows beyond the
	// usual concurrency. Above loadedFactor it shrinks.
	steadyFactor = 1.3

	// steadyGrowth and congestedShrink are the changes of the window for one success, in calls.
	steadyGrowth    = 0.25
	congestedShrink = 0.5

	// minShare is the share of the usual concurrency, up to one call, below which the window does not
	// shrink. A busy process keeps measuring the latency, while the many quiet ones of a fleet pause.
	minShare = 0.25

	// releasesPerSuccess is the most calls that one success releases.
	releasesPerSuccess = 2
)

// window limits how many released calls of a lane are in flight, as TCP's congestion window does.
//
// It doubles with each round trip up to the concurrency that the waiting calls would have had without
// the outage, which the server is known to handle. Beyond that it grows slowly, and only while the
// latency holds. Latency alone was rejected as the signal, because it shows a queue at the server
// several doublings late.
//
// The rate is reset when its lane becomes empty, and the size at the end of each outage.
type window struct {
	size     float64
	inFlight int
	rate     float64 // calls a second that made up the backlog; 0 if no outage has caused it
}

// free returns how many more calls may be released.
func (w *window) free() int { return int(w.size) - w.inFlight }

// usual returns the concurrency that the backlog's calls would have had, by Little's law.
func (w *window) usual(latency time.Duration) float64 {
	if w.rate == 0 {
		return math.Inf(1)
	}
	return 1 + w.rate*latency.Seconds()
}

// adjust changes the size after a success. load is the current latency as a multiple of baseline.
//
// slower says that the server has come back slower. The cause may be the backlog of other replicas,
// so a steady latency proves little, and the window stays within twice the usual concurrency.
func (w *window) adjust(load float64, baseline time.Duration, slower bool) {
	switch {
	case load > loadedFactor:
		w.size = max(w.size-congestedShrink, min(minShare*w.rate*baseline.Seconds(), 1))
	case w.size < w.usual(baseline):
		w.size = min(max(w.size, 1)+1, w.usual(baseline))
	case load <= steadyFactor && (!slower || w.size < 2*w.usual(baseline)-1):
		w.size += steadyGrowth
	}
	w.size = min(w.size, float64(w.inFlight+releasesPerSuccess+1)) // only a size that is in use is tested
}

// Done records that a call is over, however it has ended.
func (q *Core) Done(now time.Duration, c *Call) {
	q.checkRanOut(now, c)
	q.leaveWindow(c)
}

// leaveWindow frees the place of a call in its window, if it has one. A probe that ends without a result
// keeps its lease, since the server may still be working on it.
func (q *Core) leaveWindow(c *Call) {
	c.releasedAt = 0
	if q.pending == c {
		q.pending = nil
	}
	if c.inWindow {
		c.inWindow = false
		c.lane.inFlight--
	}
}
