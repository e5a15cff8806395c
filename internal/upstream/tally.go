package upstream

import (
	"cmp"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/base/syncutil"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// tally counts what a healthy endpoint never sees.
type tally struct {
	passed                             atomic.Uint64 // see Admit
	refused, byBreaker, held, diverted atomic.Uint64
	retries, retriesOK, denied, need   atomic.Uint64
	wouldRefuse, wouldHold             spared
	wouldDivert, wouldSend, wouldLose  atomic.Uint64
	drawn                              atomic.Uint32
	gate                               probeGate
}

var noTally tally

func (e *Endpoint) tally() *tally { return syncutil.LoadOrInit(&e.tallied) }

// draw returns a random number. It does not take one from a common source, because a simulation has to
// repeat its history. So it scrambles spread, and how often it was called.
func (t *tally) draw(spread uint32) uint32 {
	x := spread ^ t.drawn.Add(1)*0x9e3779b9
	x = (x ^ x>>16) * 0x85ebca6b // the last steps of MurmurHash3
	x = (x ^ x>>13) * 0xc2b2ae35
	return x ^ x>>16
}

type spared struct{ ok, failed atomic.Uint64 }

func (s *spared) read() model.Spared { return model.Spared{OK: s.ok.Load(), Failed: s.failed.Load()} }

// Tally returns the present numbers.
func (e *Endpoint) Tally() model.Tally {
	if e == nil {
		return model.Tally{}
	}
	refused, would := e.refusedByClass() // before all of them, so that they are never more
	t := cmp.Or(e.tallied.Load(), &noTally)
	return model.Tally{
		Refused: t.refused.Load(), ByBreaker: t.byBreaker.Load(), Held: t.held.Load(), Diverted: t.diverted.Load(),
		WouldRefuse: t.wouldRefuse.read(), WouldHold: t.wouldHold.read(), WouldDivert: t.wouldDivert.Load(),
		WouldMiss: model.Missed{Sent: t.wouldSend.Load(), Lost: t.wouldLose.Load()},
		ByClass:   refused, WouldByClass: would,
	}
}

// Refused counts a first attempt that the advice in force has refused. spread is the same as for
// Wanted, which it includes, as it does Classed.
func (e *Endpoint) Refused(c criticality.Class, spread uint32) {
	if e == nil {
		return
	}
	e.tally().refused.Add(1)
	if e.Classed(c, spread); c != criticality.Critical {
		e.classed.Load().refused[criticality.Of(c)].Add(1)
	}
	if given := e.advice.Load().Shadow; given != nil {
		e.moved(given, c, spread)
	}
}

// RefusedByBreaker counts a first attempt that this process's own breaker has refused. It includes Wanted and Classed, too.
func (e *Endpoint) RefusedByBreaker(c criticality.Class, spread uint32) {
	if e == nil {
		return
	}
	e.Classed(c, spread)
	e.tally().byBreaker.Add(1)
	if given := e.advice.Load().Shadow; given != nil {
		e.moved(given, criticality.Critical, 0)
	}
}

// Held counts a retry that was not made because none are allowed.
func (e *Endpoint) Held() {
	if e != nil {
		e.tally().held.Add(1)
	}
}

// Diverted counts a call that left this endpoint, its home, for another one.
func (e *Endpoint) Diverted() {
	if e != nil {
		e.tally().diverted.Add(1)
	}
}

// Held counts a retry to the named endpoint that was not made because none are allowed.
func (s *Service) Held(endpoint string) {
	for _, e := range s.Endpoints() {
		if e.name == endpoint {
			e.Held()
		}
	}
}

// Denied counts a retry to the endpoint that the budget did not pay for.
func (e *Endpoint) Denied() {
	if e != nil {
		e.tally().denied.Add(1)
	}
}

// Denied counts a retry to the named endpoint that the budget did not pay for. With an empty
// name the retry could have gone to any endpoint, and it counts at all of them.
func (s *Service) Denied(endpoint string) {
	for _, e := range s.Endpoints() {
		if endpoint == "" || e.name == endpoint {
			e.Denied()
		}
	}
}
