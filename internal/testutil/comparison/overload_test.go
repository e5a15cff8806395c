package comparison

import (
	"fmt"
	"testing"
)

const (
	minGoodputRatio = 1.5 // how many times as many calls as the simple client the library must complete
	minOverloads    = 5   // a sum of fewer worlds depends too much on which were drawn
)

// goodput sums the share of the servers' capacity that goes to successful calls in lasting
// overloads. Failed calls would hide the difference, because every client loses those beyond the
// capacity.
type goodput struct {
	worlds       int
	ours, simple float64
}

func (g *goodput) add(c comparison) {
	w := c.world
	if w.fault != overload || w.lasts <= shortOutage || w.traffic == workers { // workers slow down with the server
		return
	}
	capacity := w.capacity * w.rate * w.lasts.Seconds()
	g.worlds++
	g.ours += float64(c.ours.servedInFault) / capacity
	g.simple += float64(c.simple.servedInFault) / capacity
}

func (g *goodput) check(t *testing.T) {
	if g.worlds == 0 {
		return
	}
	n := float64(g.worlds)
	fmt.Printf("goodput in %d lasting overloads: %.0f %% of the capacity against %.0f %%\n", g.worlds, 100*g.ours/n, 100*g.simple/n)
	if g.worlds >= minOverloads && g.ours < minGoodputRatio*g.simple {
		t.Errorf("goodput in overload is %.2f times that of the simple client, want at least %v", g.ours/g.simple, minGoodputRatio)
	}
}
