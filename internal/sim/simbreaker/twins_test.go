package simbreaker

import (
	"errors"
	"fmt"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
)

var errLimited = errors.New("the concurrency limit has refused an attempt")

// twins are an original and its stand-in while they play the same trace.
type twins struct {
	original original
	machine  machine
	standIn  *Breaker // the Breaker inside machine
	jitter   jitter
	cluster  *cluster      // nil without a cluster
	advice   *model.Advice // nil for gobreaker
	began    time.Time
	born     time.Duration
	told     uint64 // the life whose open time has been read from the original
	flying   []flight
}

// flight is an attempt that both machines allowed and that has not ended.
type flight struct {
	end    func(result)
	ticket Ticket
}

func (w *twins) now() time.Duration { return w.born + time.Since(w.began) }

// run returns the first difference, unless the original's concurrency limit, which the stand-in
// lacks, has closed or refused an attempt by then.
func (w *twins) run(tr trace) (difference error) {
	defer func() { // no attempt may be left waiting after a difference
		if w.limitClosed() {
			difference = nil
		}
		for _, f := range w.flying {
			f.end(success)
		}
	}()
	for i, s := range tr.Steps {
		err := w.step(s)
		if errors.Is(err, errLimited) || w.limitClosed() {
			return nil
		}
		if err == nil && tr.Watched {
			err = w.look()
		}
		if err != nil {
			return fmt.Errorf("step %d, %v: %w", i, s, err)
		}
	}
	for len(w.flying) > 0 {
		if err := w.land(0, failure); err != nil {
			return fmt.Errorf("at the end: %w", err)
		}
	}
	return w.look()
}

// limitClosed reports whether missing responses have closed the original's concurrency limit.
func (w *twins) limitClosed() bool {
	if w.cluster == nil {
		return w.original.status().Limit > 0
	}
	return w.cluster.endpoint().LimiterState(clock.Now()).Unresponsive
}

func (w *twins) step(s step) error {
	switch s.Do {
	case call:
		for range s.Times {
			got := w.original.call(s)
			ticket, err := w.ask(got, s.Attempt > 1)
			if err == nil && got == went {
				err = w.done(ticket, s.Result)
			}
			if err != nil {
				return err
			}
		}
	case begin:
		got, end := w.original.begin(s)
		ticket, err := w.ask(got, s.Attempt > 1)
		if got == went {
			w.flying = append(w.flying, flight{end, ticket})
		}
		return err
	case land:
		if n := len(w.flying); n > 0 {
			return w.land(s.Which%n, s.Result)
		}
	case wait:
		return w.sleep(s.Wait)
	case edge:
		return w.sleep(w.due(s.Which) + s.Wait - w.now())
	case publish:
		w.publish(s.Advice)
	case probeEarly:
		if ours, theirs := w.standIn.ProbeEarly(w.now(), w.advice), w.original.hasten(); ours != theirs {
			return fmt.Errorf("the original is hastened: %v; the stand-in: %v", theirs, ours)
		}
	case look:
		return w.look()
	}
	return nil
}

// ask offers an attempt to the stand-in and compares its decision with the original's. Attempts
// that advice refuses never reach the local machine.
func (w *twins) ask(got decision, retry bool) (Ticket, error) {
	if got == throttled {
		if w.advice == nil || !w.advice.InForce() {
			return Ticket{}, fmt.Errorf("the original was throttled by advice that is not in force")
		}
		return Ticket{}, nil
	}
	if got == limited {
		return Ticket{}, errLimited
	}
	allow := w.machine.Allow
	if retry && w.jitter != jitterNone { // gobreaker has no second probe
		allow = w.standIn.AllowRetry
	}
	ticket, ok := allow(w.now(), w.advice)
	if ok != (got == went) {
		return ticket, fmt.Errorf("the original's answer: %v; the stand-in lets it go: %v", got, ok)
	}
	return ticket, nil
}

func (w *twins) land(i int, r result) error {
	f := w.flying[i]
	w.flying = append(w.flying[:i:i], w.flying[i+1:]...)
	f.end(r)
	return w.done(f.ticket, r)
}

// done ends an attempt on the stand-in. If that opens the stand-in, done reads the open time from
// the original.
func (w *twins) done(ticket Ticket, r result) error {
	if w.jitter == jitterNone { // In gobreaker itself, even an outcome that does not count advances the window.
		w.standIn.grow(w.now())
	}
	w.machine.Done(w.now(), ticket, r.Outcome, w.advice)
	b := w.standIn
	if w.jitter != jitterRead || b.state != Open || b.since != w.now() || !w.stateIsLocal() {
		return nil
	}
	openFor, shortest := w.read(), b.config.OpenTimeout
	if openFor < shortest || openFor > shortest+shortest/10 || b.openFor < shortest || b.openFor > shortest+shortest/10 {
		return fmt.Errorf("open for %v, the stand-in for %v; want %v or up to a tenth more", openFor, b.openFor, shortest)
	}
	if w.told == b.born && b.openFor != openFor {
		return fmt.Errorf("open for %v, then for %v in the same life", b.openFor, openFor)
	}
	w.told, b.openFor = b.born, openFor
	return nil
}

// read reads the open time from the original. For that moment it hides from the original what other
// members have seen, which could make the time shorter.
func (w *twins) read() time.Duration {
	if w.cluster != nil {
		was := *w.advice
		w.publish(model.Advice{AdmitRatio: model.AdmitAll})
		defer w.publish(was)
	}
	return w.original.openFor()
}

// stateIsLocal reports whether State means the local machine for both: no advice binds them, and
// the stand-in has seen the end of the last advice that did.
func (w *twins) stateIsLocal() bool {
	return w.advice == nil || !w.advice.ReplacesBreaker() && w.advice.Generation <= w.standIn.era
}

func (w *twins) look() error {
	if !w.stateIsLocal() {
		return nil
	}
	if w.jitter == jitterNone { // Reading gobreaker's state advances its rolling window.
		w.standIn.grow(w.now())
	}
	if ours, theirs := w.machine.State(w.now(), w.advice), w.original.state(); ours != theirs {
		return fmt.Errorf("the original is %v, the stand-in %v", theirs, ours)
	}
	return nil
}

func (w *twins) publish(a model.Advice) {
	w.cluster.endpoint().Publish(a)
	w.advice = w.cluster.endpoint().Advice()
}

// due returns the next time at which the stand-in may change by itself.
func (w *twins) due(which int) time.Duration {
	b := w.standIn
	switch {
	case b.state == Open:
		return b.since + b.config.OpenTime(new(b.describe(w.advice)))
	case b.probing:
		return b.probeAt + max(b.openFor, model.StuckProbeTimeout)
	case b.state == Closed && len(w.flying) > 0 && which == 1: // when the outcome comes too late to be counted
		return b.since + time.Duration(w.flying[0].ticket.age+b.rolling.n)*b.period
	}
	return b.since + (w.now() - b.since).Truncate(b.period) + b.period // when the next bucket begins
}

func (w *twins) sleep(d time.Duration) error {
	b, until := w.standIn, w.now()+d
	switch {
	case d <= 0:
		return nil
	case w.jitter == jitterSkipped && b.state == Open:
		first := b.since + b.config.OpenTimeout
		if last := first + b.config.OpenTimeout/10; until > first && until <= last {
			until = last + 1
		}
	case w.jitter == jitterNone && b.probing && until > w.due(0):
		for i, f := range w.flying {
			if f.ticket.generation == b.generation {
				if err := w.land(i, success); err != nil {
					return err
				}
				break
			}
		}
	}
	time.Sleep(until - w.now())
	if w.jitter == jitterNone { // gobreaker itself never expires
		b.opened = w.now()
	}
	return nil
}
