package outlier

import (
	"math"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/model"
)

// The constants of part.
const (
	partOver  = 20. // seconds for which attempts count
	partShown = .85 // more of its part is as good as all
	partSure  = 3.  // times the standard deviation that it must lack
)

// part is how much of its part of this process's attempts an endpoint gets, for people to read.
type part struct {
	got float64       // attempts lately
	is  atomic.Uint64 // a facts.Part
}

// count adds what an endpoint has got in dt seconds.
func (p *part) count(got, dt float64) { p.got = p.got*math.Exp(-dt/partOver) + got }

// share works out the parts of endpoints that are equally near. Only what has more to do is said to get less: one that
// fails now and then gets fewer calls too.
func share(siblings []Sibling) {
	got, weights, paces, n := 0., 0., 0., 0.
	for _, s := range siblings {
		if !s.Away {
			got += s.Calls.part.got
			weights += s.Weight
			paces += s.Calls.Pace()
			n++
		}
	}
	for _, s := range siblings {
		c, is := s.Calls, 0.
		due := got * s.Weight / weights
		if !s.Away && due-c.part.got > partSure*math.Sqrt(due) && c.part.got < partShown*due && c.Pace() > paces/n {
			is = max(c.part.got/due, .01)
		}
		c.part.is.Store(math.Float64bits(is))
	}
}

// Part returns how much of its part of the attempts of this process the endpoint gets. On a nil Calls it returns 0.
func (c *Calls) Part() model.Part {
	if c == nil {
		return 0
	}
	return model.Part(math.Float64frombits(c.part.is.Load()))
}
