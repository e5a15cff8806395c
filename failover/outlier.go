package failover

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/upstream/health"
)

// newEndpointStats begins the record of an endpoint.
func (g *Group) newEndpointStats(name string) *endpointStats {
	k := &endpointStats{Record: health.Record{Service: g.shared}, group: g}
	k.SingleAttempt.Store(g.current().singleAttempt())
	c := g.current().breaker(g.service)
	c.Cluster = &k.Record
	k.breaker = breaker.New(name, c)
	return k
}

// recordAttempt takes in an attempt at t that has ended with err. Now and then that makes the group compare its endpoints.
func (g *Group) recordAttempt(t *target, at *health.Attempt, err error, released *waiter) {
	if g.switcher != nil {
		g.switcher.observe(t, at.Outcome, err, at.Ended)
	}
	if at.Outcome == model.Slow {
		g.routes.Load().find(t.Name).noteTimeout()
	}
	if t.ended != nil && g.detectsOutliers() { // it is nil as long as the routes with its siblings are not in force
		t.ended.Add(at.Outcome, at.Took)
		if g.balancing.Load().outliers.Due(at.Ended) {
			g.detectOutliers(at.Ended)
		}
	}
	if at.Outcome == model.Success || at.Outcome == model.Neutral && isServerResponse(err) {
		g.reportSuccess(t, at, released)
	}
	if t.pod != nil {
		t.pod.recordAttempt(err)
	}
	if err != nil {
		g.recordDownstreamFailure(t, err)
	}
}

// balancingState is what a group needs to choose among endpoints, and to compare those at home.
type balancingState struct {
	severalPreferred atomic.Bool        // there are several at home
	outliers         outlier.Own        // finds those that this process alone should avoid
	downstream       downstreamFailures // which of them fail for a service below them
	subset           *subsetter         // of those that were found; nil before the first one. The mu of the group guards it
}

// detectsOutliers reports whether the group compares its endpoints. It goes on while any is avoided, which must not stay so when its
// siblings are gone.
func (g *Group) detectsOutliers() bool {
	r := g.balancing.Load()
	return r != nil && (r.severalPreferred.Load() || r.outliers.Some())
}

// recordDownstreamFailure takes in an attempt that failed with err, if the endpoint says that the fault lies below it. That alone is no
// reason to keep calls from it, so its breaker has not counted the attempt. But if its siblings do much better, only this
// endpoint cannot reach the service below. Then the fault is its own, whatever it says.
func (g *Group) recordDownstreamFailure(t *target, err error) {
	if !attempts.MarkOf(err).Below || !g.detectsOutliers() || !g.balancing.Load().downstream.record(t.Name, clock.Now()) {
		return
	}
	t.ended.Add(model.Failure, 0)
	if t.ended.Avoid() > 0 {
		t.breaker.Report(errDependencyUnreachable)
	}
}

var errDependencyUnreachable = errors.New("failover: the endpoint fails for a service below it, which others of its kind can reach")

// downstreamFailures knows which endpoint was the last to fail for a service below it, and for how long it has been the only one. If a
// service that all need breaks down, one of them fails first, and that must not count.
type downstreamFailures struct {
	mu          sync.Mutex
	name        string
	since, last time.Duration
}

const (
	soleFailureAfter  = time.Second      // how long an endpoint must be the only one
	soleFailureExpiry = 10 * time.Second // in which it must fail again
)

// record takes in that an endpoint has failed like that, and reports whether it has been the only one for long enough.
func (b *downstreamFailures) record(name string, now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.name != name || now-b.last > soleFailureExpiry {
		b.name, b.since = name, now
	}
	b.last = now
	return now-b.since >= soleFailureAfter
}

// recordLateFailure takes in an answer that failed with err after it had begun, and so had counted as a success. For its endpoint's
// breaker that is one success and one failure, which never opens it. But if the answers of its siblings do not break off, calls
// should go to them. An answer that stalls keeps its place among the calls under way, and that alone moves others away.
func (g *Group) recordLateFailure(t *target, err error) {
	m := attempts.MarkOf(err)
	if m.NoFault || errors.Is(err, context.DeadlineExceeded) || breaker.DefaultClassify(err) != breaker.OutcomeFailure || !g.detectsOutliers() {
		return
	}
	if m.Lost == 0 || t.lostConns.IsNew(m.Lost) { // an endpoint that restarts breaks off a hundred event streams at once
		t.ended.Add(model.Failure, 0)
	}
}

// detectOutliers finds out which endpoints at home this process alone should avoid, and writes what changes into
// the log of decisions.
func (g *Group) detectOutliers(now time.Duration) {
	r := g.routes.Load()
	for _, c := range g.balancing.Load().outliers.Step(now, r.siblings()) {
		is := r.find(c.Name).breaker.Status()
		g.shared.Log().Add(model.Decision{
			At: time.Now(), Endpoint: c.Name, Source: model.SourceLocal, State: is.State.String(), Phi: is.Phi, Retries: is.Retries, Avoided: &c.Avoided,
		})
	}
}

// noteTimeout notes that an attempt has got no answer in time. The address of a pod that has gone often leads
// nowhere.
func (t *target) noteTimeout() {
	if t != nil && t.pod != nil {
		t.pod.markUnreachable()
	}
}
