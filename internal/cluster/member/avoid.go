package member

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/balancer/rebalance"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// compare lets package avoid take its step for each set of siblings of a service: the endpoints at
// which the same zones are at home.
func (s *crew) compare(now time.Duration) {
	if s.tiers == nil && s.duties.Len() < 2 {
		return
	}
	sets, joined := map[string][]outlier.Endpoint{}, joinZones(s.duties.All())
	var order []string // the keys of sets
	for _, d := range s.duties.All() {
		x, c := &d.traffic, &d.traffic.Compared
		e := outlier.Endpoint{
			Name: d.endpoint, OK: c.OK, Failed: c.Failed, Slow: c.Slow, Long: c.Long, Waiting: c.Waiting, Capacity: x.Capacity,
			Dimmed: d.row.State == wire.Dim, Strained: 2*x.Strained > x.OK,
		}
		first, home := "", false
		for _, z := range x.Zones {
			if z.Home {
				first, home = joined[z.Zone], true
				e.Wanted += z.Demand
			}
		}
		if home {
			if sets[first] == nil {
				order = append(order, first)
				sets[first] = make([]outlier.Endpoint, 0, s.duties.Len()) // mostly all are siblings
			}
			sets[first] = append(sets[first], e)
		}
	}
	was := s.tiers
	s.tiers = nil
	for _, first := range order {
		endpoints, t := sets[first], new(rebalance.Tier)
		// The zones do not tell which set it was before, because members of other zones come and go.
		if at := slices.IndexFunc(was, func(t *rebalance.Tier) bool { return t.HasAny(endpoints) }); at >= 0 {
			t = was[at]
			was = slices.Delete(was, at, at+1)
		}
		t.Step(now, endpoints)
		s.tiers = append(s.tiers, t)
		for i := range endpoints {
			d := s.duties.Get(endpoints[i].Name)
			d.row.Avoid, d.row.Fault = t.Avoid(d.endpoint)
			d.row.Relief = t.Relief(d.endpoint)
		}
	}
}

// joinZones returns, for each zone that is at home at any endpoint, the first of the zones that share
// endpoints with it, directly or through others.
func joinZones(duties []*duty) map[string]string {
	joined := map[string]string{}
	each := func(d *duty, f func(zone string)) {
		for _, z := range d.traffic.Zones {
			if z.Home {
				f(z.Zone)
			}
		}
	}
	for _, d := range duties {
		each(d, func(zone string) { joined[zone] = zone })
	}
	for changed := len(joined) > 1; changed; {
		changed = false
		for _, d := range duties {
			first, some := "", false
			each(d, func(zone string) {
				if !some || joined[zone] < first {
					first, some = joined[zone], true
				}
			})
			each(d, func(zone string) {
				changed = changed || joined[zone] != first
				joined[zone] = first
			})
		}
	}
	return joined
}
