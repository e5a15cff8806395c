package model

import "github.com/murmuration-go/murmuration/inspect"

// The states of an endpoint's circuit breaker. Programs compare these words.
const (
	StateClosed    = "closed"
	StateHalfOpen  = "half-open"
	StateOpen      = "open"
	StateThrottled = "dimmed"
)

// LocalState is what a process has concluded about an endpoint from its own attempts.
type LocalState struct {
	Breaker      string  // state of the local circuit breaker: closed, half-open or open
	AdmitRatio   float64 // share of recent first attempts that the concurrency limit has admitted
	Unresponsive bool    // the limiter has stopped retries because responses are missing
	InOutage     bool    // the shared circuit breaker is open, and applies to this process
}

// Restriction describes which attempts a process may send to an endpoint, and who decided that. It
// is computed in one place, so that all views of an endpoint agree.
type Restriction struct {
	State      string  // closed, half-open, open or dimmed (throttled)
	AdmitRatio float64 // share of first attempts that may be sent
	Shared     bool    // the circuit breaker that the members share is open

	// Source is who restricts first attempts or, if they are not restricted, retries. It is local
	// if nothing is restricted.
	Source inspect.Source

	Retries       inspect.RetryMode // which retries may be sent
	RetriesSource inspect.Source    // who restricts retries; local if unrestricted
}

// Restricted reports whether any first attempts or retries are rejected.
func (r Restriction) Restricted() bool {
	return r.State != StateClosed || r.Retries != inspect.RetryAll
}

// Restriction combines the advice with the local state, in the sequence in which an attempt is
// checked: an override, the shared circuit breaker, admission control, the local breaker, and the
// concurrency limit. Source is therefore the Source of the errors that callers get. A verdict
// that this process does not follow (see Advisory) restricts nothing.
func (a *Advice) Restriction(l LocalState) Restriction {
	r := Restriction{State: l.Breaker, AdmitRatio: 1, Shared: l.InOutage}
	switch {
	case l.InOutage && (a.Outage.State == Failing || l.Breaker == StateClosed):
		r.Source, r.AdmitRatio = inspect.SourceCluster, a.OutageAdmitRatio().Float()
		r.State = stateOf(r.AdmitRatio)
	case a.ReplacesBreaker():
		r.Source, r.AdmitRatio = a.Source, a.AdmitRatio.Float()
		r.State = stateOf(r.AdmitRatio)
	case l.Breaker != StateClosed:
		if l.Breaker == StateOpen {
			r.AdmitRatio = 0
		}
		if l.InOutage {
			r.Source = inspect.SourceCluster
		} else if a.Frozen {
			r.Source = inspect.SourceOperator
		}
	case l.AdmitRatio < 1 && !a.Frozen:
		r.State, r.AdmitRatio = StateThrottled, l.AdmitRatio
	}
	r.Retries, r.RetriesSource = a.RetryRule(l.Unresponsive, l.Breaker == StateOpen || a.Frozen && l.Breaker == StateHalfOpen)
	if r.State == StateClosed && r.Retries != inspect.RetryAll {
		r.Source = r.RetriesSource
	}
	return r
}

// RetryRule returns which retries a process may send, and the source of that decision. unresponsive
// and open are the states of its limiter and of its local breaker.
func (a *Advice) RetryRule(unresponsive, open bool) (inspect.RetryMode, inspect.Source) {
	switch {
	case a.RetriesOff != nil, !a.AllowsRetries() && a.Source == inspect.SourceOperator:
		return inspect.RetryNone, inspect.SourceOperator
	case a.Outage.Down():
		return inspect.RetryNone, inspect.SourceCluster
	case !a.AllowsRetries() && !a.InForce(): // admission control has only just ended
		return inspect.RetryNone, a.RecentlyThrottled.Source
	case !a.AllowsRetries():
		return inspect.RetryNone, a.Source
	case a.ReplacesBreaker():
		return a.Mode, a.Source
	case open && a.Frozen:
		return inspect.RetryNone, inspect.SourceOperator
	case unresponsive || open:
		return inspect.RetryNone, inspect.SourceLocal
	}
	return inspect.RetryAll, inspect.SourceLocal
}

func stateOf(admitRatio float64) string {
	switch admitRatio {
	case 0:
		return StateOpen
	case 1:
		return StateClosed
	}
	return StateThrottled
}
