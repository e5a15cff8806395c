package upstream

import (
	"slices"
	"sync/atomic"
	"time"
)

// callerFacts is what is known about this process as a caller of a service. It only helps to find the culprit.
type callerFacts struct {
	forRequest, inBackground atomic.Bool  // such a call has had a failed or rejected attempt
	internal                 atomic.Bool  // such an attempt was for one of the program's own services
	reachedByOthers          atomic.Bool  // see SetReachedByOthers
	spikeAt                  atomic.Int64 // see hasSpike
	newSince                 atomic.Int64 // see SetNewCaller; 0 if it has not been called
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
