package quotasim

import (
	"time"

	"golang.org/x/time/rate"
)

// none is the limiter that sends every attempt at once.
type none struct{}

func (none) acquire(c *call)                     { c.grant() }
func (none) record(*call, status, time.Duration) {}

// xrate is x/time/rate with the limit divided by the number of replicas.
type xrate struct {
	w *world
	l []*rate.Limiter
}

var epoch = time.Unix(1e9, 0)

func newRate(w *world) limiter {
	x := &xrate{w: w}
	limit := w.provider.Limit
	for range w.n {
		burst := max(w.provider.allowed/float64(w.n), 1)
		if w.provider.tokens {
			burst = max(burst, 40000)
		}
		l := rate.NewLimiter(rate.Limit(limit.Count/limit.Per.Seconds()/float64(w.n)), int(burst))
		if !w.provider.tokens {
			l.AllowN(epoch, 0)
		}
		x.l = append(x.l, l)
	}
	return x
}

func (x *xrate) acquire(c *call) {
	now := epoch.Add(x.w.now)
	r := x.l[c.member].ReserveN(now, int(c.cost))
	d := r.DelayFrom(now)
	if !r.OK() || x.w.now+d+x.w.provider.latency*3/2+20*time.Millisecond > c.deadline { // it is given the true latency
		r.CancelAt(now)
		return
	}
	x.w.after(d, c.grant)
}
func (x *xrate) record(*call, status, time.Duration) {}

// oracle knows the provider's remaining quota and sends exactly that much, in the order of arrival.
// It drops calls that can no longer meet their deadline.
type oracle struct {
	w       *world
	waiting []*call
}

func newOracle(w *world) limiter {
	o := &oracle{w: w}
	var look func()
	look = func() { o.serve(); w.after(5*time.Millisecond, look) }
	look()
	return o
}
func (o *oracle) acquire(c *call)                     { o.waiting = append(o.waiting, c); o.serve() }
func (o *oracle) record(*call, status, time.Duration) {}
func (o *oracle) serve() {
	for len(o.waiting) > 0 {
		c := o.waiting[0]
		if o.w.now+time.Duration(1.5*float64(o.w.provider.latency))+20*time.Millisecond > c.deadline {
			o.waiting = o.waiting[1:]
			continue
		}
		if !o.w.server.wouldAccept(o.w.now, c.actual) {
			return
		}
		o.waiting = o.waiting[1:]
		o.w.sendNow(c)
	}
}
