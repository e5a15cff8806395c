package waitqueue

import (
	"math"
	"time"
)

const (
	minOutageCalls     = 3     // calls that must fail in a row before new calls are queued
	maxOutageCalls     = 32    // the same if most calls have been failing anyway
	falseAlarmRate     = 0.001 // accepted probability that such a streak is due to chance
	failureRateSamples = 32    // attempts over which the failure rate is averaged
	latencySamples     = 4     // successes over which the current latency is averaged

	loadedFactor       = 2                // multiple of the baseline latency that shows a queue at the server
	saturatedFactor    = 1.5              // the same for a server that also rejects requests
	saturatedSlowShare = 0.7              // share of successes that must be so slow; a few always are
	latencyNoise       = time.Millisecond // added to both, since very short latencies vary by more
	maxLatencyFactor   = 8                // multiple of the baseline at which samples are cut off
	healthyFailureRate = 0.025            // failure rate up to which the baseline follows the median
	recoveredStreak    = 32               // successes in a row after which a server no longer counts as saturated
	rejectionMemory    = 10 * time.Second // for how long a loaded server counts as saturated after a rejection
)

// health is the outage detector. It distinguishes an outage from random errors, from a single bad
// request and from a server that is full but working.
type health struct {
	down        bool          // the service has been unavailable since the last success
	gated       bool          // the shared circuit breaker has rejected a call in that outage
	downSince   time.Duration // when the outage began
	upSince     time.Duration // when the last outage ended
	lastTrouble time.Duration // when an attempt last failed, or a call last asked to wait
	failedCalls int           // distinct calls since the last success whose failure shows an outage
	holdAfter   int           // value of failedCalls from which new calls are queued

	successes   uint64        // successful attempts so far
	streak      int           // successes since the last failure
	lastSuccess time.Duration // when an attempt last succeeded

	failingSince  time.Duration // the first failure since the last success; 0 if there is none
	firstFailed   time.Duration // when an attempt failed after a long time without failures
	lastFailed    time.Duration // when an attempt last failed
	timedOut      bool          // that attempt timed out
	lastRejection time.Duration // when an attempt last failed fast right after a success
	failureRate   float64       // moving average over the attempts reported to the queue
	rateBefore    float64       // failureRate as of the last success, which an outage does not inflate

	baseline  time.Duration // median latency while hardly any attempt failed; 0 if unknown
	latency   time.Duration // moving average over successes, without outliers
	slowShare float64       // moving share of the successes that take saturatedFactor times the baseline
	expected  time.Duration // latency of a request that is sent now; 0 if unknown
}

// markDown records evidence that the service is unavailable. Evidence that follows a gap of more
// than forgetAfter starts a new outage, because the service may have been up in between.
func (h *health) markDown(now, forgetAfter time.Duration) {
	if !h.down || now-h.lastTrouble > forgetAfter {
		h.down, h.downSince, h.failedCalls, h.gated = true, now, 0, false
		h.holdAfter = unlikelyRow(h.rateBefore)
	}
	h.lastTrouble = now
}

// unlikelyRow returns the length of a streak of failures that is unlikely at the given failure
// rate.
func unlikelyRow(rate float64) int {
	if rate <= 0 {
		return minOutageCalls
	}
	row := math.Ceil(math.Log(falseAlarmRate) / math.Log(min(rate, 0.99)))
	return int(min(max(row, minOutageCalls), maxOutageCalls))
}

// confirmed reports whether enough calls have failed to queue new calls instead of sending them.
func (h *health) confirmed() bool { return h.down && h.failedCalls >= h.holdAfter }

func (h *health) recordFailure(now, median time.Duration, timedOut bool) {
	h.recordBaseline(median)
	h.failureRate += (1 - h.failureRate) / failureRateSamples
	if now-h.lastFailed > rejectionMemory {
		h.firstFailed, h.streak = now, 0
	}
	if h.streak > 0 && !timedOut {
		h.lastRejection = now
	}
	h.lastTrouble, h.lastFailed, h.streak, h.timedOut = now, now, 0, timedOut
}

func (h *health) recordSuccess(now, latency, median time.Duration) {
	h.recordBaseline(median)
	if h.down && now-h.downSince >= DefaultProbeInterval {
		h.upSince, h.expected = now, 0
	}
	if now-latency >= h.upSince { // otherwise the latency includes a part of the outage
		h.expected += (latency - h.expected) / 2
	}
	h.down, h.failedCalls, h.lastSuccess = false, 0, now
	h.successes++
	if now-latency > h.firstFailed { // requests that were in flight when an outage began prove nothing
		h.streak++
	}
	h.failureRate -= h.failureRate / failureRateSamples
	h.rateBefore = h.failureRate
	h.slowShare -= h.slowShare / latencySamples
	if h.baseline > 0 && float64(latency) > saturatedFactor*float64(h.baseline)+float64(latencyNoise) {
		h.slowShare += 1.0 / latencySamples
	}
	if h.latency == 0 {
		h.latency = h.baseline
	}
	if h.baseline > 0 { // so that the average soon forgets a stall
		latency = min(latency, maxLatencyFactor*h.baseline)
	}
	h.latency += (latency - h.latency) / latencySamples
}

// recordBaseline follows the endpoint's median latency, except while attempts fail: the median
// then drifts towards the latency of a full server.
func (h *health) recordBaseline(median time.Duration) {
	if h.baseline == 0 || h.failureRate < healthyFailureRate {
		h.baseline = median
	}
}

// stalled reports whether attempts have just timed out, and nothing has succeeded since.
func (h *health) stalled(now time.Duration) bool {
	return h.down && h.timedOut && now-h.lastFailed < probeLease
}

// loaded reports whether a latency shows that requests queue at the server.
func (h *health) loaded(latency time.Duration) bool {
	return h.baseline > 0 && latency > loadedFactor*h.baseline+latencyNoise
}

// saturated reports whether the server rejects requests because it is full. A retry then only takes
// the place of another request, and its rejection costs the server time.
func (h *health) saturated(now time.Duration) bool {
	return now-h.lastRejection <= rejectionMemory && h.streak < recoveredStreak && h.failedCalls < maxOutageCalls &&
		h.slowShare > saturatedSlowShare
}
