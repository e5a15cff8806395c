package script

import (
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/guarantee"
)

// watch wraps the checker of guarantees, and notifies it when the endpoint is down in the sense of
// G5: no request gets a response, and all wait for their timeouts. If some requests fail at once,
// the endpoint is not down in this sense, since fast failures need no throttling.
type watch struct {
	*guarantee.Checker
	r *run

	stalled bool
	down    bool
	refuses bool // the queue has become full during this stall, so requests are refused at once
}

// settle notifies the checker if the endpoint has gone down or come back.
func (x *watch) settle(r *run) {
	unresponsive, errs := x.stalled, false
	for _, e := range r.effects {
		unresponsive = unresponsive || e.fate == sim.Dropped && e.share >= 1 && e.on == nil
		errs = errs || (e.fate == sim.Rejected || e.fate == sim.Cut) && e.share > 0
	}
	if !x.stalled {
		x.refuses = false
	}
	if down := unresponsive && !errs && !x.refuses; down != x.down {
		x.down = down
		x.Down(r.w, 0, 0, down)
	}
}

// Sent detects that the queue has filled up during a stall, and passes the attempt to the checker.
func (x *watch) Sent(w *sim.World, m *sim.Member, service int, a *sim.Attempt) {
	if s := w.Service(service).Servers[a.Endpoint]; x.stalled && !x.refuses && a.Endpoint == 0 && !s.Drops && s.Waiting() >= s.Queue {
		x.refuses = true
		x.settle(x.r)
	}
	if !x.r.garbled || x.r.liar == nil {
		x.Checker.Sent(w, m, service, a) // checks G1, G5 and G7
	}
}
