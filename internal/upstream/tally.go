package upstream

import (
	"cmp"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
	"github.com/murmuration-go/murmuration/internal/model/publicname"
)

// tally holds the counters that a healthy endpoint never needs. It is allocated on first use.
type tally struct {
	passed                             atomic.Uint64 // see Admit
	refused, byBreaker, held, diverted atomic.Uint64
	retries, retriesOK, denied         atomic.Uint64
	wouldRefuse, wouldHold             shadowOutcomes
	wouldDivert, wouldSend, wouldLose  atomic.Uint64
	drawn                              atomic.Uint32
	gate                               probeGate
	releases                           releaseBucket
}

var noTally tally

func (e *Endpoint) tally() *tally { return syncutil.LoadOrInit(&e.tallied) }

// draw returns a pseudo-random number, which is a hash of spread and of the number of draws so far.
// It uses no global source, because simulations must be reproducible.
func (t *tally) draw(spread uint32) uint32 {
	x := spread ^ t.drawn.Add(1)*0x9e3779b9
	x = (x ^ x>>16) * 0x85ebca6b // the last steps of MurmurHash3
	x = (x ^ x>>13) * 0xc2b2ae35
	return x ^ x>>16
}

type shadowOutcomes struct{ ok, failed atomic.Uint64 }

func (s *shadowOutcomes) read() inspect.Spared {
	return inspect.Spared{OK: s.ok.Load(), Failed: s.failed.Load()}
}

// Tally returns the current counts of refused and diverted attempts.
func (e *Endpoint) Tally() model.Tally {
	if e == nil {
		return model.Tally{}
	}
	refused, would := e.refusedByClass() // read first, so that they never exceed the totals
	t := cmp.Or(e.tallied.Load(), &noTally)
	return model.Tally{
		Refused: t.refused.Load(), ByBreaker: t.byBreaker.Load(), Suppressed: t.held.Load(), Diverted: t.diverted.Load(),
		WouldRefuse: t.wouldRefuse.read(), WouldSuppress: t.wouldHold.read(), WouldDivert: t.wouldDivert.Load(),
		WouldMiss: inspect.Missed{Sent: t.wouldSend.Load(), Lost: t.wouldLose.Load()},
		ByClass:   refused, WouldByClass: would,
	}
}

// Refused counts a first attempt that the advice or the concurrency limit has refused. It includes
// CountDemand and CountClass, and takes the same spread.
func (e *Endpoint) Refused(c inspect.Class, spread uint32) {
	if e == nil {
		return
	}
	e.tally().refused.Add(1)
	e.CountClass(c, spread)
	if c != inspect.Critical {
		e.byClass.Load().refused[criticality.Of(c)].Add(1)
	}
	if given := e.advice.Load().Shadow; given != nil {
		e.countLocalSpillover(given, c, spread)
	}
}

// RefusedByBreaker is Refused for a first attempt that the local breaker has refused.
func (e *Endpoint) RefusedByBreaker(c inspect.Class, spread uint32) {
	if e == nil {
		return
	}
	e.CountClass(c, spread)
	e.tally().byBreaker.Add(1)
	if given := e.advice.Load().Shadow; given != nil {
		e.countLocalSpillover(given, inspect.Critical, 0)
	}
}

// Bypassed is RefusedByBreaker for a first attempt that has left a failing endpoint for a healthy
// one. It would do so under the cluster's advice too, unless that restricts the other endpoints.
func (e *Endpoint) Bypassed(c inspect.Class, spread uint32) {
	if e.Advice().Shadow == nil || !e.service.wouldSpillOver(e) {
		e.RefusedByBreaker(c, spread)
		return
	}
	e.CountClass(c, spread)
	e.tally().byBreaker.Add(1)
}

// RetryRefused counts a retry that was not sent because retries are not allowed.
func (e *Endpoint) RetryRefused() {
	if e != nil {
		e.tally().held.Add(1)
	}
}

// Diverted counts a call that spilled over from this endpoint, its preferred one, to another.
func (e *Endpoint) Diverted() {
	if e != nil {
		e.tally().diverted.Add(1)
	}
}

// Held counts a retry to the named endpoint that was not made because none are allowed.
func (s *Service) Held(endpoint string) {
	endpoint = publicname.Of(s.name, endpoint)
	for _, e := range s.Endpoints() {
		if e.name == endpoint {
			e.RetryRefused()
		}
	}
}

// Denied counts a retry to the endpoint that the retry budget denied.
func (e *Endpoint) Denied() {
	if e != nil {
		e.tally().denied.Add(1)
	}
}

// Denied counts a retry to the named endpoint that the retry budget denied. An empty name means
// that the retry could have gone to any endpoint, so it counts at all of them.
func (s *Service) Denied(endpoint string) {
	endpoint = publicname.Of(s.name, endpoint)
	for _, e := range s.Endpoints() {
		if endpoint == "" || e.name == endpoint {
			e.Denied()
		}
	}
}
