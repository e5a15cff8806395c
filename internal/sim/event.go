package sim

import (
	"time"

	"github.com/murmuration-go/murmuration/internal/sim/eventqueue"
)

// handler is the action of an event.
type handler interface{ fire(w *World) }

// handlerFunc adapts a function to a handler.
type handlerFunc func()

func (f handlerFunc) fire(*World) { f() }

// After schedules f to run after d.
func (w *World) After(d time.Duration, f func()) { w.after(d, handlerFunc(f)) }

func (w *World) after(d time.Duration, h handler) {
	w.sequence++
	w.queue.Add(eventqueue.Event[handler]{At: w.now + max(d, 0), N: w.sequence, What: h})
}

// Run runs all events of the next d of virtual time.
func (w *World) Run(d time.Duration) {
	until := w.now + d
	for !w.stopped {
		e, ok := w.queue.Take(until)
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

// delayQueue is a FIFO queue of outcomes that all happen a fixed delay after they are scheduled,
// such as timeouts. Only its head is in the event queue, which keeps that queue small when tens of
// thousands of attempts are pending.
type delayQueue struct {
	delay time.Duration
	items []delayedOutcome
	head  int
	due   bool // the head is in the event queue
}

// delayedOutcome is a scheduled outcome of an attempt. It has no effect if the attempt has ended by
// then.
type delayedOutcome struct {
	at   time.Duration
	n    uint64
	call *activeCall
	gen  uint32
	o    Outcome
}

func (l *delayQueue) add(w *World, c *activeCall, o Outcome) {
	w.sequence++
	l.items = append(l.items, delayedOutcome{w.now + l.delay, w.sequence, c, c.gen, o})
	if !l.due {
		l.scheduleHead(w)
	}
}

// scheduleHead drops stale items and adds the new head to the event queue.
func (l *delayQueue) scheduleHead(w *World) {
	for l.head < len(l.items) && l.items[l.head].call.gen != l.items[l.head].gen {
		l.drop()
	}
	if l.due = l.head < len(l.items); l.due {
		it := &l.items[l.head]
		w.queue.Add(eventqueue.Event[handler]{At: max(it.at, w.now), N: it.n, What: l})
	}
}

func (l *delayQueue) drop() {
	l.items[l.head].call = nil
	if l.head++; l.head == len(l.items) || l.head >= 4096 && 2*l.head >= len(l.items) {
		l.items = l.items[:copy(l.items, l.items[l.head:])]
		l.head = 0
	}
}

func (l *delayQueue) fire(w *World) {
	it := l.items[l.head]
	l.drop()
	if it.call.gen == it.gen {
		it.call.ended(w, it.o)
	}
	l.scheduleHead(w)
}
