package aggregator

import (
	"slices"
	"strings"

	"github.com/murmuration-go/murmuration/internal/cluster/wire"
)

// Traffic describes an endpoint's load in one tick, after clamping, and the zones that it comes
// from. A member prefers the endpoints to which it normally sends first attempts.
type Traffic struct {
	OK       float64
	SlowOK   float64       // successes that were slower than is normal for a healthy endpoint
	Capacity float64       // median of the configured capacities, in requests per second; 0: unknown
	Zones    []ZoneTraffic // the reporters' zones, sorted by name
	Outlier  OutlierStats
}

// ZoneTraffic describes how the members of one zone use an endpoint.
type ZoneTraffic struct {
	Zone      string
	Preferred bool    // the zone prefers this endpoint
	Demand    float64 // first attempts that callers wanted to send; 0 unless Preferred

	preferring, spilling int // reporters that prefer the endpoint, and that do not
}

// sumTraffic fills in t.Traffic.
//
// A zone prefers the endpoint if two of its reporters do, or at least half of them. One reporter
// among several is not enough, because a zone's calls to a preferred endpoint are not treated as
// spillover traffic.
func (t *Pool) sumTraffic() {
	x := &t.Traffic
	x.Capacity = median(t.list(func(r *contribution) (float64, bool) { return r.capacity, r.capacity > 0 }))
	for r := range t.all {
		x.OK += r.ok
		x.SlowOK += min(r.slowOK, r.ok)
		if z := x.zone(r.zone); r.spillover {
			z.spilling++
		} else {
			z.preferring++
			z.Demand += r.demand
		}
	}
	for i := range x.Zones {
		z := &x.Zones[i]
		z.Preferred = z.preferring > 1 || z.preferring > 0 && z.preferring >= z.spilling
		if !z.Preferred {
			z.Demand = 0
		}
	}
}

// zone returns a zone's entry, and adds it if necessary. If the table is full, it returns a
// throwaway entry.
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
