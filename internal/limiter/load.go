package limiter

import (
	"math"
	"time"
)

// load is how many calls a process wants to make.
type load struct {
	since, second time.Duration // when it began, and when the present second did
	count         float64       // calls in that second
	others        uint32        // calls counted elsewhere, as of the last turn
	recent, usual float64       // calls a second
	normal        float64       // usual, or what others make while that is not known
}

// takes counts a call that is wanted, and reports whether it may go. An answer was last late so long ago. Others were counted
// elsewhere, so many so far.
func (l *load) takes(now, late time.Duration, c *Caller, others uint32) bool {
	if over := now - l.second; over >= time.Second {
		l.count += float64(others - l.others)
		l.others = others
		l.turn(now, over.Seconds())
	}
	l.count++
	if l.normal = l.usual; now-l.since < surgeKnown {
		l.normal = c.Usual
	}
	if late > surgeHolds || c.Moved || !surge(l.recent, l.normal) {
		return true
	}
	return c.Chance < (l.normal+surgeLeast)*math.Pow(surgeRises, late.Seconds())/l.recent
}

func surge(recent, normal float64) bool { return normal > 0 && recent >= surges*normal+surgeLeast }

// Demand is how many calls a second a process wants to make to some endpoints.
type Demand struct{ recent, normal float64 }

// Add adds those to one endpoint.
func (d *Demand) Add(w *Window) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d.recent, d.normal = d.recent+w.load.recent, d.normal+w.load.normal
}

// Surges reports whether they are several times as many as usual.
func (d Demand) Surges() bool { return surge(d.recent, d.normal) }

// few reports whether there are so few calls that they are no load, also if some come at once now and then.
func (l *load) few() bool {
	known := min(1, (l.second-l.since).Seconds()/surgeKnown.Seconds())
	return l.usual*known < seldom && max(l.recent, l.count/2) < bursts
}

// turn ends a second, after which nobody may have called for a while.
func (l *load) turn(now time.Duration, over float64) {
	if l.since == 0 {
		l.since, l.second, l.count = now, now, 0
		return
	}
	rate, age := l.count/over, (now - l.since).Seconds()
	l.recent += (rate - l.recent) * min(1, over/2)
	if age < surgeKnown.Seconds() {
		l.usual += (rate - l.usual) * min(1, over/age)
	} else {
		l.usual += (min(rate, 2*l.usual+1) - l.usual) * min(1, max(over/usualOver.Seconds(), over/age))
	}
	l.second, l.count = now, 0
}
