package evidence

import (
	"time"
)

const (
	// An endpoint is strained once its score reaches strainedScore: after five lost attempts in a
	// row, or if over a tenth keep being lost. Each proper response takes one point off.
	lostScore     = 9
	strainedScore = 5 * lostScore

	// overloadScore replaces lostScore if the endpoint carries most others. Two losses in short
	// succession are then enough.
	overloadScore = 4 * lostScore

	// An endpoint keeps throttling from throttlingScore on, which three throttled calls in short
	// succession reach. They score like lost attempts.
	throttlingScore = 2 * lostScore

	// A strain lasts for minStrain, and twice as long each time that the endpoint fails again soon.
	minStrain = 3 * time.Second
	maxStrain = time.Minute

	// Each test of an endpoint that carries most others overloads it, so its strain grows fourfold,
	// up to maxOverloadStrain.
	maxOverloadStrain = 5 * time.Minute

	// A slow server needs longer to work off its queue, and to build the next one. Its strain lasts at
	// least this many times its latency, up to maxStrain.
	strainLatencies = 20

	// An endpoint that carries most others has a queue if queuedResponses in a row, over at least
	// queuedPeriod, take queuedFactor times its usual latency plus latencyNoise. The usual latency is
	// the mean of its first usualSamples responses in that role.
	queuedResponses = 3
	queuedPeriod    = time.Second
	queuedFactor    = 2
	latencyNoise    = 20 * time.Millisecond
	usualSamples    = 3
)

// strain tracks whether an endpoint can carry the calls of those that fail their health check. It
// ends by time alone. A standby gets no calls that could end it, and the successes of a pod that
// has just been relieved do not show that it could do without relief.
//
// Proper responses lower the scores. Without calls they stay, and can only hasten the next strain.
type strain struct {
	score         int
	throttled     int // the score of calls that got 429, which may concern only one customer
	until, length time.Duration
	callers       CallerTimeouts

	// carriesMost says that over half of the endpoints fail their check, and this one passes. It then
	// gets over twice its share of the calls, which is the likely cause of any sign of overload.
	carriesMost bool
	queue       queueDetector
}

// queueDetector notices a queue long before the concurrency limit does, which allows it half of the
// callers' timeout.
type queueDetector struct {
	samples   int
	usual     time.Duration
	slow      int // responses in a row
	slowSince time.Duration
	fastBegan time.Duration // when the last attempt with a usual latency began
	unqueued  time.Duration // the highest latency of a request that has not queued
}

// add records the latency of a response, and reports whether there is a queue.
func (d *queueDetector) add(now, took time.Duration) bool {
	if d.samples < usualSamples {
		d.samples++
		d.usual += (took - d.usual) / time.Duration(d.samples)
		return false
	}
	if took <= queuedFactor*d.usual+latencyNoise {
		d.slow = 0
		d.fastBegan = now - took
		return false
	}
	if now-took < d.fastBegan {
		d.unqueued = max(d.unqueued, took) // A later request has overtaken it.
	}
	if took <= d.unqueued {
		return false
	}
	if d.slow == 0 {
		d.slowSince = now
	}
	d.slow++
	overlapping := now-d.slowSince < time.Duration(d.slow-1)*took/2 // Requests that ran one by one have not queued.
	return d.slow >= queuedResponses && now-d.slowSince >= queuedPeriod && overlapping
}

func (s *strain) idle(now time.Duration) bool {
	if s.score != 0 || s.throttled != 0 {
		return false
	}
	if s.carriesMost {
		return false
	}
	return !s.recent(now)
}

// recent reports whether a new strain would count as a repetition of the last one.
func (s *strain) recent(now time.Duration) bool { return now < s.until+2*s.length }

func (s *strain) served() {
	s.score = max(s.score-1, 0)
	s.throttled = max(s.throttled-1, 0)
}

// lost records an attempt that has timed out or was shed. Other errors, such as 429 and 500, may
// concern one customer or route, and do not show a lack of capacity by themselves.
func (s *strain) lost(now, latency time.Duration) {
	points := lostScore
	if s.carriesMost {
		points = overloadScore
	}
	s.raise(now, points, latency)
}

func (s *strain) raise(now time.Duration, points int, latency time.Duration) {
	s.score = min(s.score+points, strainedScore)
	switch {
	case s.score < strainedScore, now < s.until:
		return
	case s.recent(now) && s.carriesMost:
		s.length = min(4*s.length, maxOverloadStrain)
	case s.recent(now):
		s.length = min(2*s.length, maxStrain)
	default:
		s.length = min(max(minStrain, strainLatencies*latency), maxStrain)
	}
	s.until = now + s.length
}
