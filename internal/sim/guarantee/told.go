package guarantee

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// asked has how many first attempts a member has wanted to make in each of its last ticks, the newest last.
type asked struct {
	total uint64
	ticks []uint64
}

const (
	fewTicks  = 20  // five seconds
	manyTicks = 200 // after so many none of what was before counts

	often  = 35 // calls within fewTicks with which a member makes certainly more than 2.5 a second
	seldom = 10 // calls within manyTicks with which it makes certainly fewer than two
)

func (x *asked) add(total uint64) {
	x.ticks = append(x.ticks, total-min(x.total, total))
	x.total = total
	if len(x.ticks) > manyTicks {
		x.ticks = x.ticks[1:]
	}
}

func (x *asked) last(ticks int) (n uint64) {
	for _, calls := range x.ticks[max(len(x.ticks)-ticks, 0):] {
		n += calls
	}
	return n
}

// told checks that only members which make few calls to an endpoint apply phi, unless nobody is answered. All others are only told it.
func (c *Checker) told(w *sim.World, m *sim.Member, p place) {
	x, a := c.books[m].asked[p], m.Advice(p.service, p.endpoint)
	x.add(m.Counted(p.service, p.endpoint).Demand)
	if !a.Coordinated() || a.Phi <= model.Probed && a.Evidence.Stalled() { // while nobody is answered, all keep to a few probes
		return
	}
	if n := x.last(fewTicks); n >= often {
		c.check(w, "G3", a.Told, "%s follows phi %.4f although it has made %d calls in the last %d ticks", m.Name, a.Phi.Float(), n, fewTicks)
	}
	n := x.last(manyTicks)
	c.check(w, "G3", n >= seldom || !a.Told || a.Phi == model.PhiFull, "%s is only told phi %.4f although it has made only %d calls in the last %d ticks", m.Name, a.Phi.Float(), n, manyTicks)
}
