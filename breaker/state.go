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
	Dimmed                // throttled: admits only a fraction of first attempts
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

// Mode specifies which retries may be sent.
type Mode = coord.Mode

// The retry modes, from the least to the most restrictive.
const (
	RetryAll   = coord.RetryAll   // all retries that the budget allows
	RetryRatio = coord.RetryRatio // like RetryAll; only members of earlier releases distinguish it
	RetryNone  = coord.RetryNone  // no retries
)

// Status is the state of a breaker and the reasons for it.
type Status struct {
	State      State
	Shared     bool          // the shared circuit breaker is open; in a hang State is then Dimmed, and Phi stands for the probes
	Source     Source        // who restricts first attempts or, if they are not restricted, retries
	Phi        float64       // admit ratio, set by the cluster or the concurrency limit; 0 if open, 1 if closed
	Classes    ClassShares   // admit ratio of each class; zero unless they differ
	Surge      float64       // admit ratio during a local traffic spike; 0 if there is none
	Window     int           // concurrency limit of this process; 0 if there is none
	UnderWay   int           // in-flight requests of this process
	Retries    Mode          // which retries may be sent
	Age        time.Duration // how old the evidence is
	Evidence   Evidence      // what the decision is based on; for a local one, this process's own attempts
	Began      Evidence      // evidence when the restriction began; zero if Evidence is about as old
	For        time.Duration // how long ago the restriction began, if Began is set
	Override   *Override     // the override that decided, or that froze the local breaker; or nil
	RetriesOff *Override     // the override that turned retries off, or nil
	Routing    *Override     // the override that drains or prefers the endpoint, or nil
	Pushback   time.Duration // how long all members pause their retries; see Breaker.Pushback
	Failing    int           // approximate number of members that saw a failure in the last 0.5 s
	Spill      float64       // 1 if the endpoint has capacity for spillover in a coordinated cluster; else 0
	Grant      Grant         // always zero; kept for compatibility
	Speed      Speed         // recent and usual latency of the endpoint
	Avoided    Avoidance     // whether and why the cluster has ejected the endpoint

	// LimitReason says why the concurrency limit last changed. It is empty if there is no limit. The
	// text is for people, and may change between releases.
	LimitReason string
}

// State returns what the breaker does with calls now. Reading the state never changes it.
func (b *Breaker) State() State { return b.Status().State }

// Status returns the state, who decided it, on what evidence, and how old that is.
func (b *Breaker) Status() Status {
	a, now := b.shared.Advice(), clock.Now()
	w, l := b.shared.LimiterState(now), b.current.Load()
	own := l.stateAt(a, now)
	r := b.shared.Restriction(now, a, w, own.String())
	st := Status{
		State: stateNamed(r.State), Shared: r.Shared, Source: r.DecidedBy, Phi: r.AdmitRatio, Retries: r.Retries,
		Override: a.Override, RetriesOff: a.RetriesOff, Routing: a.Routing,
		UnderWay: w.InFlight, Window: int(w.Limit), Surge: w.SpikeAdmitRatio,
		Pushback: a.Pushback(now), Failing: a.FailingMembers, Avoided: a.Ejected(now), Speed: a.Advised().Speed,
	}
	if st.Window > 0 {
		st.LimitReason = w.Reason.String()
	}
	switch {
	case a.ReplacesBreaker() || r.DecidedBy == SourceCluster:
		by := lastInForce(a)
		st.Classes = a.ByClass.Shares()
		st.Evidence = by.Evidence
		st.Age = max(now-by.AsOf, 0)
		st.Began, st.For = by.OnsetEvidence(now)
	case own != Closed:
		st.Evidence, st.Age = l.evidence(), max(now-time.Duration(l.openedAt.Load()), 0)
	case st.State == Dimmed:
		st.Evidence = b.limitEvidence(&w)
	}
	if a.Coordinated() && st.State == Closed && b.shared.HasCapacity(now, a, upstream.Request{}) {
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

// localState returns the state in which the next call would find the breaker, apart from
// throttling.
func (b *Breaker) localState() State {
	a, now := b.shared.Advice(), clock.Now()
	if a.Outage.State == model.Failing && b.shared.InOutage(now, a) {
		return Open
	}
	return b.current.Load().stateAt(a, now)
}

// stateAt returns the state in which a call would find the local state machine. It does not ask
// gobreaker, whose State method turns an open breaker half-open. A state machine that advice
// overrules counts as closed: it rejects nothing, and restarts afterwards.
func (l *local) stateAt(a *model.Advice, now time.Duration) State {
	if a.ReplacesBreaker() || l.era < a.Generation || l.stuck(now) {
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
