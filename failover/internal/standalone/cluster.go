// Package standalone tells what a process decides that has no cluster: in its log, in incident records and to whoever asks. Its own
// windows decide; see package window.
//
// Nothing runs while nobody calls.
package standalone

import (
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/procpause"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

const (
	tick     = 250 * time.Millisecond
	idleFor  = 10 * time.Second // without a call until the ticks end
	keepIdle = 10 * time.Second // how long an endpoint is kept that is not used any more
	quiet    = time.Second      // without a new call until nobody is held back
)

// Cluster is the upstream.Cluster of one service of a process that is alone. Make one with New.
type Cluster struct {
	service *upstream.Service
	awake   atomic.Bool

	mu       sync.Mutex // guards the fields below
	closed   bool
	reporter *reporter     // nil: nobody listens
	called   uint64        // attempts wanted and under way, as of the last tick
	since    time.Duration // when that last changed
	wanted   uint64        // first attempts wanted, as of the last tick
	asked    time.Duration // when that last changed
}

// New returns the Cluster for a service. The audience hears what happens until Close.
func New(service string, a Audience) *Cluster {
	s := upstream.NewAlone(service)
	return &Cluster{service: s, reporter: newReporter(s, a)}
}

// CoordService implements upstream.Cluster.
func (c *Cluster) CoordService(string) coord.Service { return c.service }

// Wake must be called with each call to the service.
func (c *Cluster) Wake() {
	if !c.awake.Load() {
		c.wake()
	}
}

// wake begins a time with calls.
func (c *Cluster) wake() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.awake.Swap(true) {
		return
	}
	if c.since = clock.Now(); c.reporter != nil {
		c.reporter.Next()
	}
	after(rand.N(tick), c.tick)
}

// after calls f after d, and notes how late that is: then this process is held up.
func after(d time.Duration, f func()) {
	due := clock.Now() + d
	time.AfterFunc(d, func() {
		procpause.RecordDelay(clock.Now(), clock.Now()-due)
		f()
	})
}

// tick does the work of one tick and plans the next one, unless it was the last one until the next call.
func (c *Cluster) tick() {
	c.mu.Lock()
	goesOn := !c.closed && c.step(clock.Now())
	if !goesOn {
		c.rest()
	}
	c.unlock(c.reporter)
	if goesOn {
		after(tick, c.tick)
	}
}

// unlock unlocks mu, and then says what has waited for that.
func (c *Cluster) unlock(r *reporter) {
	var unsaid []func()
	if r != nil {
		unsaid, r.unsaid = r.unsaid, nil
	}
	c.mu.Unlock()
	for _, say := range unsaid {
		say()
	}
}

// step does the work of one tick, and reports whether there have been calls lately.
func (c *Cluster) step(now time.Duration) bool {
	c.service.Forget(now - keepIdle)
	present, r := c.service.Endpoints(), c.reporter
	if r != nil {
		r.begin(present)
	}
	var called, wanted uint64
	for _, e := range present {
		s := e.SampleAt(now)
		if r != nil {
			r.track(e, &s)
		}
		called += s.Totals.Demand + s.Flow.Sent + s.Flow.Waiting
		wanted += s.Totals.Demand
	}
	if wanted != c.wanted {
		c.wanted, c.asked = wanted, now
	}
	if called != c.called {
		c.called, c.since = called, now
	}
	for _, e := range present {
		publish(e, now, now-c.asked < quiet)
	}
	if r != nil {
		for _, e := range r.endpoints {
			r.Tell(now, e, e.Advice())
		}
	}
	return now-c.since < idleFor
}

// publish has the advice say what the window of an endpoint does. It holds back nobody unless somebody calls.
func publish(e *upstream.Endpoint, now time.Duration, called bool) {
	w, was := e.Window(now), e.Advice().Given()
	dims := called && w.AdmitRatio < 1
	if !dims && was.Phi == model.PhiFull {
		return
	}
	a := upstream.Alone
	if dims {
		a.Phi, a.AsOf, a.Evidence = min(max(model.PhiOf(w.AdmitRatio), 1), model.PhiFull-1), now, e.Own()
	}
	e.Publish(a)
}

// Close ends the ticks. It tells the audience how what it knows of has ended.
func (c *Cluster) Close() {
	c.mu.Lock()
	r := c.reporter
	defer c.unlock(r)
	if c.reporter, c.closed = nil, true; r != nil {
		r.end(clock.Now(), c.awake.Load())
	}
}

// rest ends the ticks until the next call, and the incidents. What is told now will not hold any more when that call comes. But the
// log does not say that trouble is over, since the call may find it again.
func (c *Cluster) rest() {
	if r := c.reporter; r != nil {
		for _, e := range r.endpoints {
			r.End(e)
		}
	}
	for _, e := range c.service.Endpoints() {
		if e.Advice().Given().Phi < model.PhiFull {
			e.Publish(upstream.Alone)
		}
	}
	c.awake.Store(false)
}
