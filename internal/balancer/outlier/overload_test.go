package outlier_test

import (
	"testing"
	"time"
)

// meanEjection runs the fleet, and returns the mean share of the first pod's calls that avoid it.
func (f *fleet) meanEjection(d time.Duration) (mean float64) {
	for range d / tick {
		f.run(tick)
		mean += f.avoids(0) / float64(d/tick)
	}
	return mean
}

// Each of two pods gets 100 calls a second, and the first begins to fail.
func TestAnEjectionMovesWhatTheSiblingCanTake(t *testing.T) {
	for name, c := range map[string]struct {
		fails, capacity float64
		least, most     float64
	}{
		"a flaky pod with a full sibling":   {.5, 120, 0, .3},
		"a flaky pod with an idle sibling":  {.5, 400, .9, 1},
		"a dead pod with a full sibling":    {1, 120, .9, 1},
		"a flaky pod with room for a third": {.5, 140, .2, .5},
	} {
		f := newFleet(2, 200)
		f.pods[1].serves = c.capacity
		f.run(time.Minute)
		f.pods[0].fails = c.fails
		f.run(30 * time.Second)
		if got := f.meanEjection(5 * time.Minute); got < c.least || got > c.most {
			t.Errorf("%s: %.2f of its calls avoid it, want %v to %v", name, got, c.least, c.most)
		}
	}
}

// The sibling's trouble outlasts the return of the calls, which shows that they have not caused it.
func TestAnEjectionResumesIfTheSiblingIsNotOverloaded(t *testing.T) {
	for name, change := range map[string]func(*pod){
		"slower": func(p *pod) { p.latency = .1 },
		"flaky":  func(p *pod) { p.fails = .1 },
	} {
		f := newFleet(2, 200)
		f.run(time.Minute)
		f.pods[0].fails = .6
		f.run(time.Minute)
		change(&f.pods[1])
		f.run(10 * time.Second)
		if got := f.meanEjection(10 * time.Second); got > .1 {
			t.Errorf("%s: %.2f of the calls still avoid the bad pod", name, got)
		}
		f.run(3 * time.Minute)
		if got := f.meanEjection(time.Minute); got < .7 {
			t.Errorf("%s: after three minutes, only %.2f of the calls avoid the bad pod", name, got)
		}
	}
}
