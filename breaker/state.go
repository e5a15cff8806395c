package breaker

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// State is what a breaker does with calls.
type State uint8

// The states.
const (
	Closed   State = iota // lets every call through
	HalfOpen              // lets one probe at a time through
	Open                  // refuses every call, except for the few probes of a breaker that the cluster has opened
	Dimmed                // lets through the fraction of first attempts that the cluster allows
)

func (s State) String() string {
	switch s {
	case Closed:
		return model.StateClosed
	case HalfOpen:
		return model.StateHalfOpen
	case Open:
		return model.StateOpen
	case Dimmed:
		return model.StateThrottled
	}
	return "unknown"
}

// MarshalText returns the name of the state.
func (s State) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// Mode says which retries may go.
type Mode = coord.Mode

// The retry modes, from the least to the most restrictive.
const (
	RetryAll   = coord.RetryAll   // all that the budget can pay for
	RetryRatio = coord.RetryRatio // as RetryAll; members of earlier releases kept to what they had earned themselves
	RetryNone  = coord.RetryNone  // no retries
)

// Status is the state of a breaker and the reasons for it.
type Status struct {
	State      State
	Source     Source        // who restricts first attempts or, if they are not restricted, retries
	Phi        float64       // fraction of first attempts that may go, or have found room in the Window lately; 0 if open, 1 if closed
	Classes    ClassShares   // the same for each class; zero unless they differ
	Surge      float64       // share of its first attempts that this process keeps to, since it suddenly makes several times as many; 0: all
	Window     int           // how many calls this process may have under way; 0: any number
	UnderWay   int           // how many it has
	Retries    Mode          // which retries may go
	Age        time.Duration // how old the evidence is
	Evidence   Evidence      // what the decision is based on; for a local one, this process's own attempts
	Began      Evidence      // on which the endpoint began to be restricted, if Evidence is clearly later; else zero
	For        time.Duration // how long ago that was
	Override   *Override     // the operator's order that decided, or froze the local breaker; nil if there is none
	RetriesOff *Override     // the operator's order that turned retries off, or nil
	Routing    *Override     // the operator's order that moves calls away from the endpoint or to it, or nil
	Pushback   time.Duration // how long all members pause their retries; see Breaker.Pushback
	Failing    int           // how many members see the endpoint fail; see Breaker.Failing
	Spill      float64       // share of the calls that fail elsewhere which the cluster would let come here; each process decides that by its Window
	Grant      Grant         // always zero; members of earlier releases were granted retries
	Speed      Speed         // how long the endpoint takes, beside what it usually takes
	Avoided    Avoidance     // whether first attempts go to other endpoints, because these do much better
}

// State returns what the breaker does with calls now. Reading the state never changes it.
func (b *Breaker) State() State { return b.Status().State }

// Status returns the state, who decided it, on what evidence, and how old that is.
func (b *Breaker) Status() Status {
	a, now := b.shared.Advice(), clock.Now()
	w, l := b.shared.Window(now), b.life.Load()
	own := l.stateAt(a, now)
	r := b.shared.Restriction(now, a, w, own.String())
	st := Status{
		State: stateNamed(r.State), Source: r.DecidedBy, Phi: r.AdmitRatio, Retries: r.Retries,
		Override: a.Override, RetriesOff: a.RetriesOff, Routing: a.Routing,
		UnderWay: w.InFlight, Window: int(w.Limit), Surge: w.SpikeAdmitRatio,
		Pushback: a.Pushback(now), Failing: a.Failing, Avoided: a.Avoided(now), Speed: a.Given().Speed,
	}
	switch {
	case a.Binds() || r.DecidedBy == SourceCluster:
		by := a
		if !a.InForce() && a.Shaky != nil {
			by = a.Shaky
		}
		st.Classes, st.Evidence, st.Age = a.Cut.Told(), by.Evidence, max(now-by.AsOf, 0)
		st.Began, st.For = by.Began(now)
	case own != Closed:
		st.Evidence, st.Age = l.evidence(), max(now-time.Duration(l.openedAt.Load()), 0)
	case st.State == Dimmed:
		st.Evidence = b.seen(&w)
	}
	if a.Coordinated() && st.State == Closed && b.shared.HasRoom(now, a, upstream.Asker{}) {
		st.Spill = 1
	}
	return st
}

// stateNamed is the inverse of State.String.
func stateNamed(name string) State {
	for s := Closed; s < Dimmed; s++ {
		if s.String() == name {
			return s
		}
	}
	return Dimmed
}

// own returns the state in which the next call would find the breaker, apart from throttling.
func (b *Breaker) own() State {
	a, now := b.shared.Advice(), clock.Now()
	if a.Outage.State == model.Failing && b.shared.InOutage(now, a) {
		return Open
	}
	return b.life.Load().stateAt(a, now)
}

// stateAt returns the state in which a call would find the local machine. It does not ask gobreaker,
// whose State method turns an open breaker half-open. A machine that others overrule is closed: it
// rejects nothing, and starts afresh afterwards.
func (l *local) stateAt(a *model.Advice, now time.Duration) State {
	if a.Binds() || l.era < a.Era || l.stuck(now) {
		return Closed
	}
	s := State(l.state.Load())
	if s == Open && !a.Frozen && !l.open(now) {
		return HalfOpen
	}
	return s
}

// Endpoint returns the name that the breaker was made with.
func (b *Breaker) Endpoint() string { return b.endpoint }
