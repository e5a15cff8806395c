package board

import (
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/facts"
	"github.com/murmuration-go/murmuration/internal/rank"
)

// classed is what an endpoint knows of classes: above all how many first attempts are not critical. It has none until there
// is one, so that programs without classes pay nothing.
type classed struct {
	shard   []classShard
	refused [rank.Classes]atomic.Uint64 // by the advice in force
	spared  [rank.Classes]atomic.Uint64 // the same in shadow mode, where they were sent all the same
	owed    atomic.Int64                // first attempts that could have gone and have not, times PhiFull; see Lets
	own     ownMix                      // the endpoint's mu guards it
}

type classShard struct {
	wanted [rank.Classes]atomic.Uint64 // that of Critical stays 0: it is what Wanted counts and no other class does
	_      [32]byte                    // a cache line for each shard
}

// Classed counts the class of a first attempt that the caller wants to send, in addition to Wanted. spread is the same.
func (e *Endpoint) Classed(c rank.Class, spread uint32) {
	if e != nil && c != rank.Critical {
		e.countClass(c, spread)
	}
}

// classes returns what the endpoint knows of classes, from now on.
func (e *Endpoint) classes() *classed {
	if e.classed.Load() == nil {
		e.classed.CompareAndSwap(nil, &classed{shard: make([]classShard, shards)})
	}
	return e.classed.Load()
}

func (e *Endpoint) countClass(c rank.Class, spread uint32) {
	e.classes().shard[spread&shardMask].wanted[rank.Of(c)].Add(1)
}

// read returns the counts of each class. That of Critical stays 0.
func (c *classed) read() (n [rank.Classes]uint64) {
	for i := range c.shard {
		for class := range n {
			n[class] += c.shard[i].wanted[class].Load()
		}
	}
	return n
}

// spareClass counts the class of a first attempt that would have been refused, which Classed has counted before.
func (e *Endpoint) spareClass(c rank.Class) {
	if all := e.classed.Load(); all != nil && c != rank.Critical {
		all.spared[rank.Of(c)].Add(1)
	}
}

// Users make more calls or fewer, so a part of the users is not the same part of the calls. What could have gone and has not
// is owed to others.
const (
	owedTurns = 128 // calls for which twice as many users would be let through
	owedAny   = 32  // calls above which the next call goes, whose ever it is
)

// Lets decides whether a first attempt goes under advice that dims. t is 0 if it has no turn; r is uniformly random.
func (e *Endpoint) Lets(a *facts.Advice, c rank.Class, t rank.Turn, r uint32) bool {
	if e == nil {
		return true
	}
	phi := a.Lets(c)
	if t == 0 || phi <= facts.Probed || phi == facts.PhiFull || a.Evidence.Stalled() {
		return e.Admit(phi, r) // probes must come evenly, whoever calls
	}
	all := e.classes()
	owed := all.owed.Add(int64(phi)) / int64(facts.PhiFull)
	goes := owed > owedAny || int64(t) <= int64(phi)+int64(phi)*owed/owedTurns
	if goes {
		all.owed.Add(-int64(facts.PhiFull))
	}
	return goes
}

// refusedByClass returns how many first attempts of each class were refused, and how many would have been. Those that are
// critical are left out.
func (e *Endpoint) refusedByClass() (refused, would facts.ClassCounts) {
	all := e.classed.Load()
	if all == nil {
		return refused, would
	}
	read := func(n *[rank.Classes]atomic.Uint64) facts.ClassCounts {
		of := func(c rank.Class) uint64 { return n[rank.Of(c)].Load() }
		return facts.ClassCounts{CriticalPlus: of(rank.CriticalPlus), SheddablePlus: of(rank.SheddablePlus), Sheddable: of(rank.Sheddable)}
	}
	return read(&all.refused), read(&all.spared)
}

// ownMix is how this process's own first attempts spread over the classes.
type ownMix struct {
	was    [rank.Classes]uint64
	recent [rank.Classes]float64 // each tick weighs less than the next one, but while there are few calls older ones count
	last   facts.Mix             // of the last tick with calls
}

const (
	recentFades = .7 // half in two ticks
	recentFew   = 16
)

// add takes in a tick in which so many first attempts were wanted, and the counts of the classes.
func (o *ownMix) add(wanted uint64, now [rank.Classes]uint64) {
	var fresh [rank.Classes]float64
	others, all := 0., 0.
	for i := range now {
		fresh[i] = float64(now[i] - o.was[i])
		others += fresh[i]
		all += o.recent[i]
	}
	o.was = now
	fresh[rank.Of(rank.Critical)] = max(float64(wanted)-others, 0)
	n := others + fresh[rank.Of(rank.Critical)]
	if n == 0 {
		return
	}
	keep := 1.
	if all > 0 {
		keep = min(max(recentFades, (recentFew-n)/all), 1)
	}
	for i := range fresh {
		o.recent[i] = o.recent[i]*keep + fresh[i]
	}
	o.last = facts.MixOf(fresh)
}

// ownMix returns how this process's own first attempts spread over the classes. The caller must hold mu.
func (e *Endpoint) ownMix() facts.Mix {
	if all := e.classed.Load(); all != nil {
		return facts.MixOf(all.own.recent)
	}
	return facts.Mix{}
}

// cut works out which classes may go under the advice. Without the mix of all members, each goes by its own. The caller
// must hold mu.
func (e *Endpoint) cut(a *facts.Advice) facts.Cut {
	if a.Phi == facts.PhiFull || a.Ordered() {
		return facts.Cut{}
	}
	mix := a.Mix
	if mix == (facts.Mix{}) {
		mix = e.ownMix()
	}
	switch phi := a.Phi; {
	case mix == facts.Mix{}:
		return facts.Cut{}
	case a.Evidence.Stalled(): // whoever could choose to make the probes could also see to it that none succeeds
		return facts.Cut{phi, phi, phi, phi}
	default:
		return mix.Cut(phi)
	}
}
