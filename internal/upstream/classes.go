package upstream

import (
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// classed is what an endpoint knows of classes: above all how many first attempts are not critical. It has none until there
// is one, so that programs without classes pay nothing.
type classed struct {
	shard   []classShard
	refused [criticality.Classes]atomic.Uint64 // by the advice in force
	spared  [criticality.Classes]atomic.Uint64 // the same in shadow mode, where they were sent all the same
	owed    atomic.Int64                       // first attempts that could have gone and have not, times PhiFull; see Lets
	own     ownMix                             // the endpoint's mu guards it
}

type classShard struct {
	wanted [criticality.Classes]atomic.Uint64 // that of Critical stays 0: it is what Wanted counts and no other class does
	_      [32]byte                           // a cache line for each shard
}

// Classed counts the class of a first attempt that the caller wants to send, in addition to Wanted. spread is the same.
func (e *Endpoint) Classed(c criticality.Class, spread uint32) {
	if e != nil && c != criticality.Critical {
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

func (e *Endpoint) countClass(c criticality.Class, spread uint32) {
	e.classes().shard[spread&shardMask].wanted[criticality.Of(c)].Add(1)
}

// read returns the counts of each class. That of Critical stays 0.
func (c *classed) read() (n [criticality.Classes]uint64) {
	for i := range c.shard {
		for class := range n {
			n[class] += c.shard[i].wanted[class].Load()
		}
	}
	return n
}

// spareClass counts the class of a first attempt that would have been refused, which Classed has counted before.
func (e *Endpoint) spareClass(c criticality.Class) {
	if all := e.classed.Load(); all != nil && c != criticality.Critical {
		all.spared[criticality.Of(c)].Add(1)
	}
}

// Users make more calls or fewer, so a part of the users is not the same part of the calls. What could have gone and has not
// is owed to others.
const (
	owedTurns = 128 // calls for which twice as many users would be let through
	owedAny   = 32  // calls above which the next call goes, whose ever it is
)

// Lets decides whether a first attempt goes under advice that dims. t is 0 if it has no turn; r is uniformly random.
func (e *Endpoint) Lets(a *model.Advice, c criticality.Class, t criticality.Turn, r uint32) bool {
	if e == nil {
		return true
	}
	phi := a.Lets(c)
	if t == 0 || phi <= model.Probed || phi == model.PhiFull || a.Evidence.Stalled() {
		return e.Admit(phi, r) // probes must come evenly, whoever calls
	}
	all := e.classes()
	owed := all.owed.Add(int64(phi)) / int64(model.PhiFull)
	goes := owed > owedAny || int64(t) <= int64(phi)+int64(phi)*owed/owedTurns
	if goes {
		all.owed.Add(-int64(model.PhiFull))
	}
	return goes
}

// refusedByClass returns how many first attempts of each class were refused, and how many would have been. Those that are
// critical are left out.
func (e *Endpoint) refusedByClass() (refused, would model.ClassCounts) {
	all := e.classed.Load()
	if all == nil {
		return refused, would
	}
	read := func(n *[criticality.Classes]atomic.Uint64) model.ClassCounts {
		of := func(c criticality.Class) uint64 { return n[criticality.Of(c)].Load() }
		return model.ClassCounts{CriticalPlus: of(criticality.CriticalPlus), SheddablePlus: of(criticality.SheddablePlus), Sheddable: of(criticality.Sheddable)}
	}
	return read(&all.refused), read(&all.spared)
}

// ownMix is how this process's own first attempts spread over the classes.
type ownMix struct {
	was    [criticality.Classes]uint64
	recent [criticality.Classes]float64 // each tick weighs less than the next one, but while there are few calls older ones count
	last   model.Mix                    // of the last tick with calls
}

const (
	recentFades = .7 // half in two ticks
	recentFew   = 16
)

// add takes in a tick in which so many first attempts were wanted, and the counts of the classes.
func (o *ownMix) add(wanted uint64, now [criticality.Classes]uint64) {
	var fresh [criticality.Classes]float64
	others, all := 0., 0.
	for i := range now {
		fresh[i] = float64(now[i] - o.was[i])
		others += fresh[i]
		all += o.recent[i]
	}
	o.was = now
	fresh[criticality.Of(criticality.Critical)] = max(float64(wanted)-others, 0)
	n := others + fresh[criticality.Of(criticality.Critical)]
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
	o.last = model.MixOf(fresh)
}

// ownMix returns how this process's own first attempts spread over the classes. The caller must hold mu.
func (e *Endpoint) ownMix() model.Mix {
	if all := e.classed.Load(); all != nil {
		return model.MixOf(all.own.recent)
	}
	return model.Mix{}
}

// cut works out which classes may go under the advice. Without the mix of all members, each goes by its own. The caller
// must hold mu.
func (e *Endpoint) cut(a *model.Advice) model.Cut {
	if a.Phi == model.PhiFull || a.Ordered() {
		return model.Cut{}
	}
	mix := a.Mix
	if mix == (model.Mix{}) {
		mix = e.ownMix()
	}
	switch phi := a.Phi; {
	case mix == model.Mix{}:
		return model.Cut{}
	case a.Evidence.Stalled(): // whoever could choose to make the probes could also see to it that none succeeds
		return model.Cut{phi, phi, phi, phi}
	default:
		return mix.Cut(phi)
	}
}
