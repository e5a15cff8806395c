package upstream

import (
	"slices"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// This file tells whether calls fail only for this member. The result is for people, and changes no call.

const (
	// ownPathSlack is by how much a failure may follow the cluster's evidence of other members' successes.
	// The attempt was sent earlier, and is counted only at the next tick.
	ownPathSlack = 500 * time.Millisecond
	// ownPathMemory is how long after the last failure the path counts as broken.
	ownPathMemory = 30 * time.Second
	// maxVerdictLag is how old that evidence may be. Aggregators repeat the verdict on a healthy endpoint
	// every 5 s.
	maxVerdictLag = 10 * time.Second
)

// OwnPathBroken reports whether this member fails to reach the endpoint although the cluster, which
// has received its reports, considers the endpoint healthy.
func (e *Endpoint) OwnPathBroken(now time.Duration) bool {
	if e == nil {
		return false
	}
	if e.announcedChain() != nil && len(e.namedWithin(now, causePeriod)) > 0 {
		return false // The server and its responses agree that a dependency fails, which can open the local breaker.
	}
	if isSlow(e.Advice()) {
		return false // An overloaded server can respond to one replica and not to another.
	}
	if own := lastReported(e, (*User).breaker); own != nil && (*own).OwnPath() {
		return true
	}
	// The local breaker stays closed if few attempts are sent, or if each takes long to time out.
	r := e.recentOutcomes()
	return r.streak > 0 && e.othersGetResponses(&r) && e.getsNoResponse(now, &r)
}

// othersGetResponses reports whether other members have succeeded during the present streak of failures.
func (e *Endpoint) othersGetResponses(r *recentOutcomes) bool {
	if e.service.callers.reachedByOthers.Load() {
		return true
	}
	a := e.Advice()
	if !a.ReflectsOthers() || othersFail(a) {
		return false
	}
	lastFailure := clockOf(r.failedAt)
	if lastFailure < a.HealthyFrom+time.Second {
		return false // The endpoint has had an outage, and this member has yet to see its recovery.
	}
	return a.HealthyUntil+ownPathSlack >= max(r.streakSince, lastFailure-maxVerdictLag)
}

// othersFail reports whether the cluster has found anything wrong with an endpoint that one member alone
// cannot explain.
func othersFail(a *model.Advice) bool {
	avoided := a.Eject > 0 || a.Outage.Down()
	return isSlow(a) || avoided || a.FailingMembers > 1
}

// isSlow reports whether the cluster finds the responses of an endpoint much slower than usual.
func isSlow(a *model.Advice) bool { return a.SlowFrom > 0 && a.Speed.Lately > a.SlowFrom }

// Responsive returns the sorted names of the endpoints that serve calls, if one has succeeded within about the
// last d and none is slow.
func (s *Service) Responsive(now, d time.Duration) (names []string) {
	if !s.SucceededWithin(now, d) {
		return nil
	}
	for _, e := range s.Endpoints() {
		if isSlow(e.Advice()) {
			return nil
		}
		if r := e.recentOutcomes(); r.serving(now) {
			names = append(names, e.name)
		}
	}
	slices.Sort(names)
	return names
}

// GetsNoResponse reports whether no endpoint of the service responds to this process.
func (s *Service) GetsNoResponse(now time.Duration) bool {
	if s.SucceededWithin(now, time.Second) {
		return false
	}
	return slices.ContainsFunc(s.Endpoints(), func(e *Endpoint) bool {
		r := e.recentOutcomes()
		return r.streak > 0 && e.getsNoResponse(now, &r)
	})
}

// getsNoResponse reports whether several attempts in a row have got no response, at this endpoint or at
// all endpoints of the service.
func (e *Endpoint) getsNoResponse(now time.Duration, r *recentOutcomes) bool {
	if now-clockOf(r.failedAt) > ownPathMemory {
		return false
	}
	unreached := e.evidence() != nil && e.evidence().Unreached()
	if !r.timeouts && !unreached {
		return false
	}
	if len(e.Causes(now)) > 0 || e.announcedChain() != nil {
		return false // It waits for a dependency that the requests of the others may not need.
	}
	if r.streak >= failureStreak {
		return true
	}
	failures := 0
	for _, sibling := range e.service.Endpoints() {
		its := sibling.recentOutcomes()
		if clockOf(its.okAt) > r.streakSince {
			return false
		}
		failures += int(its.streak)
	}
	return failures >= failureStreak
}
