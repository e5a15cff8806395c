package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/sim/eventqueue"
)

// handler is what happens in an event.
type handler interface{ fire(w *World) }

// do makes a handler of a function.
type do func()

func (f do) fire(*World) { f() }

// After plans f to run after d.
func (w *World) After(d time.Duration, f func()) { w.after(d, do(f)) }

func (w *World) after(d time.Duration, h handler) {
	w.planned++
	w.agenda.Add(eventqueue.Event[handler]{At: w.now + max(d, 0), N: w.planned, What: h})
}

// Run runs all events of the next d of virtual time.
func (w *World) Run(d time.Duration) {
	until := w.now + d
	for !w.stopped {
		e, ok := w.agenda.Take(until)
		if !ok {
			break
		}
		w.now = e.At
		w.events++
		e.What.fire(w)
		if w.watch != nil {
			w.watch.After(w)
		}
	}
	if !w.stopped {
		w.now = until
	}
}

// Stop makes Run return after the current event.
func (w *World) Stop() { w.stopped = true }

// line is a queue of outcomes that all happen the same delay after they are planned, such as
// timeouts. Only its head is in the agenda. That keeps the agenda small when tens of thousands
// of attempts are waiting.
type line struct {
	delay time.Duration
	items []lineItem
	head  int
	due   bool // the head is in the agenda
}

// lineItem is a planned outcome of an attempt. It has no effect if the attempt has ended by then.
type lineItem struct {
	at   time.Duration
	n    uint64
	call *call
	gen  uint32
	o    Outcome
}

func (l *line) add(w *World, c *call, o Outcome) {
	w.planned++
	l.items = append(l.items, lineItem{w.now + l.delay, w.planned, c, c.gen, o})
	if !l.due {
		l.plan(w)
	}
}

// plan puts the head into the agenda, after it has dropped items that have no effect.
func (l *line) plan(w *World) {
	for l.head < len(l.items) && l.items[l.head].call.gen != l.items[l.head].gen {
		l.drop()
	}
	if l.due = l.head < len(l.items); l.due {
		it := &l.items[l.head]
		w.agenda.Add(eventqueue.Event[handler]{At: max(it.at, w.now), N: it.n, What: l})
	}
}

func (l *line) drop() {
	l.items[l.head].call = nil
	if l.head++; l.head == len(l.items) || l.head >= 4096 && 2*l.head >= len(l.items) {
		l.items = l.items[:copy(l.items, l.items[l.head:])]
		l.head = 0
	}
}

func (l *line) fire(w *World) {
	it := l.items[l.head]
	l.drop()
	if it.call.gen == it.gen {
		it.call.ended(w, it.o)
	}
	l.plan(w)
}
