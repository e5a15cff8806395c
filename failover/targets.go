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

// routes is the set of endpoints that calls choose from. It is immutable: a change replaces all
// of it. Package route chooses the endpoint of each attempt; routes tells it what the breakers
// know.
type routes struct {
	balancer.Table
	targets []*target // nearest first
	turn    *turn     // nil if there is never a choice
	sources []*source // of those endpoints that are looked up

	// While an endpoint is being drained, before holds the routes with that endpoint, and since
	// is when the drain began. before may itself have a before, of a drain that began earlier.
	before *routes
	since  time.Duration
}

// turn counts the attempts for which there was a choice. It has a cache line to itself, as each of them changes it.
type turn struct {
	atomic.Uint32
	_ [60]byte
}

// target is an endpoint in one set of routes.
type target struct {
	*member
	*known
	calls *upstream.UnderWay // nil if no other endpoint is as near, so that nobody asks
	ended *outlier.Calls     // how its attempts have ended; nil if the group has never had another endpoint

	drained bool        // by Group.Drain
	ordered model.Route // where an operator wants first attempts to go
	off     bool        // out of use, by Group.Drain or an operator
	avoid   model.Phi   // see routes.avoiding

	spillover *rate.Limiter // nil unless it has a Capacity and is not among the nearest endpoints
}

// known is what the group knows of an endpoint from its attempts. It lasts as long as an endpoint has the name.
type known struct {
	health.Record
	group   *Group
	breaker *breaker.Breaker
	late    health.Losses // of connections whose answers had begun
	tail    quantile.P95  // of their latencies, if calls are hedged
}

// newRoutes makes routes from targets, and sorts targets.
func newRoutes(zone string, targets []*target) *routes {
	slices.SortStableFunc(targets, func(a, b *target) int {
		p, q := a.place(), b.place()
		return balancer.Compare(zone, &p, &q)
	})
	places := make([]balancer.Place, len(targets))
	for i, t := range targets {
		places[i] = t.place()
	}
	r := &routes{Table: balancer.NewTable(zone, places), targets: targets}
	if len(targets) > 1 {
		r.turn = new(turn)
		r.turn.Store(rand.Uint32()) // processes that start together do not begin with the same endpoint
	}
	return r
}

// avoiding returns a copy of r in which first attempts go on to avoid what they avoid now. An endpoint
// that is being drained is not compared with the others any more, but must not get its calls back.
func (r *routes) avoiding() *routes {
	is := *r
	is.targets = make([]*target, len(r.targets))
	for i, t := range r.targets {
		c := *t
		c.avoid = r.Avoid(i)
		is.targets[i] = &c
	}
	return &is
}

// forced reports whether an operator has ordered that the endpoint gets all of its calls.
func (t *target) forced() bool {
	if !t.breaker.InTrouble() { // no such order, and Status might move the breaker on
		return false
	}
	order := t.breaker.Status().Override
	return order != nil && order.Kind == model.ForceClosed
}

// strained reports whether the cluster, an operator or the window of this process restricts calls to the endpoint.
func (t *target) strained() bool { return t.Advice().Troubled() || t.Window().Limit > 0 }

func (t *target) place() balancer.Place {
	return balancer.Place{Zone: t.Zone, Priority: t.Priority, Weight: t.weight() * t.share, Preferred: t.ordered == model.RouteHere, Off: t.off}
}

// siblings returns what this process knows about its endpoints.
func (r *routes) siblings() []outlier.Sibling {
	all := make([]outlier.Sibling, len(r.targets))
	for i, t := range r.targets {
		all[i] = outlier.Sibling{
			Name: t.Name, Calls: t.ended, Waiting: max(t.calls.Unanswered()-t.Shared.Patient(), 0), Weight: t.weight() * t.share, Relief: r.Relief(i), Capacity: t.Capacity,
			SlowFrom: t.Advice().SlowFrom,
			Judged:   r.InTrouble(i), Away: !r.IsHome(i), Led: t.Advice().Avoid > 0, Forced: t.forced(),
		}
	}
	return all
}

// The methods below implement balancer.View.

func (r *routes) Rand() float64       { return rand.Float64() }
func (r *routes) Turn() uint32        { return r.turn.Add(1) }
func (r *routes) LetAlone(i int) bool { return r.targets[i].breaker.Pushback() > 0 }
func (r *routes) UnderWay(i int) int  { return r.targets[i].calls.Read() }
func (r *routes) Avoid(i int) model.Phi {
	t := r.targets[i]
	return max(t.Advice().Avoid, t.ended.Avoid(), t.avoid)
}
func (r *routes) Relief(i int) model.Share { return r.targets[i].Advice().Relief }
func (r *routes) Pace(i int) float64       { return r.targets[i].ended.Pace() }
func (r *routes) AvoidedFor(i int) time.Duration {
	t := r.targets[i]
	return model.Both(t.breaker.Status().Avoided, t.ended.Avoided(clock.Now())).Age
}
func (r *routes) Latency(i int) time.Duration { return r.targets[i].breaker.Latency() }
func (r *routes) Lost(i int) bool             { return r.targets[i].Away() }
func (r *routes) Clean(i int) bool            { return r.targets[i].Clean() }
func (r *routes) InTrouble(i int) bool        { return r.targets[i].strained() }
func (r *routes) Slow(i int) bool             { return r.targets[i].Window().Slow }
func (r *routes) Takes(i int) bool            { return r.targets[i].Takes() }

func (r *routes) Retries(i int) coord.Mode {
	if len(r.targets) > 1 && !r.targets[i].HasRoom(true) {
		return coord.RetryNone
	}
	mode, _ := r.targets[i].breaker.Retryable()
	return mode
}

func (r *routes) OpenFor(i int) time.Duration {
	if st := r.targets[i].breaker.Status(); st.State == breaker.Open && st.Source == breaker.SourceLocal {
		return st.Age
	}
	return 0
}

// retryAt returns what package retry has to know about endpoint i for a retry there. If i is -1,
// there is no endpoint for a retry.
func (r *routes) retryAt(i int) retry.Route {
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
