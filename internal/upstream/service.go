package upstream

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/owners"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/upstream/waitqueue"
)

// This file has the Service, and the retry budgets, wait queues and lookups that register with it.

// Service is a member's shared state for one upstream service: its endpoints and the advice
// about them. It is safe for concurrent use.
type Service struct {
	name        string
	routeOf     atomic.Pointer[string]       // see SetRouteOf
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

// SetRouteOf records that the service is a route of the named one. Its own name cannot show that,
// because any service may have a slash in its name.
func (s *Service) SetRouteOf(group string) { s.routeOf.Store(&group) }

// RouteOf returns the service of which this one is a route, if it is one.
func (s *Service) RouteOf() (group string, ok bool) {
	if p := s.routeOf.Load(); p != nil {
		return *p, true
	}
	return "", false
}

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

// RegisterBudget sets the function that returns the state of the service's retry budget. Only the
// first such function is kept. The budget's settings come from its owners; see ShareBudget.
func (s *Service) RegisterBudget(stats func() inspect.BudgetStats) {
	s.budget.CompareAndSwap(nil, &stats)
}

// Bucket returns the token bucket of the service's retry budget, or nil if there is none.
func (s *Service) Bucket() *budget.Budget {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bucket
}

// Budget returns the state of the service's retry budget, or false if there is none.
func (s *Service) Budget() (inspect.BudgetStats, bool) {
	if f := s.budget.Load(); f != nil {
		return (*f)(), true
	}
	return inspect.BudgetStats{}, false
}

// WaitQueue is a *waitqueue.Queue, or the simulator's equivalent.
type WaitQueue interface {
	Len() int
	Status() waitqueue.Status
	Recovered()
	Flush()
	Closed() bool
}

// AddQueue registers a wait queue. A service has one queue for each group that
// uses it. AddQueue also drops the queues that have been closed, so they do not accumulate.
func (s *Service) AddQueue(q WaitQueue) {
	s.mu.Lock()
	defer s.mu.Unlock()
	list := slices.DeleteFunc(slices.Clone(s.queues()), WaitQueue.Closed)
	s.waitQueues.Store(new(append(list, q)))
}

// QueueStatus describes the calls that are waiting in all queues of the service.
func (s *Service) QueueStatus() waitqueue.Status {
	var total waitqueue.Status
	for _, q := range s.queues() {
		total.Add(q.Status())
	}
	return total
}

// queues returns the registered queues. The caller must not change the slice.
func (s *Service) queues() []WaitQueue {
	list := s.waitQueues.Load()
	if list == nil {
		return nil
	}
	return *list
}

// backlog returns the number of calls that are waiting in all queues of the service.
func (s *Service) backlog() (calls int) {
	for _, q := range s.queues() {
		calls += q.Len()
	}
	return calls
}

// Lookup is the status of one source of a service's endpoints: a DNS name or a resolver. The group
// that owns the source updates it, and package otel reads it.
type Lookup struct {
	Service string
	Entry   string      // the name that metrics use for the endpoints from this source
	Failing atomic.Bool // the latest lookup failed
}

// Handle makes the struct that embeds it a ServiceHolder, and adds nothing to that struct's API.
type Handle struct{ held *Service }

// NewHandle returns a Handle for s.
func NewHandle(s *Service) Handle { return Handle{held: s} }

func (h *Handle) heldService() *Service { return h.held }

// ServiceHolder is implemented by *failover.Group.
type ServiceHolder interface{ heldService() *Service }

// ServiceOf returns the service that a group calls, so that package otel can observe the lookups of
// a group that has no cluster.
func ServiceOf(h ServiceHolder) *Service { return h.heldService() }

// lookupsKey is the key of the attachment that lists a service's lookups. Its value is a
// *[]*Lookup, which Service.mu guards.
type lookupsKey struct{}

// AddLookup includes l in Lookups until remove is called. Further calls of remove do nothing.
func (s *Service) AddLookup(l *Lookup) (remove func()) {
	list := s.Attach(lookupsKey{}, func() any { return new([]*Lookup) }).(*[]*Lookup)
	s.mu.Lock()
	defer s.mu.Unlock()
	*list = append(*list, l)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		*list = slices.DeleteFunc(*list, func(other *Lookup) bool { return other == l })
	}
}

// Lookups returns the lookups of all open groups that call the service.
func (s *Service) Lookups() []*Lookup {
	list, ok := s.Attached(lookupsKey{}).(*[]*Lookup)
	if !ok {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(*list)
}
