package failover

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/call"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/routing"
)

// This file has the endpoint table, and what the balancer reads from it.

// endpointTable is the set of endpoints that calls choose from. It is immutable: a change replaces
// the whole table. Package balancer chooses the endpoint of each attempt, and the table supplies
// the state of the endpoints as a balancer.View.
type endpointTable struct {
	balancer.Table
	targets    []*target      // nearest first
	routing    routing.Set    // the same endpoints
	roundRobin *paddedCounter // nil if there is only one endpoint
	sources    []*source      // the discovery sources of the endpoints

	severalServers bool // the group's entries and endpoints differ in their serverName

	// While an endpoint is being drained, beforeDrain is the table that still uses it, and
	// drainStart is when the drain began. Overlapping drains form a chain through beforeDrain.
	beforeDrain *endpointTable
	drainStart  time.Duration
}

// paddedCounter is the round-robin counter. It fills a cache line, because every call writes it.
type paddedCounter struct {
	atomic.Uint32
	_ [60]byte
}

// newEndpointTable sorts targets, nearest first, and returns their table.
func newEndpointTable(zone string, targets []*target) *endpointTable {
	slices.SortStableFunc(targets, func(a, b *target) int {
		p, q := a.place(), b.place()
		return balancer.Compare(zone, &p, &q)
	})
	places := make([]balancer.Place, len(targets))
	endpoints := make([]routing.Endpoint, len(targets))
	for i, t := range targets {
		places[i] = t.place()
		endpoints[i] = t
	}
	r := &endpointTable{Table: balancer.NewTable(zone, places), targets: targets}
	// A pointer into r would let each copy of r keep the tables of finished drains alive.
	r.routing = routing.Set{Table: new(r.Table), Endpoints: endpoints}
	if len(targets) > 1 {
		r.roundRobin = new(paddedCounter)
		r.roundRobin.Store(random.Uint32()) // so that replicas do not all begin with the same endpoint
	}
	return r
}

func (r *endpointTable) find(name string) *target {
	if r == nil {
		return nil
	}
	for _, t := range r.targets {
		if t.Name == name {
			return t
		}
	}
	return nil
}

// has reports whether r has an endpoint with the name and the address of t.
func (r *endpointTable) has(t *target) bool {
	same := r.find(t.Name)
	return same != nil && same.URL == t.URL
}

// usesMoreThan reports whether r uses an endpoint that old does not.
func (r *endpointTable) usesMoreThan(old *endpointTable) bool {
	return slices.ContainsFunc(r.targets, func(t *target) bool {
		if t.disabled {
			return false
		}
		was := old.find(t.Name)
		return was == nil || was.disabled || was.URL != t.URL
	})
}

// closeExcept closes the breakers of all endpoints that are not in keep.
func (r *endpointTable) closeExcept(keep []*endpointInUse) {
	for _, t := range r.targets {
		if !slices.ContainsFunc(keep, func(u *endpointInUse) bool { return u.Name == t.Name }) {
			t.breaker.Close()
		}
	}
}

// allUnreachable reports whether the latest attempt at every endpoint in use failed to reach it.
func (r *endpointTable) allUnreachable() bool {
	return !slices.ContainsFunc(r.targets, func(t *target) bool { return !t.disabled && !t.RecentlyUnreached() })
}

// freezeEjections returns a copy of r in which the current ejections stay in force. An endpoint
// that is being drained is no longer compared with the others, but must not get its calls back.
func (r *endpointTable) freezeEjections() *endpointTable {
	is := *r
	is.targets = make([]*target, len(r.targets))
	for i, t := range r.targets {
		c := *t
		c.frozenEjection = r.EjectedShare(i)
		is.targets[i] = &c
	}
	return &is
}

// siblings returns the input of outlier detection for each endpoint.
func (r *endpointTable) siblings() []outlier.Sibling {
	all := make([]outlier.Sibling, len(r.targets))
	for i, t := range r.targets {
		all[i] = outlier.Sibling{
			Name: t.Name, Stats: t.outcomes, InFlight: t.AwaitingResponse(), Weight: t.weight() * t.warmup, Capacity: t.Capacity,
			SlowFrom:     t.Advice().SlowFrom,
			Restricted:   r.Restricted(i) || r.throttlesDisplacedCalls(t),
			Incomparable: !r.IsPreferred(i) || r.servesNothing(t), ClusterEjected: t.Advice().Eject > 0, Forced: t.forcedClosed(),
		}
	}
	return all
}

// The methods below implement balancer.View.

func (r *endpointTable) Rand() float64            { return random.Float64() }
func (r *endpointTable) RoundRobin() uint32       { return r.roundRobin.Add(1) }
func (r *endpointTable) RetriesPaused(i int) bool { return r.targets[i].breaker.Pushback() > 0 }
func (r *endpointTable) InFlight(i int) int       { return r.targets[i].inFlight.Read() }
func (r *endpointTable) EjectedShare(i int) model.Ratio {
	t := r.targets[i]
	return max(t.Advice().Eject, t.outcomes.EjectedShare(), t.frozenEjection)
}
func (r *endpointTable) RecentLatency(i int) float64 {
	if !r.IsPreferred(i) {
		return 0 // It does not decay there, so it may date from an old incident.
	}
	return r.targets[i].outcomes.RecentLatency()
}
func (r *endpointTable) EjectedFor(i int) time.Duration {
	t := r.targets[i]
	return t.ejection(clock.Now()).Age
}
func (r *endpointTable) Latency(i int) time.Duration { return r.targets[i].breaker.Latency() }
func (r *endpointTable) Unreachable(i int) bool      { return r.targets[i].RecentlyUnreached() }
func (r *endpointTable) Clean(i int) bool            { return r.targets[i].Evidence.Clean() }
func (r *endpointTable) Restricted(i int) bool       { return r.targets[i].restricted() }
func (r *endpointTable) Slow(i int) bool             { return r.targets[i].LimiterState().HighBaseline }
func (r *endpointTable) AcceptsSpillover(i int) bool { return r.targets[i].AcceptsSpillover() }

func (r *endpointTable) ErrorShare(i int) (share float64, known bool) {
	t := r.targets[i]
	share = t.history.Calls.ErrorShare()
	return share, share > 0 || t.Evidence.Latency() > 0
}

func (r *endpointTable) Retries(i int) inspect.RetryMode {
	if !r.targets[i].Advice().AllowsRetries() {
		return inspect.RetryNone // The breaker would say the same, but also build an error.
	}
	if len(r.targets) > 1 && (!r.targets[i].HasCapacity(true) || r.targets[i].excluded()) {
		return inspect.RetryNone
	}
	mode, _ := r.targets[i].breaker.Retryable()
	return mode
}

func (r *endpointTable) OpenFor(i int) time.Duration {
	if st := r.targets[i].Restriction(); st.State == breaker.Open && st.Source == inspect.SourceLocal {
		return st.Age
	}
	return 0
}

// retryRoute describes endpoint i to package call as the destination of a retry. An i of -1 means
// that no endpoint can take the retry.
func (r *endpointTable) retryRoute(i int) call.Route {
	if i < 0 {
		return call.Route{Mode: inspect.RetryNone}
	}
	t := r.targets[i]
	b := t.breaker
	mode, err := b.Retryable()
	if err != nil {
		return call.Route{Endpoint: t.Name, Mode: inspect.RetryNone, Off: err}
	}
	return call.Route{Endpoint: t.Name, Mode: mode, Latency: b.Latency(), Pushback: b.Pushback(), Failing: t.Advice().FailingMembers, MissingResponses: t.MissingResponses()}
}
