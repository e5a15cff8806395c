package quota

import "time"

// Window is a sliding window of recently accepted units. It also estimates how much a provider that
// counts in windows allows: the configured amount, or the amount that it had accepted when it began
// to reject all calls, if that was about the same twice.
//
// The learned amount describes the provider, so it does not expire. It grows after growAfterWindows
// without a block; see maybeGrow. The next block replaces last.
type Window struct {
	count   float64 // the configured amount per window; 0 if unknown
	learned float64 // the amount learned from rejections; 0 if none
	per     time.Duration

	buckets         [numBuckets + 8]float64       // a ring of the window's buckets, and some older ones
	lastUse         [numBuckets + 8]time.Duration // of each bucket
	at              int64                         // the index of the newest bucket
	sum             float64                       // the total, without the older buckets
	blocked         bool                          // the provider rejects all calls
	last            float64                       // the accepted amount when the last block began
	peak            float64                       // the highest accepted amount so far
	full            bool                          // last was close to peak
	before          [2]float64                    // learned and last, until the block is confirmed
	confirmedAt     time.Duration                 // when learned was last confirmed or raised
	rejectedAt      time.Duration                 // when a call was last rejected
	quietRejectedAt time.Duration                 // when a call was rejected after a minute without rejections
}

// MinPause is the shortest pause that aggregators consider.
const MinPause = 250 * time.Millisecond

const (
	numBuckets          = 60 // per window
	windowBurstFraction = .8 // of a window's allowance, which may be sent at once
	growAfterWindows    = 20 // windows without a block before a higher amount is tried

	maxProbeDelay = 75 * time.Second // some providers unblock only after a minute without calls
)

// Set sets the amount per window and the equivalent rate per second. A count of 0 means unknown.
func (w *Window) Set(count, rate float64) {
	per := time.Minute
	if count > 0 && rate > 0 {
		per = max(time.Duration(count/rate*float64(time.Second)), time.Second)
	}
	w.count = count
	if near(per.Seconds(), w.per.Seconds()) {
		return
	}
	*w = Window{count: count, per: per}
}

// BucketWidth returns the duration of one bucket, after which more quota may be available.
func (w *Window) BucketWidth() time.Duration { return w.per / numBuckets }

func (w *Window) advance(now time.Duration) {
	for at := int64(now / w.BucketWidth()); w.at < at; w.at++ {
		if at-w.at > int64(len(w.buckets)) {
			w.buckets = [numBuckets + 8]float64{}
			w.sum = 0
			w.at = at
			return
		}
		w.sum -= w.buckets[w.index(w.at-numBuckets)]
		w.buckets[w.index(w.at+1)] = 0
	}
}

func (w *Window) index(at int64) int { n := int64(len(w.buckets)); return int((at%n + n) % n) }

// Accepted adds the cost of a call. If the call turns out to be rejected, it is called again with
// the negative cost.
func (w *Window) Accepted(now time.Duration, cost float64) {
	w.advance(now)
	current := w.index(w.at)
	w.buckets[current] += cost
	w.sum += cost
	if cost > 0 {
		w.lastUse[current] = now
	}
	w.peak = max(w.peak, w.sum)
}

// maybeGrow raises the learned amount if the provider has not blocked calls for a long time.
func (w *Window) maybeGrow(now time.Duration) {
	if w.learned > 0 && !w.blocked && now-w.confirmedAt > growAfterWindows*w.per {
		w.learned = 1.05 * w.learned
		w.confirmedAt = now - (growAfterWindows-1)*w.per
	}
}

// Allows returns the amount allowed per window, or 0 if that is unknown.
func (w *Window) Allows() float64 {
	if w.count == 0 || w.learned > 0 && w.learned < w.count {
		return w.learned
	}
	return w.count
}

// Left returns how much may be sent now.
func (w *Window) Left(now time.Duration) float64 {
	n := w.Allows()
	if n == 0 {
		return Unlimited
	}
	w.advance(now)
	if oldest := w.index(w.at - numBuckets); now-w.lastUse[oldest] >= w.per {
		return n - w.sum + w.buckets[oldest]
	}
	return n - w.sum
}

// timeToDrop returns how long the window's total takes to drop noticeably if nothing is sent. A
// provider that rejects all calls may accept some again then.
func (w *Window) timeToDrop(now time.Duration) time.Duration {
	w.advance(now)
	if w.sum < w.last/20 { // the window is not the cause
		return Forever
	}
	width := w.BucketWidth()
	gone := 0.0
	for i := int64(0); i <= numBuckets; i++ {
		gone += w.buckets[w.index(w.at-numBuckets+i)]
		if gone > w.sum/20 {
			return time.Duration(i+1)*width - now%width
		}
	}
	return Forever
}

// NextProbe records that the provider has rejected another call, like all since the given time, and
// returns the delay before the next probe if the provider specifies none. At first the delay equals
// the duration of the block so far. Then comes one minute without calls, which some providers
// require. After that probes are frequent, because the block can only end by itself.
func (w *Window) NextProbe(now, since time.Duration) time.Duration {
	if now-max(w.rejectedAt, since) >= maxProbeDelay {
		w.quietRejectedAt = now
	}
	w.rejectedAt = now
	lasted, after := now-since, maxProbeDelay/15
	if lasted < maxProbeDelay/3 {
		after = max(lasted, MinPause)
	} else if w.quietRejectedAt < since || now-w.quietRejectedAt > 4*maxProbeDelay {
		after = maxProbeDelay
	} else if lasted > maxProbeDelay {
		after /= 2
	}
	return min(after, max(w.timeToDrop(now), lasted/8))
}

// recordBlocked records that the provider has rejected all calls since the given time. It reports
// whether that has revealed the amount per window.
func (w *Window) recordBlocked(now, since time.Duration) (found bool) {
	if w.blocked {
		return false
	}
	w.advance(now)
	w.blocked = true
	w.before = [2]float64{w.learned, w.last}
	sum := w.sum
	for at := w.at - numBuckets - 1; at >= max(int64(since/w.BucketWidth())-numBuckets, w.at-int64(len(w.buckets))+1); at-- {
		sum += w.buckets[w.index(at)]
	}
	if sum < w.last/2 { // the provider had hardly accepted calls since the last block
		w.last *= .7
		return false
	}
	found = near(sum, w.last)
	if found {
		w.learned = min(sum, w.last)
	}
	w.last = sum
	w.full = sum > .95*w.peak
	w.confirmedAt = now
	return found
}

// Reopened records that the provider accepts calls again. If that took a minute without calls after
// a record amount, the limit is set below that amount to avoid another block.
func (w *Window) Reopened(now time.Duration) {
	switch {
	case !w.blocked:
	case now-w.confirmedAt < 3*Epoch: // the block was too short to be more than chance
		w.learned, w.last = w.before[0], w.before[1]
	case w.full && now-w.rejectedAt > time.Minute && !near(w.last, w.count):
		w.learned, w.confirmedAt = .97*w.last, now // in-flight calls may count on either side of a window's end
	}
	w.blocked = false
}

func near(a, b float64) bool { return a > .9*b && a < 1.1*b }
