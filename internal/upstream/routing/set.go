package routing

import (
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// Set is the endpoints of a service, in the order of Table. Its methods also accept an endpoint of an
// earlier Set, because a call keeps the endpoints with which it began.
type Set struct {
	Table     *balancer.Table
	Endpoints []Endpoint
}

// Endpoint is what the rules read of one endpoint.
type Endpoint interface {
	History() *History
	Assess(now time.Duration) evidence.State
	Advice() *model.Advice
	LimiterState() limiter.State
	HasSpareCapacity() bool // its limits would admit another call
	AwaitingResponse() int  // its attempts in flight that have no response yet
	CheckFails() bool       // it fails its health check, even if all endpoints do
}

// History is what a process has recorded of an endpoint. Its address identifies the endpoint across Sets.
type History struct {
	Outcomes *evidence.Record
	Denies   atomic.Bool // its last error was attempts.Mark.Denied

	// Writes have a record of their own, because the reads that a read-only standby serves would hide
	// that it serves no write.
	Calls, Writes evidence.Usefulness

	moves moves
}

// AnyOther reports whether f holds for an endpoint in use, apart from the one with the history h.
func (s *Set) AnyOther(h *History, f func(Endpoint) bool) bool {
	for i, other := range s.Endpoints {
		if other.History() != h && s.Table.InUse(i) && f(other) {
			return true
		}
	}
	return false
}

// HasAlternative reports whether another endpoint can take the calls of the one with the history h.
func (s *Set) HasAlternative(h *History, now time.Duration) bool {
	return s.AnyOther(h, func(other Endpoint) bool {
		own := other.History()
		deniesAll := own.Denies.Load() && own.Calls.ServesNothing(&h.Calls)
		return s.CanServe(other, now) && !deniesAll
	})
}

// CanServe reports whether e can take a call that another endpoint would fail.
func (s *Set) CanServe(e Endpoint, now time.Duration) bool {
	state := e.Assess(now)
	if !state.Healthy || !e.HasSpareCapacity() {
		return false
	}
	return !s.Excludes(e, state.Use, now)
}

// othersCarry reports whether another endpoint that passes its health check can take one more call.
func (s *Set) othersCarry(e Endpoint, now time.Duration) bool {
	return s.AnyOther(e.History(), func(other Endpoint) bool { return other.Assess(now).Carries && other.HasSpareCapacity() })
}

// LastPreferredSuccess returns when a preferred endpoint last served a call, or 0 if none has.
func (s *Set) LastPreferredSuccess() (last time.Duration) {
	for i, e := range s.Endpoints {
		if s.Table.IsPreferred(i) {
			last = max(last, e.History().Outcomes.LastSuccess())
		}
	}
	return last
}
