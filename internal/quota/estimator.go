package quota

import (
	"cmp"
	"math"
	"time"
)

// Law says how much all members together may send a second. It knows nothing of how the vendor counts. Its rules:
//
//  1. Send what the user states. If nothing is stated, what headers tell counts as long as refusals do not speak against it.
//  2. If clearly more calls are refused than usual, send for a second a tenth less than what was accepted. But the pace is not to blame
//     if a window is full, or if more went than the limit allows. In the second case less may go at once from then on.
//  3. If that helps, it was too much: keep to what was accepted, and try more after a while, each time later.
//     If not, and if sending still less would not help either, so many are refused whatever is sent: go on as before.
//
// A Law is fed with what was sent and what was refused, by the member that is alone, or by all that report to a steward.
type Law struct {
	Limit  float64 // a second: what the user states or headers tell; 0: nobody has said
	Right  float64 // what refusals have shown to be right; Unlimited: nothing
	usual  float64 // part of the calls that are refused whatever is sent
	once   float64 // part of the burst that may go at once
	peak   float64 // most that was accepted in an epoch lately
	Window Window

	at            time.Duration // when this epoch began, or will
	sent, refused float64       // in it

	seen   bool // the last epoch had many refusals
	surge  bool // and they came of how much went at once, not of the pace
	trial  bool // less is sent to see whether that helps
	tries  int  // epochs in which the others did not send less yet
	before float64
	found  float64       // what was accepted
	got    float64       // in the epoch before the trial
	was    float64       // the part that was refused
	since  time.Duration // when right was found
	hold   time.Duration // how long to keep to it
}

// Epoch is for how long calls are counted before the law judges them.
const Epoch = time.Second

const (
	settles  = 500 * time.Millisecond // until the vendor notices that less is sent
	leastTry = 4 * time.Second
	mostTry  = 30 * time.Second
	far      = .4 // of the peak: a pace that is far below it
)

// NewLaw returns a law that knows no limit.
func NewLaw(now time.Duration) (l Law) {
	l.forget(now)
	return l
}

// Rate returns how much may be sent a second by those who feed the law: they have this part of the limit. What is refused anyway costs
// nothing.
func (l *Law) Rate(part float64) float64 {
	known := cmp.Or(l.Limit, Unlimited)
	if l.Window.found > 0 {
		known = min(known, l.Window.found/l.Window.per.Seconds())
	}
	if known >= Unlimited {
		return l.Right
	}
	return min(known*part/(1-l.usual), l.Right)
}

// AtOnce returns how much may go at once of what has been saved up: at least what a second allows.
func (l *Law) AtOnce(burst float64) float64 {
	if n := l.Window.Allows(); n > 0 {
		burst = math.Ceil(atOnce * n)
	}
	return max(min(burst, max(l.Limit, 1)), burst*l.once)
}

// Pause forgets this epoch: that the vendor accepts nothing for a while says nothing about how fast calls may go.
func (l *Law) Pause(now, since time.Duration) (found bool) {
	if found = l.Window.refuses(now, since); found { // that is why calls were refused, and not that they went too fast
		l.Right, l.trial, l.once = Unlimited, false, 1
	}
	l.wait(now)
	return found
}

func (l *Law) wait(now time.Duration) {
	if l.trial {
		l.trial, l.Right = false, l.before
	}
	l.seen, l.at, l.sent, l.refused = false, now+settles, 0, 0
}

// forget drops what refusals have shown.
func (l *Law) forget(now time.Duration) {
	*l = Law{Limit: l.Limit, usual: l.usual, once: 1, Right: Unlimited, Window: Window{count: l.Window.count, per: max(l.Window.per, time.Minute)}, at: now, since: now, hold: leastTry}
}

// Count takes in what has been sent and refused since the last time. It returns false if it is too early for a verdict: then nothing more is
// to be done. unit is what a call costs.
func (l *Law) Count(now time.Duration, sent, refused, unit float64) (due bool) {
	l.Window.grows(now)
	if now < l.at {
		return false
	}
	l.sent, l.refused = l.sent+sent, l.refused+refused
	d := now - l.at
	plain := d >= Epoch/4 && l.refused > l.sent/2 && l.sent-l.refused > 20*unit // a part of an epoch tells enough
	return plain || d >= Epoch && (l.sent >= 8*unit || d >= 10*Epoch)
}

// Judge ends an epoch. It returns true if it turns out that too much was sent: then the vendor has nothing left.
func (l *Law) Judge(now time.Duration, unit float64) (empty bool) {
	d := (now - l.at).Seconds()
	n, k, sent, accepted := l.sent/unit, l.refused/unit, l.sent/d, max(l.sent-l.refused, 0)/d
	l.at, l.sent, l.refused = now, 0, 0
	part, many := k/max(n, k, 1), k > 2+l.usual*n+3*math.Sqrt(l.usual*n)
	if many && l.Window.Left(now) < .03*l.Window.Allows() { // the window is full, however fast calls go
		l.wait(now)
		return false
	}
	if many && accepted < far*l.peak { // it has accepted much more lately, so calls do not go too fast
		if sent > far*l.peak { // unless that is over
			l.peak *= .9
		}
		l.wait(now)
		return false
	}
	l.peak = max(l.peak*Fade(d, 300), accepted*min(d, 1))
	doubt := l.usual > .05 && now-l.since > time.Minute && k > 2 && accepted > l.peak/2 // are so many still refused whatever is sent?
	many = many && accepted > 0 || doubt
	surge := !doubt && l.Limit > 0 && (sent > 1.05*l.Limit/(1-l.usual) || accepted > .97*l.Limit)
	switch {
	case l.trial && sent > 1.05*l.Right && l.tries < 4: // others have yet to hear of it
		l.tries++
	case l.trial && part <= l.was/2: // it helps
		l.trial, l.Right, l.since, l.hold = false, .99*l.found, now, min(2*l.hold, mostTry)
		l.usual = min(l.usual, max(part, l.usual/4))
	case l.trial && (accepted > .95*l.got || part > .3) && accepted > 0 && l.tries < 4: // what was found may have had a burst in it
		l.tries, l.found, l.Right, l.at = l.tries+2, accepted, .9*accepted, now+settles
	case l.trial:
		l.trial, l.Right, l.since, l.once = false, l.before, now, min(8*l.once, 1)
		if accepted > 0 {
			l.usual = min(part, .5)
		}
	case many && (!l.seen || accepted < .6*l.found): // chance, or what was saved up is gone, or a window: the next second tells
		l.seen, l.found, l.surge = true, accepted, surge
	case many && (surge || l.surge):
		l.seen, l.once = false, l.once/8
		return true
	case many:
		l.trial, l.seen, l.tries, l.before, l.was, l.got = true, false, 0, l.Right, part, accepted
		if accepted < .8*l.found { // reports came late
			accepted = (l.found + accepted) / 2
		}
		l.found = accepted
		l.once /= 8
		l.Right, l.at = .9*l.found, now+settles
		return true
	default:
		l.seen = false
		l.once = min(l.once*(1+.005*d), 1)
		calm := (now - l.since - l.hold).Seconds()
		if accepted > 0 && (l.Right >= Unlimited || calm < 0) { // nothing more is tried now, so these are the usual ones
			l.usual += (min(part, max(1.5*l.usual, .05), .5) - l.usual) / 16
		}
		if calm > 0 && k <= 1+l.usual*n && l.Right < Unlimited && sent > .8*l.Right {
			l.tryMore(d, calm)
		}
	}
	return false
}

// tryMore raises what is right, after an epoch of d seconds in which it was used and not refused. It has been raised for calm seconds.
func (l *Law) tryMore(d, calm float64) {
	if l.Right < far*l.peak { // there was room for more
		l.Right *= min(1+d, 2)
		return
	}
	l.Right = min(l.Right*(1+.01*min(max(calm-15, 1), 20)*d), Unlimited) // slowly, since the vendor may have saved something up
	if l.Limit > 0 && l.Right > 1.5*l.Limit {
		l.Right = Unlimited
	}
	if calm > 30 {
		l.hold = max(l.hold/2, leastTry)
	}
}
