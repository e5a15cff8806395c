package upstream

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/limiter"
	"github.com/murmuration-go/murmuration/internal/model"
)

// This file has the Endpoint and its accessors.

// Endpoint is a member's state for one endpoint of a service: the counters that it reports and the
// advice that it follows. All methods are safe for concurrent use. A nil Endpoint stands for "no
// cluster"; its methods count nothing and restrict nothing.
type Endpoint struct {
	service *Service
	name    string
	advice  atomic.Pointer[model.Advice]
	timeout atomic.Int64 // last attempt timeout in ns
	pushed  atomic.Int64 // see PushedBack
	users   atomic.Pointer[[]*User]
	byClass atomic.Pointer[classCounters]
	tallied atomic.Pointer[tally]        // nil until there is something to count
	causes  atomic.Pointer[causeCounter] // nil until a failed response names a cause
	limiter *limiter.Limiter             // the adaptive concurrency limit
	// first holds the counters of the first tag. The advice of that tag has no Counts, so that
	// endpoints can share one Advice value.
	first *counters

	untimed   atomic.Bool  // timeout is derived from a deadline, or is the default
	implicit  atomic.Bool  // stands for a service without breakers; see Service.Attempted
	longLived atomic.Int32 // long-lived attempts in flight; see Attempt.LongLived

	mu      sync.Mutex // guards the fields below, publishing and changes of users
	unused  bool       // all users have left
	ended   bool       // the endpoint is forgotten; later advice is ignored
	sums    sums
	tagged  uint64 // the attempts of the sums that were sent under the present tag
	overrun overrunCounter
	history localHistory
	logged  *model.Advice // the advice as of the last logged decision; see skipLog
	recent  recentOutcomes
}

func newEndpoint(s *Service, name string) *Endpoint {
	e := &Endpoint{service: s, name: name, first: new(counters), limiter: limiter.New()}
	e.advice.Store(noAdvice)
	return e
}

// GivenName returns the name that the program has given to the endpoint's newest breaker. It may have
// a secret.
func (e *Endpoint) GivenName() string {
	if e == nil {
		return ""
	}
	for _, u := range slices.Backward(e.joined()) {
		if named, ok := u.own.(interface{ GivenName() string }); ok {
			return named.GivenName()
		}
	}
	return e.name
}

// LastFailure returns the kind of the newest failure that the endpoint's breakers have recorded, and its
// age. The kind is empty if there is none; see attempts.Result.FailureKind.
func (e *Endpoint) LastFailure(now time.Duration) (kind string, age time.Duration) {
	age = math.MaxInt64
	for _, u := range e.joined() {
		b, ok := u.own.(interface {
			LastFailure(now time.Duration) (string, time.Duration)
		})
		if !ok {
			continue
		}
		if k, a := b.LastFailure(now); k != "" && a < age {
			kind, age = k, a
		}
	}
	return kind, age
}

// Name returns the endpoint's public name.
func (e *Endpoint) Name() string {
	if e == nil {
		return ""
	}
	return e.name
}

// Log returns the service's log, or nil on a nil Endpoint.
func (e *Endpoint) Log() *Log {
	if e == nil {
		return nil
	}
	return e.service.Log()
}

// Timing returns the Timing of the service, or nil on a nil Endpoint.
func (e *Endpoint) Timing() *Timing {
	if e == nil {
		return nil
	}
	return &e.service.timing
}

// HasPolicy reports whether the endpoint's service has a Policy. It is false on a nil Endpoint.
func (e *Endpoint) HasPolicy() bool { return e != nil && e.service.policy != nil }
