package aggregator

import (
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// Traffic is how an endpoint did in one tick and which zones use it, according to the reports and after the clamps. A member is
// at home at the endpoints to which its own first attempts go. All counts are of one tick.
type Traffic struct {
	OK       float64
	Strained float64       // successes that took longer than when all is well
	Capacity float64       // requests a second, as the median reporter has it configured; 0: unknown
	Zones    []ZoneTraffic // the reporters' zones, by name
	Compared Compared
}

// ZoneTraffic is how the members of one zone use an endpoint.
type ZoneTraffic struct {
	Zone   string
	Home   bool    // the zone is at home here
	Demand float64 // first attempts that callers wanted to send; 0 unless the zone is at home here

	at, away int // reporters that are at home here, and that are not
}

// flow adds up the traffic of the tick.
//
// A zone is at home here if two of its reporters say so, or at least half of them. One voice
// among several is not enough, because nothing is diverted to an endpoint from a zone that is
// at home there.
func (t *Pool) flow() {
	x := &t.Traffic
	x.Capacity = median(t.list(func(r *part) (float64, bool) { return r.capacity, r.capacity > 0 }))
	for r := range t.all {
		x.OK += r.ok
		x.Strained += min(r.strained, r.ok)
		if z := x.zone(r.zone); r.away {
			z.away++
		} else {
			z.at++
			z.Demand += r.demand
		}
	}
	for i := range x.Zones {
		z := &x.Zones[i]
		if z.Home = z.at > 1 || z.at > 0 && z.at >= z.away; !z.Home {
			z.Demand = 0
		}
	}
}

// zone returns the entry of a zone and adds it if there is room. If there is none, what the
// caller writes to the result is lost.
func (t *Traffic) zone(name string) *ZoneTraffic {
	at, ok := slices.BinarySearchFunc(t.Zones, name, func(z ZoneTraffic, name string) int { return strings.Compare(z.Zone, name) })
	if !ok {
		if len(t.Zones) >= wire.MaxZones {
			return &ZoneTraffic{}
		}
		t.Zones = slices.Insert(t.Zones, at, ZoneTraffic{Zone: name})
	}
	return &t.Zones[at]
}
