package balancer

import (
	"math/bits"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// Course decides where the attempts of one call go. It gets told what became of an attempt, and returns the next Step.
// Package failover carries the steps out for real calls, and the simulator for virtual ones.
//
//	Begin ──> Send at ──> Refused ──> Send | Probe | End
//	             │
//	             └──────> Failed ───> Send | Retry | End
//	                                           │
//	                      Next, a wait, Waited ┘──> Send
//
// Call Begin first, or make it with From.
type Course struct {
	way
	others   elsewhere // where else the call may go while it is diverted
	chosen   int       // by Next, or for the diverted attempt
	diverted bool      // the present attempt is at another endpoint than home, at once
	retried  bool
	home     outcome
	below    bool // see Failure
	own      bool // it was the window of this process that had no room for the refused attempt
	moved    bool // aside has been asked; a call that asks every endpoint would undo the dimming
}

// outcome is what became of the attempt after which a call asks elsewhere. If nobody there takes it, the call goes on
// from there.
type outcome uint8

const (
	failed  outcome = iota
	refused         // by the breaker
	dimmed          // for want of room: by the window of this process, the cluster or an operator
)

// Step is what a call does next.
type Step struct {
	Do  Action
	For Reason

	// Ejected is 1 more than the index of an outlier whose turn it was, if a first attempt goes to At in
	// its place. Otherwise it is 0.
	Ejected uint8

	At int // the endpoint, for Send and Probe
}

// Reason says what is special about an attempt.
type Reason uint8

// The reasons.
const (
	Usual    Reason = iota
	Diverted        // it goes at once to another endpoint than home, which has room for it
	TakeOver        // it takes over one that did not reach its endpoint
	InVain          // no endpoint accepts the retry any more; the refusal of this one says why
	Trial           // it shows whether an endpoint has recovered that others avoid; see Table.Patience
)

// Action is what to do.
type Action uint8

// The actions.
const (
	End   Action = iota // return what became of the last attempt
	Send                // send an attempt at once
	Retry               // ask Next, wait, and then ask Waited, if there is to be a retry
	Probe               // send an attempt, if the endpoint's own breaker can be made to let it through early
)

// Failure is how an attempt has failed that was sent.
type Failure struct {
	Unreached bool // it did not reach its endpoint
	Again     bool // another attempt may have more success
	Below     bool // the endpoint is well, but a service that it calls is not
	Paid      bool // a further attempt needs a token wherever it goes, so the call is retried and not diverted
}

// Refusal says who has refused an attempt, so that it was not sent. The zero Refusal is one by the own breaker.
type Refusal struct {
	By    model.Source
	Some  bool // some first attempts may still go to the endpoint
	Retry bool // it was no first attempt
	Surge bool // this member holds back what is more than its usual load, wherever it would go
}

// Dims reports whether the endpoint is dimmed for first attempts. If an operator lets none through at all, the refusal
// counts like one by the own breaker, and the call may move on.
func (r *Refusal) Dims() bool { return !r.Retry && (r.Some || r.By == model.SourceCluster) }

// First chooses the endpoint for the first attempt of a call.
func (t *Table) First(v View) Step {
	if t.len() == 1 {
		return Step{Do: Send}
	}
	drawn, at := t.first(v)
	s := Step{Do: Send, At: at}
	if drawn != at && v.Avoid(drawn) > 0 {
		s.Ejected = uint8(drawn + 1)
	}
	if v.Avoid(s.At) >= mostlyAvoided {
		s.For = Trial
	}
	return s
}

// From returns the Course of a call that begins with a Step of First.
func From(first Step) Course { return Course{way: way{at: first.At}} }

// Begin chooses the endpoint for the first attempt, or chooses it anew in another Table.
func (c *Course) Begin(t *Table, v View) Step {
	s := t.First(v)
	c.way = way{at: s.At}
	return s
}

// At returns the endpoint of the present attempt, or the one that the call leaves if that is diverted.
func (c *Course) At() int { return c.at }

// Hedged records that the first attempt had a hedge at the endpoint other. The call goes on as if
// its attempt had been at the endpoint at, which is one of the two.
func (c *Course) Hedged(other, at int) {
	c.tried |= 1<<c.at | 1<<other
	c.at = at
}

// FindRoom looks for an endpoint whose account has room for the attempt that is to go to endpoint at: that one, or the nearest healthy one.
// takes reports whether an endpoint's account takes it now, and else how long that would need. If none does, the attempt should wait for the
// endpoint that FindRoom returns.
func (c *Course) FindRoom(t *Table, v View, at int, takes func(endpoint int) (wait time.Duration, ok bool)) (endpoint int, ok bool) {
	wait, ok := takes(at)
	c.at = at
	for _, tier := range t.tiers {
		for ; tier != 0; tier &= tier - 1 {
			i := bits.TrailingZeros64(tier)
			if ok || i == at || t.off&(1<<i) != 0 || v.InTrouble(i) {
				continue
			}
			var d time.Duration
			if d, ok = takes(i); ok || d < wait {
				c.at, wait = i, d
			}
		}
	}
	return c.at, ok
}

// Refused records that the attempt was refused, so that nothing was sent.
func (c *Course) Refused(t *Table, v View, r Refusal) Step {
	if r.Surge || t.len() == 1 { // a single endpoint gets no early probes: its breaker knows that no other one takes its calls
		return Step{}
	}
	if c.diverted {
		return c.elsewhere(t, v)
	}
	if c.home = refused; r.Dims() {
		if c.passes(t, v) {
			return Step{Do: Send, At: c.at}
		}
		c.home, c.own = dimmed, r.By == model.SourceLocal
	}
	if c.home == dimmed && !c.retried && c.leaves(t, v) {
		return c.elsewhere(t, v)
	}
	return c.stays(t, v)
}

// Failed records that the attempt was sent and has failed.
func (c *Course) Failed(t *Table, v View, f Failure) Step {
	c.below = f.Below
	switch {
	case c.diverted:
		if !f.Again {
			return Step{}
		}
		if !f.Unreached {
			c.tried |= 1 << c.chosen
			c.diverted, c.home = false, failed
			return Step{Do: Retry}
		}
		c.tried |= 1 << c.chosen
		return c.elsewhere(t, v)
	case !f.Again:
		return Step{}
	case f.Unreached && c.unreached(t, v):
		return Step{Do: Send, At: c.at, For: TakeOver}
	}
	if c.home = failed; (!f.Paid || f.Unreached) && t.IsHome(c.at) && c.mayLeave(t) && !c.hasSibling(t, v) && c.leaves(t, v) {
		return c.elsewhere(t, v)
	}
	return c.stays(t, v)
}

// leaves reports whether the call may be diverted now, by rule 4.
func (c *Course) leaves(t *Table, v View) bool {
	if !c.mayLeave(t) {
		return false
	}
	siblings := c.home == dimmed || v.InTrouble(c.at)
	c.others, c.diverted = c.leave(t, v, siblings, c.home == failed || !c.own), true
	return true
}

// elsewhere sends the diverted attempt to the next endpoint that may take it.
func (c *Course) elsewhere(t *Table, v View) Step {
	if at, ok := c.others.next(v); ok {
		c.chosen = at
		return Step{Do: Send, At: at, For: Diverted}
	}
	c.diverted = false
	return c.stays(t, v)
}

// stays decides how a call goes on that is not diverted.
func (c *Course) stays(t *Table, v View) Step {
	switch {
	case c.home == failed:
		return Step{Do: Retry}
	case c.home == dimmed && c.own && !c.moved && c.aside(t, v):
		c.moved = true
		return Step{Do: Send, At: c.at}
	case c.refused(t, v, c.home == dimmed):
		return Step{Do: Send, At: c.at}
	case c.stranded(t) && c.lastResort(t, v):
		return Step{Do: Probe, At: c.at}
	}
	return c.Unprobed()
}

// Unprobed records that there can be no early probe.
func (c *Course) Unprobed() Step {
	if c.missed == 0 {
		return Step{}
	}
	c.at = bits.TrailingZeros64(c.missed) // no endpoint takes over the attempt that did not reach its own: it counts as failed
	return Step{Do: Retry}
}

// Again is where a retry goes.
type Again struct {
	At    int  // the endpoint; if it refuses, its refusal says why there is no retry. -1: there is none to ask
	OK    bool // it accepts retries
	Moves bool // it is another one than that of the attempt that has failed
	Turns bool // it leaves an endpoint that is not well
}

// Next returns where the retry goes.
func (c *Course) Next(t *Table, v View) (a Again) {
	a.At, a.OK = c.failed(t, v)
	c.chosen, a.Moves = a.At, a.At != c.at
	a.Turns = a.Moves && !c.below
	return a
}

// Waited begins the retry after its wait. It chooses again, because much may have changed meanwhile.
func (c *Course) Waited(t *Table, v View) Step {
	c.retried = true
	ok := c.retry(t, v, c.chosen)
	if !ok {
		return Step{Do: Send, At: c.at, For: InVain}
	}
	return Step{Do: Send, At: c.at}
}
