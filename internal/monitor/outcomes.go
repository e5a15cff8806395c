package monitor

import (
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
)

// outcomes is how the attempts at an endpoint end. Every endpoint has them, so they are small.
type outcomes struct {
	was         reading
	last        attempts // in the last tick that was heard
	tick        uint16   // which that was
	well        uint8    // attempts that have succeeded since the last one that did not, up to isWell
	called      uint8    // ticks for which it counts as called lately
	known, left bool
	out         bool // attempts have failed, and none has succeeded since
}

// reading is an endpoint's counts. They may wrap around.
type reading struct{ ok, silent, failed, unsent, below uint32 }

type attempts struct{ ok, unsuccessful uint32 }

// read returns what has become of the attempts at an endpoint since the last tick.
func (e *Endpoint) read() counts {
	n, t, no, below := &e.outcomes, &e.Totals, e.Tally(), e.Excused()
	unsent := no.Refused + no.ByBreaker - min(no.Diverted, no.Refused)
	is, was := reading{uint32(t.OK), uint32(t.FailSlow), uint32(t.FailFast + below), uint32(unsent), uint32(below)}, n.was
	if !n.known {
		was = is
	}
	n.known, n.was = true, is
	more := func(is, was uint32) uint64 { return uint64(max(int32(is-was), 0)) } // a call is refused before it is diverted, so unsent may fall
	return counts{ok: more(is.ok, was.ok), silent: more(is.silent, was.silent), failed: more(is.failed, was.failed),
		unsent: more(is.unsent, was.unsent), below: more(is.below, was.below)}
}

// note takes in the attempts of a tick. It returns those of the last ticks, as far as they belong to the trouble of the service.
func (e *Endpoint) note(d *counts) (since counts) {
	n := &e.outcomes
	since = counts{ok: d.ok, failed: d.unsuccessful()}
	if s := e.Service.ailment; s != nil && s.run > 0 {
		p := e.ails()
		p.ticks = append(p.ticks[max(len(p.ticks)+1-min(s.run, lately-1), 0):], n.last)
		for _, c := range p.ticks {
			since.add(counts{ok: uint64(c.ok), failed: uint64(c.unsuccessful)})
		}
	}
	if n.last = (attempts{uint32(d.ok), uint32(d.unsuccessful())}); n.last != (attempts{}) {
		n.called = lately
	} else if n.called > 0 {
		n.called--
	}
	if n.well = uint8(min(uint64(n.well)+d.ok, isWell)); d.unsuccessful() > 0 {
		n.well = 0
	}
	return since
}

// begin begins to hear the endpoints of a service in a tick. It reads the service's counters now, and not when the tick ends, so that
// they are of the same time as those of the endpoints.
func (w *Watcher) begin(now time.Duration, s *Service) {
	calls := s.Calls(now)
	d := calls.Since(s.logged)
	if !s.listed {
		w.services, d = append(w.services, s), model.CallCounts{}
	}
	if d.Failed+d.Waited > 0 {
		s.ails().tick.calls = d
	}
	s.listed, s.heard, s.logged, s.succeeded = true, true, calls, d.Succeeded
}

// hear takes in how attempts at an endpoint have ended in this tick.
func (w *Watcher) hear(now time.Duration, e *Endpoint) {
	s, n := e.Service, &e.outcomes
	if !s.heard {
		w.begin(now, s)
	}
	if n.known && n.tick == w.tick {
		return
	}
	n.tick = w.tick
	s.hearUse(w.at, e)
	d := e.read()
	since := e.note(&d)
	if s.ok += d.ok; d.ok > 0 {
		s.answered = true
	}
	if d != (counts{ok: d.ok}) {
		s.ails().tick.add(d)
	}
	if n.left {
		return
	}
	s.all++
	if n.out = d.ok == 0 && (n.out || d.silent+d.failed > 0); n.out {
		s.ails().out++
	}
	for _, b := range e.Because(now) {
		s.ails().names[strings.Join(b.Services, model.Calls)] += b.Answers
	}
	a := e.Avoided(now)
	avoided := a.Share > .5 && tellable(&a) && (a.Fault == model.FaultSlow || n.well < isWell)
	if avoided || since.unsuccessful() > since.ok {
		x := s.ails()
		x.bad, x.worst, x.avoided = x.bad+1, e, x.avoided || avoided
	}
	if since.many(since.unsuccessful()) {
		s.ails().hurt++
		if w.Cluster != nil {
			if _, below := w.Cluster.At(e.Name()); below != "" {
				s.belows[strings.Join(causechain.Services(below), model.Calls)]++
			}
		}
	}
	if avoided || n.called > 0 {
		s.pods++
	}
}
