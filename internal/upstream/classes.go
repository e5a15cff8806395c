package upstream

import (
	"sync/atomic"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// classCounters holds an endpoint's counters by criticality class. It is allocated on first use, so
// that programs without classes pay nothing.
type classCounters struct {
	shard       []classShard
	refused     [criticality.Classes]atomic.Uint64 // refused by the advice in force
	wouldRefuse [criticality.Classes]atomic.Uint64 // would have been refused, but sent in shadow mode
	deficit     atomic.Int64                       // unused admissions, in units of 1/AdmitAll; see AdmitClass
	mix         localMix                           // the endpoint's mu guards it
}

type classShard struct {
	// The entry for Critical stays 0. That count is the total demand minus the other classes.
	wanted [criticality.Classes]atomic.Uint64
	_      [32]byte // a cache line for each shard
}

// CountClass counts the class of a first attempt that the caller wants to send. It complements
// CountDemand, and takes the same spread.
func (e *Endpoint) CountClass(c inspect.Class, spread uint32) {
	if e != nil && c != inspect.Critical {
		e.countClass(c, spread)
	}
}

// classes returns the endpoint's class counters, and allocates them if necessary.
func (e *Endpoint) classes() *classCounters {
	if e.byClass.Load() == nil {
		e.byClass.CompareAndSwap(nil, &classCounters{shard: make([]classShard, shards)})
	}
	return e.byClass.Load()
}

func (e *Endpoint) countClass(c inspect.Class, spread uint32) {
	e.classes().shard[spread&shardMask].wanted[criticality.Of(c)].Add(1)
}

// read returns the counts of each class. That of Critical stays 0.
func (c *classCounters) read() (n [criticality.Classes]uint64) {
	for i := range c.shard {
		for class := range n {
			n[class] += c.shard[i].wanted[class].Load()
		}
	}
	return n
}

// countWouldRefuseClass counts the class of a first attempt that would have been refused outside
// shadow mode. CountClass has already counted that attempt.
func (e *Endpoint) countWouldRefuseClass(c inspect.Class) {
	if all := e.byClass.Load(); all != nil && c != inspect.Critical {
		all.wouldRefuse[criticality.Of(c)].Add(1)
	}
}

// End users differ in their call rates, so admitting a share of the users does not admit the same
// share of the calls. Unused admissions accumulate as a deficit, which lets further users in.
const (
	doublingDeficit = 128 // deficit, in calls, at which twice as many users are admitted
	maxDeficit      = 32  // deficit, in calls, above which the next call of any user is admitted
)

// AdmitClass decides whether a first attempt of class c may be sent under advice that throttles. t
// is the user hash, or 0 if the call has none. Users with low hashes are admitted first, so that
// each user's calls are mostly all admitted or all refused. r is uniformly random.
func (e *Endpoint) AdmitClass(a *model.Advice, c inspect.Class, t criticality.UserHash, r uint32) bool {
	if e == nil {
		return true
	}
	phi := a.AdmitRatioOf(c)
	if t == 0 || phi == model.AdmitAll {
		return e.Admit(phi, r) // there is no choice between users to make
	}
	if phi <= model.ProbeRatio || a.Evidence.Stalled() {
		return e.Admit(phi, r) // probes must be evenly spaced, regardless of the user
	}
	all := e.classes()
	owed := all.deficit.Add(int64(phi)) / int64(model.AdmitAll)
	goes := owed > maxDeficit || int64(t) <= int64(phi)+int64(phi)*owed/doublingDeficit
	if goes {
		all.deficit.Add(-int64(model.AdmitAll))
	}
	return goes
}

// refusedByClass returns how many first attempts of each class were refused, and how many would
// have been outside shadow mode. It omits the class Critical.
func (e *Endpoint) refusedByClass() (refused, would inspect.ClassCounts) {
	all := e.byClass.Load()
	if all == nil {
		return refused, would
	}
	read := func(n *[criticality.Classes]atomic.Uint64) inspect.ClassCounts {
		of := func(c inspect.Class) uint64 { return n[criticality.Of(c)].Load() }
		return inspect.ClassCounts{CriticalPlus: of(inspect.CriticalPlus), SheddablePlus: of(inspect.SheddablePlus), Sheddable: of(inspect.Sheddable)}
	}
	return read(&all.refused), read(&all.wouldRefuse)
}

// localMix tracks the distribution of this process's first attempts over the classes.
type localMix struct {
	was    [criticality.Classes]uint64
	recent [criticality.Classes]float64 // decaying counts; the decay slows when calls are few
	last   model.Mix                    // of the last tick with calls
}

const (
	mixDecay      = .7 // weight kept per tick, which gives a half-life of two ticks
	minMixSamples = 16 // decay slows to keep about this many calls in the counts
)

// add records one tick. wanted is the number of first attempts in that tick, and now holds the
// cumulative counts by class.
func (o *localMix) add(wanted uint64, now [criticality.Classes]uint64) {
	var fresh [criticality.Classes]float64
	others, all := 0., 0.
	for i := range now {
		fresh[i] = float64(now[i] - o.was[i])
		others += fresh[i]
		all += o.recent[i]
	}
	o.was = now
	fresh[criticality.Of(inspect.Critical)] = max(float64(wanted)-others, 0)
	n := others + fresh[criticality.Of(inspect.Critical)]
	if n == 0 {
		return
	}
	keep := 1.
	if all > 0 {
		keep = min(max(mixDecay, (minMixSamples-n)/all), 1)
	}
	for i := range fresh {
		o.recent[i] = o.recent[i]*keep + fresh[i]
	}
	o.last = model.MixOf(fresh)
}

// localMix returns the distribution of this process's first attempts over the classes. The caller
// must hold mu.
func (e *Endpoint) localMix() model.Mix {
	if all := e.byClass.Load(); all != nil {
		return model.MixOf(all.mix.recent)
	}
	return model.Mix{}
}

// cut computes the admit ratio of each class under the advice. If the advice lacks the cluster-wide
// class mix, the local mix is used. The caller must hold mu.
func (e *Endpoint) cut(a *model.Advice) model.ClassRatios {
	if a.AdmitRatio == model.AdmitAll || a.Overridden() {
		return model.ClassRatios{}
	}
	mix := a.Mix
	if mix == (model.Mix{}) {
		mix = e.localMix()
	}
	switch phi := a.AdmitRatio; {
	case mix == model.Mix{}:
		return model.ClassRatios{}
	// All classes probe equally. A client that could choose a class to send all the probes could
	// also make all of them fail.
	case a.Evidence.Stalled():
		return model.ClassRatios{phi, phi, phi, phi}
	default:
		return mix.Split(phi)
	}
}
