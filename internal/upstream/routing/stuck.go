package routing

import (
	"math/bits"
	"sync"
	"time"
)

// This file decides whether a repeatable request is cancelled at an endpoint that has stopped responding, so
// that its call goes on at another. The endpoint may only be pausing, so the other must be the safer choice.

const (
	// moveSpacing lets a cancelled request take its slot or its token before the next one counts on them.
	moveSpacing = time.Millisecond

	// timeMargin is the multiple of its expected latency that a cancelled request must have left.
	timeMargin = 2
)

// Stuck describes a request that has no response after half of its time.
type Stuck struct {
	Began time.Duration
	Left  time.Duration // the time that its next attempt would have
	Retry bool          // that attempt would follow a backoff, and not spill over at once
}

// moves counts the requests that were cancelled at an endpoint, and whose calls have not ended.
type moves struct {
	mu    sync.Mutex
	count int
	last  time.Duration
}

// BeginMove reports whether the request r is cancelled at e. If so, call EndMove when its call ends.
func (s *Set) BeginMove(e Endpoint, r Stuck, now time.Duration) bool {
	own := e.History()
	if e.Assess(now).Healthy {
		return false // The request may be a long one.
	}
	if own.Outcomes.LastSuccess() > r.Began+own.Outcomes.OverdueAfter() {
		return false // The endpoint has served others since.
	}
	m := &own.moves
	m.mu.Lock()
	defer m.mu.Unlock()
	if now-m.last < moveSpacing || !s.othersServeInTime(own, r, m.count, now) {
		return false
	}
	m.count++
	m.last = now
	return true
}

// EndMove records the end of a call for which BeginMove has returned true.
func (h *History) EndMove() {
	h.moves.mu.Lock()
	defer h.moves.mu.Unlock()
	h.moves.count--
}

// othersServeInTime reports whether each endpoint to which r may go would serve it in time, after the
// given number of moved requests. One of them must have served a call while r was overdue, because all
// may be waiting for the same database.
func (s *Set) othersServeInTime(own *History, r Stuck, moved int, now time.Duration) bool {
	var healthy uint64
	for i, other := range s.Endpoints {
		if other.History() != own && s.Table.InUse(i) && other.Assess(now).Healthy {
			healthy |= 1 << i
		}
	}
	silentSince := max(r.Began, own.Outcomes.LastSuccess())
	proven := false
	for set := s.Table.NearestOf(healthy); set != 0; set &= set - 1 {
		other := s.Endpoints[bits.TrailingZeros64(set)]
		if !s.CanServe(other, now) || seemsBroken(other, own, false, now) {
			return false
		}
		if !servesInTime(other, own, r, moved) {
			return false
		}
		proven = proven || other.History().Outcomes.LastSuccess() > silentSince+own.Outcomes.OverdueAfter()
	}
	return proven
}

// servesInTime reports whether e has the room and the speed for the request r.
func servesInTime(e Endpoint, stuckAt *History, r Stuck, moved int) bool {
	load, outcomes := e.LimiterState(), e.History().Outcomes
	if r.Retry && load.Limit > 0 {
		return false // A slot that is free now may be taken after the backoff.
	}
	latency := max(outcomes.SlowLatency(), load.LongestWait)
	if latency > load.Baseline+stuckAt.Outcomes.OverdueAfter() {
		return false // It has a queue, and the stuck requests are the first to show the end of a pause.
	}
	// At worst e is full with its other requests, and serves the moved ones in rounds of as many.
	rounds := 1 + moved/max(load.InFlight-moved, 1)
	return timeMargin*time.Duration(rounds)*max(latency, stuckAt.Outcomes.SlowLatency()) <= r.Left
}
