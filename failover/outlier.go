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

// meet begins the record of an endpoint.
func (g *Group) meet(name string) *known {
	k := &known{Record: health.Record{Service: g.shared}, group: g}
	k.SingleAttempt.Store(g.current().singleAttempt())
	c := g.current().breaker(g.service)
	c.Cluster = &k.Record
	k.breaker = breaker.New(name, c)
	return k
}

// ended takes in an attempt at t that has ended with err. Now and then that makes the group compare its endpoints.
func (g *Group) ended(t *target, at *health.Attempt, err error, released *waiter) {
	if g.switcher != nil {
		g.switcher.observe(t, at.Outcome, err, at.Ended)
	}
	if at.Outcome == model.Slow {
		g.routes.Load().find(t.Name).unanswered()
	}
	if t.ended != nil && g.comparing() { // it is nil as long as the routes with its siblings are not in force
		t.ended.Add(at.Outcome, at.Took)
		if g.rivals.Load().own.Due(at.Ended) {
			g.compare(at.Ended)
		}
	}
	if at.Outcome == model.Success || at.Outcome == model.Neutral && isAnswer(err) {
		g.reportSuccess(t, at, released)
	}
	if t.pod != nil {
		t.pod.ended(err)
	}
	if err != nil {
		g.compareBelow(t, err)
	}
}

// rivals is what a group needs to choose among endpoints, and to compare those at home.
type rivals struct {
	several atomic.Bool // there are several at home
	own     outlier.Own // finds those that this process alone should avoid
	below   belows      // which of them fail for a service below them
	subset  *chooser    // of those that were found; nil before the first one. The mu of the group guards it
}

// comparing reports whether the group compares its endpoints. It goes on while any is avoided, which must not stay so when its
// siblings are gone.
func (g *Group) comparing() bool {
	r := g.rivals.Load()
	return r != nil && (r.several.Load() || r.own.Some())
}

// compareBelow takes in an attempt that failed with err, if the endpoint says that the fault lies below it. That alone is no
// reason to keep calls from it, so its breaker has not counted the attempt. But if its siblings do much better, only this
// endpoint cannot reach the service below. Then the fault is its own, whatever it says.
func (g *Group) compareBelow(t *target, err error) {
	if !attempts.MarkOf(err).Below || !g.comparing() || !g.rivals.Load().below.isOnly(t.Name, clock.Now()) {
		return
	}
	t.ended.Add(model.Failure, 0)
	if t.ended.Avoid() > 0 {
		t.breaker.Report(errOnlyHere)
	}
}

var errOnlyHere = errors.New("failover: the endpoint fails for a service below it, which others of its kind can reach")

// belows knows which endpoint was the last to fail for a service below it, and for how long it has been the only one. If a
// service that all need breaks down, one of them fails first, and that must not count.
type belows struct {
	mu          sync.Mutex
	name        string
	since, last time.Duration
}

const (
	onlyFor    = time.Second      // how long an endpoint must be the only one
	onlyWithin = 10 * time.Second // in which it must fail again
)

// isOnly takes in that an endpoint has failed like that, and reports whether it has been the only one for long enough.
func (b *belows) isOnly(name string, now time.Duration) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.name != name || now-b.last > onlyWithin {
		b.name, b.since = name, now
	}
	b.last = now
	return now-b.since >= onlyFor
}

// compareLate takes in an answer that failed with err after it had begun, and so had counted as a success. For its endpoint's
// breaker that is one success and one failure, which never opens it. But if the answers of its siblings do not break off, calls
// should go to them. An answer that stalls keeps its place among the calls under way, and that alone moves others away.
func (g *Group) compareLate(t *target, err error) {
	m := attempts.MarkOf(err)
	if m.NoFault || errors.Is(err, context.DeadlineExceeded) || breaker.DefaultClassify(err) != breaker.OutcomeFailure || !g.comparing() {
		return
	}
	if m.Lost == 0 || t.late.IsNew(m.Lost) { // an endpoint that restarts breaks off a hundred event streams at once
		t.ended.Add(model.Failure, 0)
	}
}

// compare finds out which endpoints at home this process alone should avoid, and writes what changes into
// the log of decisions.
func (g *Group) compare(now time.Duration) {
	r := g.routes.Load()
	for _, c := range g.rivals.Load().own.Step(now, r.siblings()) {
		is := r.find(c.Name).breaker.Status()
		g.shared.Log().Add(model.Decision{
			At: time.Now(), Endpoint: c.Name, Source: model.SourceLocal, State: is.State.String(), Phi: is.Phi, Retries: is.Retries, Avoided: &c.Avoided,
		})
	}
}

// unanswered notes that an attempt has got no answer in time. The address of a pod that has gone often leads
// nowhere.
func (t *target) unanswered() {
	if t != nil && t.pod != nil {
		t.pod.unreached()
	}
}
