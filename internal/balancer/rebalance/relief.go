// Package rebalance gives fewer calls to an endpoint that works, but has more to do than its siblings. That takes the reports of
// all members, so only stewards run it. Like package avoid it is pure.
package rebalance

import (
	"math"
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/base/container"
	"github.com/murmuration-go/murmuration/internal/model"
)

// The constants of relief, by which endpoints that are well get different shares of the calls.
const (
	reliefOver  = .7      // seconds in which an endpoint is to work off what it has more to do than the others
	reliefFew   = 10.     // calls that are added to those of that time, so that little traffic proves little
	reliefMost  = .95     // of an endpoint's first attempts
	reliefStep  = 1. / 16 // smaller changes are not told
	reliefFails = 2.      // calls under way for which each quick failure of the last two ticks counts

	speedLearn  = 1.      // seconds in which the speed of an endpoint is learned
	speedForget = 10.     // and in which it is forgotten
	speedLeast  = 1. / 20 // of that of the others
	speedMost   = 3.

	pollsOver = 15 * time.Second // calls that are under way for that long are long polls or streams
	pollsMost = .5               // of the calls of a second; where there are more, nobody knows what is work
)

// Tier is an outlier.Tier that also relieves endpoints. The zero value is ready to use. It is not safe for concurrent use.
type Tier struct {
	outlier.Tier
	burdens container.SortedTable[*burden]
	dt      float64 // seconds that the last tick took
}

// burden is how much an endpoint has to do, compared with its siblings.
type burden struct {
	outlier.Standing
	name    string
	dimmed  bool
	waiting float64       // attempts under way
	least   [2]float64    // of them in the last two spans of pollsOver
	since   time.Duration // when the present one began

	speed  float64 // learned, compared with that of the siblings
	excess float64 // calls that it has more to do, as a share of those that it gets in reliefOver
	relief float64 // the share of its first attempts that it leaves to the siblings
	known  bool    // it can be compared with them
	seen   bool    // in this tick
}

// Name returns the endpoint's name.
func (b *burden) Name() string { return b.name }

// Step takes one tick, as outlier.Tier.Step does. It fills in the Relief of the endpoints.
func (t *Tier) Step(now time.Duration, endpoints []outlier.Endpoint) {
	for i := range endpoints {
		if b := t.burdens.Get(endpoints[i].Name); b != nil {
			endpoints[i].Relief = b.relief
		}
	}
	if dt := t.Tier.Step(now, endpoints); dt > 0 {
		t.dt = dt
		t.take(now, endpoints)
	}
	t.relieve()
}

// HasAny reports whether any of the endpoints was there at the last Step.
func (t *Tier) HasAny(endpoints []outlier.Endpoint) bool {
	return slices.ContainsFunc(endpoints, func(e outlier.Endpoint) bool { return t.burdens.Get(e.Name) != nil })
}

// take takes in what the endpoints have to do, and forgets all others.
func (t *Tier) take(now time.Duration, endpoints []outlier.Endpoint) {
	for _, b := range t.burdens.All() {
		b.seen = false
	}
	for i := range endpoints {
		e := &endpoints[i]
		b := t.burdens.Get(e.Name)
		if b == nil {
			b = &burden{name: e.Name, least: [2]float64{e.Waiting, e.Waiting}, since: now, speed: 1}
			t.burdens.Set(b)
		}
		b.seen, b.Standing, b.dimmed = true, t.Standing(e.Name), e.Dimmed
		b.take(now, e.Waiting)
	}
	t.burdens.DropFunc(func(b *burden) bool { return !b.seen })
}

func (b *burden) take(now time.Duration, waiting float64) {
	if now-b.since >= pollsOver {
		b.least, b.since = [2]float64{b.least[1], waiting}, now
	}
	b.waiting, b.least[1] = waiting, min(b.least[1], waiting)
}

// polls returns how many attempts have been under way all the time lately. They are no work for the endpoint.
func (b *burden) polls() float64 { return min(b.least[0], b.least[1]) }

// load returns how much an endpoint has to do. What has just failed at once counts too: one that refuses is quick, and must
// not attract calls.
func (b *burden) load() float64 { return b.waiting - b.polls() + reliefFails*b.Refused }

// relieve works out which share of its first attempts each endpoint leaves to its siblings, because it has more to do than
// they. The aim is that calls take equally long everywhere.
//
// What an endpoint has more under way than its part is to be gone after reliefOver: it gets so many calls fewer in that
// time. That is three times as long as it takes until the members hear of it, since otherwise they would all go too far,
// and then back. What does not pass is learned as the speed of the endpoint, so that a slower one needs no standing queue
// to get fewer calls. Nobody gets more than its part by being quick: all members would rush there on old information.
func (t *Tier) relieve() {
	dimmed, shares, parts, load := 0, 0., 0., 0.
	for _, b := range t.burdens.All() {
		if b.dimmed {
			dimmed++
		}
	}
	for _, b := range t.burdens.All() {
		b.known = 3*dimmed < t.burdens.Len() && !b.Avoided && b.polls() <= pollsMost*b.Share*t.Rate()+reliefFew
		if b.known {
			shares += b.Share
			parts += b.Share * (1 - b.relief)
			load += b.load()
		} else {
			b.speed, b.excess, b.relief = 1, 0, 0
		}
	}
	speeds := 0.
	for _, b := range t.burdens.All() {
		if b.known {
			part := load * b.Share * (1 - b.relief) / max(parts, .001)
			b.excess = (b.load() - part) / (b.Share*t.Rate()*reliefOver + reliefFew)
			b.speed += ((1-b.speed)/speedForget - b.excess/speedLearn) * t.dt
			b.speed = min(max(b.speed, speedLeast), speedMost)
			speeds += b.speed * b.Share / max(shares, .001)
		}
	}
	for _, b := range t.burdens.All() {
		if b.known {
			b.speed /= max(speeds, speedLeast)
			relief := min(max(1-b.speed+b.excess, 0), reliefMost)
			if math.Abs(relief-b.relief) >= reliefStep || relief == 0 {
				b.relief = relief
			}
		}
	}
}

// Relief returns the share of the first attempts drawn for an endpoint that should be drawn again, because
// its siblings have less to do.
func (t *Tier) Relief(name string) model.Share {
	if b := t.burdens.Get(name); b != nil {
		return model.ShareOf(b.relief)
	}
	return 0
}
