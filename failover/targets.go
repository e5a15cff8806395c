package failover

import (
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/balancer"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
	"github.com/murmuration-go/murmuration/retry"
)

// endpointTable is the set of endpoints that calls choose from. It is immutable: a change replaces all
// of it. Package route chooses the endpoint of each attempt; routes tells it what the breakers
// know.
type endpointTable struct {
	balancer.Table
	targets    []*target      // nearest first
	roundRobin *paddedCounter // nil if there is never a choice
	sources    []*source      // of those endpoints that are looked up

	// While an endpoint is being drained, before holds the routes with that endpoint, and since
	// is when the drain began. before may itself have a before, of a drain that began earlier.
	beforeDrain *endpointTable
	drainStart  time.Duration
}

// paddedCounter counts the attempts for which there was a choice. It has a cache line to itself, as each of them changes it.
type paddedCounter struct {
	atomic.Uint32
	_ [60]byte
}

// target is an endpoint in one set of routes.
type target struct {
	*member
	*endpointStats
	inFlight *upstream.UnderWay // nil if no other endpoint is as near, so that nobody asks
	ended    *outlier.Calls     // how its attempts have ended; nil if the group has never had another endpoint

	drained        bool        // by Group.Drain
	override       model.Route // where an operator wants first attempts to go
	off            bool        // out of use, by Group.Drain or an operator
	frozenEjection model.Phi   // see routes.avoiding

	spillover *rate.Limiter // nil unless it has a Capacity and is not among the nearest endpoints
}

// endpointStats is what the group knows of an endpoint from its attempts. It lasts as long as an endpoint has the name.
type endpointStats struct {
	health.Record
	group       *Group
	breaker     *breaker.Breaker
	lostConns   health.Losses // of connections whose answers had begun
	tailLatency quantile.P95  // of their latencies, if calls are hedged
}

// newEndpointTable makes routes from targets, and sorts targets.
func newEndpointTable(zone string, targets []*target) *endpointTable {
	slices.SortStableFunc(targets, func(a, b *target) int {
		p, q := a.place(), b.place()
		return balancer.Compare(zone, &p, &q)
	})
	places := make([]balancer.Place, len(targets))
	for i, t := range targets {
		places[i] = t.place()
	}
	r := &endpointTable{Table: balancer.NewTable(zone, places), targets: targets}
	if len(targets) > 1 {
		r.roundRobin = new(paddedCounter)
		r.roundRobin.Store(rand.Uint32()) // processes that start together do not begin with the same endpoint
	}
	return r
}

// freezeEjections returns a copy of r in which first attempts go on to avoid what they avoid now. An endpoint
// that is being drained is not compared with the others any more, but must not get its calls back.
func (r *endpointTable) freezeEjections() *endpointTable {
	is := *r
	is.targets = make([]*target, len(r.targets))
	for i, t := range r.targets {
		c := *t
		c.frozenEjection = r.Avoid(i)
		is.targets[i] = &c
	}
	return &is
}

// forcedClosed reports whether an operator has ordered that the endpoint gets all of its calls.
func (t *target) forcedClosed() bool {
	if !t.breaker.InTrouble() { // no such order, and Status might move the breaker on
		return false
	}
	order := t.breaker.Status().Override
	return order != nil && order.Kind == model.ForceClosed
}

// restricted reports whether the cluster, an operator or the window of this process restricts calls to the endpoint.
func (t *target) restricted() bool { return t.Advice().Troubled() || t.Window().Limit > 0 }

func (t *target) place() balancer.Place {
	return balancer.Place{Zone: t.Zone, Priority: t.Priority, Weight: t.weight() * t.warmup, Preferred: t.override == model.RouteHere, Off: t.off}
}

// siblings returns what this process knows about its endpoints.
func (r *endpointTable) siblings() []outlier.Sibling {
	all := make([]outlier.Sibling, len(r.targets))
	for i, t := range r.targets {
		all[i] = outlier.Sibling{
			Name: t.Name, Calls: t.ended, Waiting: max(t.inFlight.Unanswered()-t.Shared.Patient(), 0), Weight: t.weight() * t.warmup, Relief: r.Relief(i), Capacity: t.Capacity,
			SlowFrom: t.Advice().SlowFrom,
			Judged:   r.InTrouble(i), Away: !r.IsHome(i), Led: t.Advice().Avoid > 0, Forced: t.forcedClosed(),
		}
	}
	return all
}

// The methods below implement balancer.View.

func (r *endpointTable) Rand() float64       { return rand.Float64() }
func (r *endpointTable) Turn() uint32        { return r.roundRobin.Add(1) }
func (r *endpointTable) LetAlone(i int) bool { return r.targets[i].breaker.Pushback() > 0 }
func (r *endpointTable) UnderWay(i int) int  { return r.targets[i].inFlight.Read() }
func (r *endpointTable) Avoid(i int) model.Phi {
	t := r.targets[i]
	return max(t.Advice().Avoid, t.ended.Avoid(), t.frozenEjection)
}
func (r *endpointTable) Relief(i int) model.Share { return r.targets[i].Advice().Relief }
func (r *endpointTable) Pace(i int) float64       { return r.targets[i].ended.Pace() }
func (r *endpointTable) AvoidedFor(i int) time.Duration {
	t := r.targets[i]
	return model.Both(t.breaker.Status().Avoided, t.ended.Avoided(clock.Now())).Age
}
func (r *endpointTable) Latency(i int) time.Duration { return r.targets[i].breaker.Latency() }
func (r *endpointTable) Lost(i int) bool             { return r.targets[i].Away() }
func (r *endpointTable) Clean(i int) bool            { return r.targets[i].Clean() }
func (r *endpointTable) InTrouble(i int) bool        { return r.targets[i].restricted() }
func (r *endpointTable) Slow(i int) bool             { return r.targets[i].Window().Slow }
func (r *endpointTable) Takes(i int) bool            { return r.targets[i].Takes() }

func (r *endpointTable) Retries(i int) coord.Mode {
	if len(r.targets) > 1 && !r.targets[i].HasRoom(true) {
		return coord.RetryNone
	}
	mode, _ := r.targets[i].breaker.Retryable()
	return mode
}

func (r *endpointTable) OpenFor(i int) time.Duration {
	if st := r.targets[i].breaker.Status(); st.State == breaker.Open && st.Source == breaker.SourceLocal {
		return st.Age
	}
	return 0
}

// retryRoute returns what package retry has to know about endpoint i for a retry there. If i is -1,
// there is no endpoint for a retry.
func (r *endpointTable) retryRoute(i int) retry.Route {
	if i < 0 {
		return retry.Route{Mode: retry.ModeNone}
	}
	t := r.targets[i]
	b := t.breaker
	mode, err := b.Retryable()
	if err != nil {
		return retry.Route{Endpoint: t.Name, Mode: retry.ModeNone, Off: err}
	}
	return retry.Route{Endpoint: t.Name, Mode: mode, Latency: b.Latency(), Pushback: b.Pushback(), Failing: b.Failing(), Silent: t.Silent()}
}
