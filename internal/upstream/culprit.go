package upstream

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/internal/model/culprit"
)

// This file gathers the evidence for culprit.Find, and keeps its last result for the request path,
// which cannot afford to gather it. The result is for people, and changes no call.

const (
	// culpritFreshFor is how long the request path uses a result. While calls fail, each tick renews it.
	culpritFreshFor = 2 * time.Second
	// servesWithin is the age of the last success up to which an endpoint counts as serving requests.
	servesWithin = 3 * time.Second
	// culpritMemory is how long a result counts as culprit.Evidence.Previous.
	culpritMemory = 15 * time.Second
	// sharedOutageMemory is for how long the successes of an endpoint do not clear a dependency that it has
	// named too. An overloaded dependency can serve some of its callers, and reject the rest.
	sharedOutageMemory = 20 * time.Second
)

// foundCulprit is a result of culprit.Find, with its time.
type foundCulprit struct {
	inspect.Culprit
	cause inspect.Cause // of the status
	at    time.Duration
}

// lastCulprit returns the last result, unless it is older than maxAge.
func (s *Service) lastCulprit(now, maxAge time.Duration) (c inspect.Culprit, known bool) {
	found := s.culprit.Load()
	if found == nil || (now-found.at).Abs() > maxAge {
		return inspect.Culprit{}, false
	}
	return found.Culprit, true
}

// RecentCulprit returns the culprit that the last Status has found, if that was a moment ago. It includes
// one for failures that are too few for the status itself, and takes no lock.
func (s *Service) RecentCulprit(now time.Duration) inspect.Culprit {
	c, _ := s.lastCulprit(now, culpritFreshFor)
	return c
}

// Throttles reports whether calls to the service fail or wait because this endpoint refuses many of them,
// as with 429. It need not refuse all.
func (e *Endpoint) Throttles(now time.Duration) bool {
	if e == nil {
		return false
	}
	found := e.service.culprit.Load()
	if found == nil || found.cause != inspect.CauseThrottling || (now-found.at).Abs() > culpritFreshFor {
		return false
	}
	return e.FailsOften()
}

// FailsOften reports whether a significant share of the endpoint's recent attempts have failed or were refused.
func (e *Endpoint) FailsOften() bool {
	if e == nil {
		return false
	}
	r := e.recentOutcomes()
	return r.shares.significant()
}

// findCulprit returns the culprit for a status. inUse has the endpoints of st.Endpoints.
func (s *Service) findCulprit(now time.Duration, st *inspect.Service, inUse []*Endpoint, failed model.FailedAttempts) inspect.Culprit {
	if !model.Troubled(st) && failed == (model.FailedAttempts{}) {
		s.culprit.Store(nil)
		return inspect.Culprit{}
	}
	v := culprit.Evidence{Service: s.name, Failed: failed}
	v.Previous, _ = s.lastCulprit(now, culpritMemory)
	outcomes := make([]recentOutcomes, len(inUse))
	var firstFailure int64 // of the endpoint that has begun to fail last
	for i, e := range inUse {
		outcomes[i] = e.recentOutcomes()
		if outcomes[i].shares.significant() {
			firstFailure = max(firstFailure, outcomes[i].shares.since)
		}
	}
	for i, e := range inUse {
		status := &st.Endpoints[i]
		v.Serves = v.Serves || status.Cause != inspect.CauseUnresponsive && now-clockOf(outcomes[i].okAt) <= servesWithin
		v.Endpoints = append(v.Endpoints, culprit.Endpoint{
			Name: e.name, State: e.stateForCulprit(now, status, &outcomes[i], firstFailure, failed), Spare: status.Spare,
			Responses: e.Causes(now), Named: e.namedWithin(now, sharedOutageMemory), Announced: e.announcedChain(),
			OwnPath: e.OwnPathBroken(now), OthersFail: othersFail(e.Advice()),
		})
	}
	v.Spike = s.hasSpike(now, st, inUse) || s.overloadsAsNewCaller(now, st, &v.Previous)
	c := culprit.Find(&v)
	s.culprit.Store(&foundCulprit{c, st.Cause, now})
	if !model.Troubled(st) {
		return inspect.Culprit{} // Too few calls are affected for the status to accuse anything.
	}
	return c
}

// spikeMemory is for how long a spike counts after the rate has last been one. A rate near the threshold
// crosses it all the time.
const spikeMemory = 5 * time.Second

// hasSpike reports whether this process sends several times its usual traffic to an overloaded or failing service.
func (s *Service) hasSpike(now time.Duration, st *inspect.Service, inUse []*Endpoint) bool {
	strained := model.AffectsCallers(st) || st.Cause == inspect.CauseTrafficSpike || st.Cause == inspect.CauseOverloaded
	if !strained || st.Impact == inspect.ImpactIdle {
		return false
	}
	var demand limiter.Demand // of all endpoints, because traffic may only have moved between them
	for _, e := range inUse {
		demand.Add(e.limiter)
	}
	isSpike := demand.IsSpike()
	if s.callers.forRequest.Load() { // It may only pass on a peak of its clients' traffic.
		isSpike = demand.IsLargeSpike()
	}
	if isSpike {
		s.callers.spikeAt.Store(int64(now))
	}
	return now-time.Duration(s.callers.spikeAt.Load()) < spikeMemory
}

// minFloodRPS is the lowest rate of calls with which a new caller floods a service.
const minFloodRPS = 20

// overloadsAsNewCaller reports whether the service has become overloaded just after this process began to
// call it, and still is.
func (s *Service) overloadsAsNewCaller(now time.Duration, st *inspect.Service, previous *inspect.Culprit) bool {
	calls := float64(st.Calls.Succeeded+st.Calls.Failed) + float64(st.Waiting)
	if s.callers.newSince.Load() == 0 || !model.AffectsCallers(st) || calls < minFloodRPS*st.Window.Seconds() {
		return false
	}
	if previous.Kind == inspect.CulpritFlood {
		return st.Calls.Succeeded > 0
	}
	return s.isNewCaller(now) && st.Cause == inspect.CauseOverloaded
}

// stateForCulprit classifies an endpoint. firstFailure is the second in which its siblings began to fail.
func (e *Endpoint) stateForCulprit(now time.Duration, st *inspect.Endpoint, r *recentOutcomes, firstFailure int64, failed model.FailedAttempts) culprit.State {
	// Its failures have ended before those of a sibling began, as in a rolling restart, or it is known to be back.
	past := st.Ejected && r.failedAt < firstFailure-1 || st.Cause == inspect.CauseRecovering
	switch {
	case !past && (model.IsFault(st.Cause) || r.shares.mostFail()):
		return culprit.Faulty
	case !past && r.shares.significant():
		return culprit.Affected
	case r.runs.succeededSince(firstFailure) && st.Serving:
		return culprit.Reliable
	case r.okAt >= firstFailure && st.Serving:
		return culprit.Working
	case failed.Other == 0 && e.hasServedItsPart(now, r):
		return culprit.Working
	}
	return culprit.Unknown
}

// hasServedItsPart reports whether the endpoint has responded to all its recent requests. In a batch it has
// done so long before those of a hung sibling time out.
func (e *Endpoint) hasServedItsPart(now time.Duration, r *recentOutcomes) bool {
	recently := secondOf(now)-r.okAt < failureStreakExpiry
	return recently && r.streak == 0 && e.LimiterState(now).InFlight == 0
}

// CauseHint returns a suffix for error messages that names the dependency to investigate, or "".
func (e *Endpoint) CauseHint(now time.Duration) string {
	if e == nil {
		return ""
	}
	c, known := e.service.lastCulprit(now, culpritFreshFor)
	if !known { // Nothing reads the status of the service, so only this endpoint's responses count.
		only := culprit.Endpoint{Responses: e.Causes(now)}
		c = culprit.Find(&culprit.Evidence{Service: e.service.name, Endpoints: []culprit.Endpoint{only}})
	}
	if len(c.Chain) == 0 {
		return ""
	}
	return causechain.Hint(c.Chain)
}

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

// callerFacts is what is known about this process as a caller of a service. It only helps to find the culprit.
type callerFacts struct {
	forRequest, inBackground atomic.Bool  // such a call has had a failed or rejected attempt
	internal                 atomic.Bool  // such an attempt was for one of the program's own services
	reachedByOthers          atomic.Bool  // see SetReachedByOthers
	spikeAt                  atomic.Int64 // see hasSpike
	newSince                 atomic.Int64 // see SetNewCaller; 0 if it has not been called

	mu     sync.Mutex
	checks map[string]checkResult // by endpoint; see NoteCheck
}

type checkResult struct {
	fails   bool
	expires time.Duration
}

// NoteCheck records a health check of an active/passive group, whose endpoints need not be in use.
func (s *Service) NoteCheck(now time.Duration, endpoint string, fails bool, validFor time.Duration) {
	c := &s.callers
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.checks == nil {
		c.checks = map[string]checkResult{}
	}
	maps.DeleteFunc(c.checks, func(_ string, r checkResult) bool { return r.expires < now })
	c.checks[endpoint] = checkResult{fails, now + validFor}
}

// FailsCheck returns what NoteCheck has last recorded, if that is still valid.
func (s *Service) FailsCheck(now time.Duration, endpoint string) (fails, known bool) {
	s.callers.mu.Lock()
	defer s.callers.mu.Unlock()
	r, known := s.callers.checks[endpoint]
	return r.fails, known && now <= r.expires
}

// NoteTroubledCall records a call whose attempt has failed or was rejected: whether it is made for an
// incoming request, and whether its endpoint is one of the program's own.
func (s *Service) NoteTroubledCall(forRequest, internal bool) {
	raise := func(flag *atomic.Bool, is bool) {
		if is && !flag.Load() {
			flag.Store(true)
		}
	}
	raise(&s.callers.forRequest, forRequest)
	raise(&s.callers.inBackground, !forRequest)
	raise(&s.callers.internal, internal)
}

// MayNameDependencies reports whether the service is one of the program's own, whose failed responses
// can have a cause chain.
func (s *Service) MayNameDependencies() bool { return s.callers.internal.Load() }

// OnlyInBackground reports whether there have been such calls, and none of them was made for a request.
func (s *Service) OnlyInBackground() bool {
	return s.callers.inBackground.Load() && !s.callers.forRequest.Load()
}

// SetReachedByOthers records whether other members say that the service responds to them.
func (s *Service) SetReachedByOthers(reached bool) { s.callers.reachedByOthers.Store(reached) }

// SetNewCaller records that this process has just begun to call a service that others have been using
// without a problem.
func (s *Service) SetNewCaller(now time.Duration) { s.callers.newSince.Store(int64(now)) }

// newCallerFor is for how long after that an overload is put down to this process.
const newCallerFor = 15 * time.Second

func (s *Service) isNewCaller(now time.Duration) bool {
	since := time.Duration(s.callers.newSince.Load())
	return since != 0 && now-since < newCallerFor
}

// SucceededWithin reports whether an attempt at any endpoint has succeeded within about the last d.
func (s *Service) SucceededWithin(now, d time.Duration) bool {
	return slices.ContainsFunc(s.Endpoints(), func(e *Endpoint) bool { return now-clockOf(e.recentOutcomes().okAt) <= d })
}
