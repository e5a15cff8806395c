package guarantee

import (
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/sim"
)

// demandHistory holds a member's demand (first attempts requested) in each of its last ticks, the
// newest last.
type demandHistory struct {
	total uint64
	ticks []uint64
}

const (
	shortTicks = 20  // five seconds
	longTicks  = 200 // older ticks no longer affect the member's estimate of its rate

	highTrafficCalls = 35 // calls within shortTicks that certainly mean more than 2.5 per second
	lowTrafficCalls  = 10 // calls within longTicks that certainly mean fewer than 2 per second
)

func (x *demandHistory) add(total uint64) {
	x.ticks = append(x.ticks, total-min(x.total, total))
	x.total = total
	if len(x.ticks) > longTicks {
		x.ticks = x.ticks[1:]
	}
}

func (x *demandHistory) last(ticks int) (n uint64) {
	for _, calls := range x.ticks[max(len(x.ticks)-ticks, 0):] {
		n += calls
	}
	return n
}

// checkLowTraffic checks that only low-traffic replicas apply the admit ratio, unless the endpoint
// is unresponsive. For all other members the ratio is only informational.
func (c *Checker) checkLowTraffic(w *sim.World, m *sim.Member, p place) {
	x, a := c.logs[m].demand[p], m.Advice(p.service, p.endpoint)
	x.add(m.Counted(p.service, p.endpoint).Demand)
	if !a.Coordinated() || a.AdmitRatio <= model.ProbeRatio && a.Evidence.Stalled() { // all members apply it at an unresponsive endpoint
		return
	}
	if n := x.last(shortTicks); n >= highTrafficCalls {
		c.check(w, "G3", a.Advisory, "%s applies admit ratio %.4f although it has made %d calls in the last %d ticks", m.Name, a.AdmitRatio.Float(), n, shortTicks)
	}
	if a.FleetSize == 1 { // An only caller follows its own limits.
		return
	}
	n := x.last(longTicks)
	c.check(w, "G3", n >= lowTrafficCalls || !a.Advisory || a.AdmitRatio == model.AdmitAll, "%s does not apply admit ratio %.4f although it has made only %d calls in the last %d ticks", m.Name, a.AdmitRatio.Float(), n, longTicks)
}
