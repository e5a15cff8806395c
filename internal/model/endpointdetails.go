package model

import (
	"time"

	"github.com/murmuration-go/murmuration/inspect"
)

// EndpointDetails is the state of an endpoint, with the further reasons that Group.Explain puts into words.
type EndpointDetails struct {
	inspect.Endpoint

	Classes ClassShares      // the admit ratio of each class; zero unless they differ
	Began   inspect.Evidence // the evidence when the restriction began; zero if Evidence is about as old
	For     time.Duration    // how long ago the restriction began, if Began is set

	LimitReason     string  // why the concurrency limit has last changed; empty if there is no limit
	SpikeAdmitRatio float64 // the admit ratio during a local traffic spike; 0 if there is none

	Ejection Avoidance
	Speed    Speed
	Because  Because // the most frequent cause chain in the failed responses of the last ten seconds
	Shadow   *Advice // what shadow mode suppresses, or nil
}

// SetRestriction copies r into e.
func SetRestriction(e *inspect.Endpoint, r Restriction) {
	e.State = StateNamed(r.State)
	e.AdmitRatio = r.AdmitRatio
	e.Shared = r.Shared
	e.Retries = r.Retries
	e.RetriesSource = r.RetriesSource
	if r.Restricted() || !e.Ejected { // Otherwise Source is who has ejected it.
		e.Source = r.Source
	}
}

// IsRestricted reports whether any first attempts or retries at e are rejected.
func IsRestricted(e *inspect.Endpoint) bool {
	return e.State != inspect.Closed || e.Retries != inspect.RetryAll
}

// StateNamed is the inverse of inspect.State.String.
func StateNamed(name string) inspect.State {
	switch name {
	case StateClosed:
		return inspect.Closed
	case StateHalfOpen:
		return inspect.HalfOpen
	case StateOpen:
		return inspect.Open
	}
	return inspect.Throttled
}

// SetEvidence records in e the evidence for the restrictions of a, and its age.
func (a *Advice) SetEvidence(e *inspect.Endpoint, now time.Duration) {
	by := a.LastInForce()
	e.Evidence = by.Evidence
	e.Age = max(now-by.AsOf, 0)
}

// LastInForce returns the advice whose evidence explains the restrictions of a.
func (a *Advice) LastInForce() *Advice {
	if !a.InForce() && a.RecentlyThrottled != nil {
		return a.RecentlyThrottled
	}
	return a
}
