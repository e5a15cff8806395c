package upstream

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/owners"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
)

// Service is a member's shared state for one upstream service: its endpoints and the advice
// about them. It is safe for concurrent use.
type Service struct {
	name        string
	burns       atomic.Uint32                // how often advice has emptied the retry budget
	abandoned   atomic.Bool                  // see Abandoned
	watchOnly   bool                         // see SetWatchOnly
	shadow      atomic.Uint32                // a ShadowBy
	culprit     atomic.Pointer[foundCulprit] // of the last Status; nil if that found no trouble
	callers     callerFacts
	clusterSize coord.ClusterSize
	policy      *Policy // nil without a cluster, where there are no peers to compare with
	timing      Timing
	log         Log
	calls       callCounter
	slowest     slowest

	implicit atomic.Pointer[implicitEndpoint] // nil unless ReportAttempts was called

	initial atomic.Pointer[func(e *Endpoint) model.Advice]
	full    atomic.Pointer[func(endpoint string)]
	budget  atomic.Pointer[func() inspect.BudgetStats]

	endpoints  atomic.Pointer[[]*Endpoint] // in order of creation; copied on write
	waitQueues atomic.Pointer[[]WaitQueue] // nil until a call needs one; copied on write

	mu       sync.Mutex // guards the fields below, and writes to endpoints and waitQueues
	inUse    InUse[*Endpoint]
	waitlist *InUse[*Endpoint] // nil until an endpoint finds inUse full
	owners   owners.List[*Owner]
	attached []attachment
	bucket   *budget.Budget // the retry budget; nil until an owner shares one
}

// attachment is a value stored by Attach.
type attachment struct{ key, value any }

// NewService returns the initial state of a service in a cluster.
func NewService(name string) *Service { return newService(name, new(Policy)) }

// NewStandalone is NewService for a process without a cluster. Its endpoints begin with the advice
// Standalone.
func NewStandalone(name string) *Service {
	s := newService(name, nil)
	s.clusterSize.BeginStandalone()
	s.initial.Store(&beginStandalone)
	return s
}

// All services share these initial values.
var (
	beginStandalone = func(*Endpoint) model.Advice { return Standalone }
	noEndpoints     = []*Endpoint{}
)

func newService(name string, p *Policy) *Service {
	s := &Service{name: name, policy: p, inUse: NewInUse[*Endpoint](model.MaxEndpoints)}
	s.endpoints.Store(&noEndpoints)
	return s
}

// CoordService implements Cluster, so that the holder of a Service can share it with components
// that expect a Cluster.
func (s *Service) CoordService(string) coord.Service { return s }

// Name returns the service's name.
func (s *Service) Name() string { return s.name }

// ClusterSize returns the estimate of the cluster size for the service. It returns nil in shadow mode,
// in which the process acts as if it had no cluster.
func (s *Service) ClusterSize() *coord.ClusterSize {
	if s.InShadow() != 0 {
		return nil
	}
	return &s.clusterSize
}

// Policy returns the hashes of this process's settings for the service; nil without a cluster.
func (s *Service) Policy() *Policy { return s.policy }

// Timing returns the service's latency and caller timeout statistics.
func (s *Service) Timing() *Timing { return &s.timing }

// Log returns the last decisions about the service's endpoints.
func (s *Service) Log() *Log { return &s.log }

// BeginWith sets a function that returns the first advice for a new endpoint. The endpoint's
// tags continue from the Tag of that advice. The function must not use the Service.
func (s *Service) BeginWith(f func(e *Endpoint) model.Advice) { s.initial.Store(&f) }

// Endpoints returns all endpoints. The caller must not change the slice.
func (s *Service) Endpoints() []*Endpoint { return *s.endpoints.Load() }

// Mode returns which retries are allowed at the least restricted endpoint of the service. It is for
// callers that do not specify an endpoint: a retry is worthwhile if any endpoint accepts it.
func (s *Service) Mode() inspect.RetryMode {
	list := *s.endpoints.Load()
	if len(list) == 0 {
		return inspect.RetryAll
	}
	least := inspect.RetryNone
	for _, e := range list {
		a := e.advice.Load()
		if a.AdmitRatio == model.AdmitAll || a.Advisory {
			least = min(least, a.RetryMode())
		}
	}
	return least
}

// SetLoad sets the number of first attempts in the last second, and the number of live members,
// this one included. Only the cluster's driver calls it.
func (s *Service) SetLoad(now time.Duration, rate uint64, members int) {
	s.clusterSize.Record(now, rate, members)
}

// Attach returns the value kept under key. If there is none it calls create to make it; create
// must not use the Service's endpoints or attachments. Attach lets several users in one process
// share what must exist once per member and service, such as the retry budget.
func (s *Service) Attach(key any, create func() any) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.attached {
		if a.key == key {
			return a.value
		}
	}
	v := create()
	s.attached = append(s.attached, attachment{key, v})
	return v
}

// Attached returns the value kept under key, or nil.
func (s *Service) Attached(key any) any {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, a := range s.attached {
		if a.key == key {
			return a.value
		}
	}
	return nil
}

// Burns returns how often advice has asked for the retry budget to be emptied.
func (s *Service) Burns() uint64 { return uint64(s.burns.Load()) }
