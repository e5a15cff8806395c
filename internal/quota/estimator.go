package quota

import (
	"cmp"
	"math"
	"time"
)

// Estimator estimates the rate per second that all members together may send. It makes no
// assumption about how the provider counts. Its rules are:
//
//  1. Send at the configured limit. Without one, use the limit from headers as long as rejections
//     do not contradict it.
//  2. If clearly more calls are rejected than usual, run a trial: send 10 % less than the accepted
//     rate for one second. The rate is not the cause if a window is full, or if more was sent than
//     the limit allows. In the second case the burst is reduced instead.
//  3. If the trial helps, the rate was too high: stay at the accepted rate, and try a higher one at
//     growing intervals. If it does not help, and a still lower rate would not either, the
//     rejections are independent of the rate: return to the previous rate.
//
// An Estimator is fed with the sent and rejected units of a standalone member, or of all members
// that report to an aggregator.
type Estimator struct {
	Limit float64 // per second, from the configuration or from headers; 0 if unknown
	// Learned is the rate learned from rejections, or Unlimited. It rises while it is used. It does
	// not expire, because a periodic job would pay for learning it again in each run.
	Learned float64
	// backgroundRatio is the fraction of calls that are rejected regardless of the rate. It falls in
	// epochs with accepted calls, and stays without calls.
	backgroundRatio float64
	// burstFraction is the fraction of the burst that may be sent at once. It grows with the length
	// of each epoch that has few rejections, or no calls.
	burstFraction float64
	peak          float64 // the highest amount accepted in a recent epoch; decays with time
	Window        Window

	at            time.Duration // when the current epoch began, or will begin
	sent, refused float64       // in the current epoch

	suspected      bool          // the last epoch had many rejections
	causedByBurst  bool          // they were caused by a burst, not by the rate
	trial          bool          // the rate is reduced to see whether that helps
	extensions     int           // epochs by which the trial has been extended
	previous       float64       // Learned before the trial
	candidate      float64       // the accepted rate that the trial is testing
	acceptedBefore float64       // the accepted rate in the epoch before the trial
	ratioBefore    float64       // the rejection ratio in the epoch before the trial
	trialEndedAt   time.Duration // when the last trial ended
	holdTime       time.Duration // how long to wait after that before raising the rate
}

// Epoch is the period over which the Estimator counts calls before it evaluates them.
const Epoch = time.Second

const (
	settleTime       = 500 * time.Millisecond // until the provider reflects a lower rate
	minHoldTime      = 4 * time.Second        // bounds of holdTime
	maxHoldTime      = 30 * time.Second
	safePeakFraction = .4 // a rate below this fraction of the peak cannot be too high
)

// NewEstimator returns an Estimator without a known limit.
func NewEstimator(now time.Duration) (l Estimator) {
	l.reset(now)
	return l
}

// Rate returns the rate per second for the members that feed the Estimator, which own the given
// fraction of the limit. Calls that are rejected regardless of the rate do not count against the
// limit.
func (l *Estimator) Rate(fraction float64) float64 {
	known := cmp.Or(l.Limit, Unlimited)
	if l.Window.learned > 0 {
		known = min(known, l.Window.learned/l.Window.per.Seconds())
	}
	if known >= Unlimited {
		return l.Learned
	}
	return min(known*fraction/(1-l.backgroundRatio), l.Learned)
}

// Burst returns how much saved capacity may be sent at once. It is at least what one second allows.
func (l *Estimator) Burst(burst float64) float64 {
	if n := l.Window.Allows(); n > 0 {
		burst = math.Ceil(windowBurstFraction * n)
	}
	return max(min(burst, max(l.Limit, 1)), burst*l.burstFraction)
}

// Pause discards the current epoch, because a provider that blocks all calls for a while reveals
// nothing about the sustainable rate. It reports whether the pause has revealed the size of the
// provider's window.
func (l *Estimator) Pause(now, since time.Duration) (found bool) {
	found = l.Window.recordBlocked(now, since)
	if found {
		// The full window caused the rejections, not the rate.
		l.Learned = Unlimited
		l.trial = false
		l.burstFraction = 1
	}
	l.skipEpoch(now)
	return found
}

func (l *Estimator) skipEpoch(now time.Duration) {
	if l.trial {
		l.trial = false
		l.Learned = l.previous
	}
	l.suspected = false
	l.at = now + settleTime
	l.sent, l.refused = 0, 0
}

// reset discards everything that was learned from rejections.
func (l *Estimator) reset(now time.Duration) {
	*l = Estimator{Limit: l.Limit, backgroundRatio: l.backgroundRatio, burstFraction: 1, Learned: Unlimited, Window: Window{count: l.Window.count, per: max(l.Window.per, time.Minute)}, at: now, trialEndedAt: now, holdTime: minHoldTime}
}

// Count records the units sent and rejected since the last call. It returns true if the epoch is
// complete, so that EndEpoch must be called. unit is the cost of a typical call.
func (l *Estimator) Count(now time.Duration, sent, refused, unit float64) (due bool) {
	l.Window.maybeGrow(now)
	if now < l.at {
		return false
	}
	l.sent += sent
	l.refused += refused
	d := now - l.at
	// Part of an epoch is enough evidence.
	conclusive := d >= Epoch/4 && l.refused > l.sent/2 && l.sent-l.refused > 20*unit
	// An epoch with few calls is extended.
	complete := d >= Epoch && (l.sent >= 8*unit || d >= 10*Epoch)
	return conclusive || complete
}

// EndEpoch evaluates an epoch. It returns true if too much was sent, so that the provider has no
// capacity left.
func (l *Estimator) EndEpoch(now time.Duration, unit float64) (empty bool) {
	d := (now - l.at).Seconds()
	n := l.sent / unit    // calls sent
	k := l.refused / unit // calls rejected
	sent := l.sent / d
	accepted := max(l.sent-l.refused, 0) / d
	l.at = now
	l.sent, l.refused = 0, 0
	fraction := k / max(n, k, 1)
	many := k > 2+l.backgroundRatio*n+3*math.Sqrt(l.backgroundRatio*n)
	// The window is full, regardless of the rate.
	if many && l.Window.Left(now) < .03*l.Window.Allows() {
		l.skipEpoch(now)
		return false
	}
	// The provider has recently accepted much more, so the rate is not too high.
	if many && accepted < safePeakFraction*l.peak {
		if sent > safePeakFraction*l.peak { // unless the peak is outdated
			l.peak *= .9
		}
		l.skipEpoch(now)
		return false
	}
	l.peak = max(l.peak*Decay(d, 300), accepted*min(d, 1))
	// Checks again whether these rejections are independent of the rate.
	backgroundInDoubt := l.backgroundRatio > 0.05 && now-l.trialEndedAt > time.Minute
	recheck := backgroundInDoubt && k > 2 && accepted > l.peak/2
	many = many && accepted > 0 || recheck
	reachedLimit := l.Limit > 0 && (sent > 1.05*l.Limit/(1-l.backgroundRatio) || accepted > 0.97*l.Limit)
	byBurst := reachedLimit && !recheck
	mayExtendTrial := l.trial && l.extensions < 4
	lowerRateMayHelp := accepted > 0 && (accepted > 0.95*l.acceptedBefore || fraction > 0.3)
	switch {
	case mayExtendTrial && sent > 1.05*l.Learned:
		// Some members have not received the lower level yet.
		l.extensions++
	case l.trial && fraction <= l.ratioBefore/2: // the trial has helped
		l.trial = false
		l.Learned = 0.99 * l.candidate
		l.trialEndedAt = now
		l.holdTime = min(2*l.holdTime, maxHoldTime)
		l.backgroundRatio = min(l.backgroundRatio, max(fraction, l.backgroundRatio/4))
	case mayExtendTrial && lowerRateMayHelp:
		// The accepted rate may have included a burst.
		l.extensions += 2
		l.candidate = accepted
		l.Learned = 0.9 * accepted
		l.at = now + settleTime
	case l.trial:
		l.trial = false
		l.Learned = l.previous
		l.trialEndedAt = now
		l.burstFraction = min(8*l.burstFraction, 1)
		if accepted > 0 {
			l.backgroundRatio = min(fraction, .5)
		}
	case many && (!l.suspected || accepted < .6*l.candidate):
		// Chance, an exhausted burst or a window may be the cause; the next epoch decides.
		l.suspected = true
		l.candidate = accepted
		l.causedByBurst = byBurst
	case many && (byBurst || l.causedByBurst):
		l.suspected = false
		l.burstFraction /= 8
		return true
	case many:
		l.trial = true
		l.suspected = false
		l.extensions = 0
		l.previous = l.Learned
		l.ratioBefore = fraction
		l.acceptedBefore = accepted
		if accepted < .8*l.candidate { // reports arrived late
			accepted = (l.candidate + accepted) / 2
		}
		l.candidate = accepted
		l.burstFraction /= 8
		l.Learned = 0.9 * l.candidate
		l.at = now + settleTime
		return true
	default:
		l.suspected = false
		l.burstFraction = min(l.burstFraction*(1+.005*d), 1)
		calm := (now - l.trialEndedAt - l.holdTime).Seconds()
		// The rate is not being raised, so these are background rejections.
		if accepted > 0 && (l.Learned >= Unlimited || calm < 0) {
			l.backgroundRatio += (min(fraction, max(1.5*l.backgroundRatio, .05), .5) - l.backgroundRatio) / 16
		}
		fewRejections := k <= 1+l.backgroundRatio*n
		usesLearnedRate := l.Learned < Unlimited && sent > 0.8*l.Learned
		if calm > 0 && fewRejections && usesLearnedRate {
			l.increase(d, calm)
		}
	}
	return false
}

// increase raises the learned rate after an epoch of d seconds in which it was used without
// rejections. It has been rising for calm seconds.
func (l *Estimator) increase(d, calm float64) {
	if l.Learned < safePeakFraction*l.peak { // the provider has recently accepted much more
		l.Learned *= min(1+d, 2)
		return
	}
	// Slowly, because the provider may have saved capacity.
	l.Learned = min(l.Learned*(1+.01*min(max(calm-15, 1), 20)*d), Unlimited)
	if l.Limit > 0 && l.Learned > 1.5*l.Limit {
		l.Learned = Unlimited
	}
	if calm > 30 {
		l.holdTime = max(l.holdTime/2, minHoldTime)
	}
}
