package quota

import "time"

// Window knows what was accepted lately, and how much of that a vendor allows in any such time, if it counts in windows: what is stated, or
// what it had accepted in a minute when it began to refuse everything, twice as much.
type Window struct {
	count float64 // that the limit allows; 0: not known
	found float64 // that refusals have shown; 0: nothing
	per   time.Duration

	parts   [parts + 8]float64 // of the time, and some older ones
	at      int64              // the newest one
	sum     float64            // without the older ones
	shut    bool               // the vendor refuses everything
	last    float64            // what it had accepted when it last began to
	peak    float64            // most that it had accepted until then
	full    bool               // last was as much
	before  [2]float64         // found and last, until it is certain that the vendor refuses everything
	tried   time.Duration      // when found was last seen to be right, or raised
	refused time.Duration      // when a call was last refused
	quiet   time.Duration      // when one was refused after a quiet minute
}

// LeastWait is the shortest pause that stewards heed.
const LeastWait = 250 * time.Millisecond

const (
	parts   = 60
	atOnce  = .8 // of what a window allows
	patient = 20 // until more is tried

	mostWait = 75 * time.Second // some want a quiet minute
)

// Set says how much a window allows, and how much that is a second. A count of 0 is not known.
func (w *Window) Set(count, rate float64) {
	per := time.Minute
	if count > 0 && rate > 0 {
		per = max(time.Duration(count/rate*float64(time.Second)), time.Second)
	}
	if w.count = count; near(per.Seconds(), w.per.Seconds()) {
		return
	}
	*w = Window{count: count, per: per}
}

// Part returns the time after which more may be left.
func (w *Window) Part() time.Duration { return w.per / parts }

func (w *Window) turn(now time.Duration) {
	for at := int64(now / w.Part()); w.at < at; w.at++ {
		if at-w.at > int64(len(w.parts)) {
			w.parts, w.sum, w.at = [parts + 8]float64{}, 0, at
			return
		}
		w.sum -= w.parts[w.index(w.at-parts)]
		w.parts[w.index(w.at+1)] = 0
	}
}

func (w *Window) index(at int64) int { n := int64(len(w.parts)); return int((at%n + n) % n) }

// Accepted counts what a call costs. For a call that turns out to be refused, the cost is taken back as a negative one.
func (w *Window) Accepted(now time.Duration, cost float64) {
	w.turn(now)
	w.parts[w.index(w.at)] += cost
	w.sum += cost
	w.peak = max(w.peak, w.sum)
}

// grows lets more be tried when the vendor has not refused everything for long.
func (w *Window) grows(now time.Duration) {
	if w.found > 0 && !w.shut && now-w.tried > patient*w.per {
		w.found, w.tried = 1.05*w.found, now-(patient-1)*w.per
	}
}

// Allows returns how much is allowed; 0: that is not known.
func (w *Window) Allows() float64 {
	if w.count == 0 || w.found > 0 && w.found < w.count {
		return w.found
	}
	return w.count
}

// Left returns how much may be sent now.
func (w *Window) Left(now time.Duration) float64 {
	n := w.Allows()
	if n == 0 {
		return Unlimited
	}
	w.turn(now)
	part := w.Part()
	passed := float64(now%part) / float64(part) // of the oldest one
	return n - w.sum + passed*w.parts[w.index(w.at-parts)]
}

// eases returns how long it takes until clearly less counts than now, if nothing is sent. Then a vendor that refuses everything may accept
// calls again.
func (w *Window) eases(now time.Duration) time.Duration {
	w.turn(now)
	if w.sum < w.last/20 { // it is not about that
		return Forever
	}
	part, gone := w.Part(), 0.
	for i := int64(0); i <= parts; i++ {
		if gone += w.parts[w.index(w.at-parts+i)]; gone > w.sum/20 {
			return time.Duration(i+1)*part - now%part
		}
	}
	return Forever
}

// Next takes in that the vendor has refused a call, as all since then, and returns after how long to try again if it does not say that: after
// as long as it has lasted already, then after a quiet minute, which some vendors want, and then soon, since it can only be over by itself.
func (w *Window) Next(now, since time.Duration) time.Duration {
	if now-max(w.refused, since) >= mostWait {
		w.quiet = now
	}
	w.refused = now
	lasted, after := now-since, mostWait/15
	if lasted < mostWait/3 {
		after = max(lasted, LeastWait)
	} else if w.quiet < since || now-w.quiet > 4*mostWait {
		after = mostWait
	} else if lasted > mostWait {
		after /= 2
	}
	return min(after, max(w.eases(now), lasted/8))
}

// refuses takes in that the vendor has refused everything since some seconds ago.
func (w *Window) refuses(now, since time.Duration) (found bool) {
	if w.shut {
		return false
	}
	w.turn(now)
	w.shut, w.before = true, [2]float64{w.found, w.last}
	sum := w.sum
	for at := w.at - parts - 1; at >= max(int64(since/w.Part())-parts, w.at-int64(len(w.parts))+1); at-- {
		sum += w.parts[w.index(at)]
	}
	if sum < w.last/2 { // it had hardly opened
		w.last *= .7
		return false
	}
	if found = near(sum, w.last); found {
		w.found = min(sum, w.last)
	}
	w.last, w.full, w.tried = sum, sum > .95*w.peak, now
	return found
}

// Opens takes in that the vendor accepts calls again. If it wanted a quiet minute for that, since more was sent than ever, it must not come to
// that again.
func (w *Window) Opens(now time.Duration) {
	switch {
	case !w.shut:
	case now-w.tried < 3*Epoch: // chance
		w.found, w.last = w.before[0], w.before[1]
	case w.full && now-w.refused > time.Minute && !near(w.last, w.count):
		w.found, w.tried = .97*w.last, now // calls under way count on either side of a window's end
	}
	w.shut = false
}

func near(a, b float64) bool { return a > .9*b && a < 1.1*b }
