package quotasim

import (
	"time"

	"golang.org/x/time/rate"
)

// none sends at once.
type none struct{}

func (none) acquire(c *call)                       { c.grant() }
func (none) answered(*call, status, time.Duration) {}

// xrate is x/time/rate with the limit divided by the number of replicas.
type xrate struct {
	w *world
	l []*rate.Limiter
}

var epoch = time.Unix(1e9, 0)

func newRate(w *world) limiter {
	x := &xrate{w: w}
	limit := w.sc.Limit
	for range w.n {
		burst := max(w.sc.allowed/float64(w.n), 1)
		if w.sc.tokens {
			burst = max(burst, 40000)
		}
		l := rate.NewLimiter(rate.Limit(limit.Count/limit.Per.Seconds()/float64(w.n)), int(burst))
		if !w.sc.tokens {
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
	if !r.OK() || x.w.now+d+x.w.sc.answer*3/2+20*time.Millisecond > c.deadline { // it knows how long answers take
		r.CancelAt(now)
		return
	}
	x.w.after(d, c.grant)
}
func (x *xrate) answered(*call, status, time.Duration) {}

// oracle knows what the vendor has left, and sends just that, the calls with the least time first.
type oracle struct {
	w    *world
	line []*call
}

func newOracle(w *world) limiter {
	o := &oracle{w: w}
	var look func()
	look = func() { o.serve(); w.after(5*time.Millisecond, look) }
	look()
	return o
}
func (o *oracle) acquire(c *call)                       { o.line = append(o.line, c); o.serve() }
func (o *oracle) answered(*call, status, time.Duration) {}
func (o *oracle) serve() {
	for len(o.line) > 0 {
		c := o.line[0]
		if o.w.now+time.Duration(1.5*float64(o.w.sc.answer))+20*time.Millisecond > c.deadline {
			o.line = o.line[1:]
			continue
		}
		if !o.w.v.room(o.w.now, c.actual) {
			return
		}
		o.line = o.line[1:]
		o.w.sendNow(c)
	}
}
