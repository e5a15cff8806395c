// Package eventqueue keeps the events of a simulation in the order in which they happen.
package eventqueue

import "time"

// Event is what happens, and when. Events of the same time happen in the order of N, which must differ.
type Event[T any] struct {
	At   time.Duration
	N    uint64
	What T
}

func (e *Event[T]) before(f *Event[T]) bool { return e.At < f.At || e.At == f.At && e.N < f.N }

// Agenda is a heap of events in which each node has four children, so that it touches fewer cache lines than a binary one.
// The zero Agenda is empty. It is not safe for concurrent use.
//
// Most events plan another one that is due soon. So the place of the event that was taken last stays vacant until the next call.
// A new event starts from there and sinks a level or two, where otherwise the last one would sink all the way, and the new one rise.
type Agenda[T any] struct {
	events []Event[T]
	vacant bool // the first place
}

// Add adds an event.
func (q *Agenda[T]) Add(e Event[T]) {
	if q.vacant {
		q.sink(e)
		return
	}
	q.events = append(q.events, e)
	all := q.events
	i := len(all) - 1
	for i > 0 {
		up := (i - 1) / 4
		if !e.before(&all[up]) {
			break
		}
		all[i] = all[up]
		i = up
	}
	all[i] = e
}

// Take removes the first event and returns it, unless there is none until the given time.
func (q *Agenda[T]) Take(until time.Duration) (e Event[T], ok bool) {
	if q.vacant {
		n := len(q.events) - 1
		last := q.events[n]
		q.events[n] = Event[T]{}
		if q.events, q.vacant = q.events[:n], false; n > 0 {
			q.sink(last)
		}
	}
	if len(q.events) == 0 || q.events[0].At > until {
		return e, false
	}
	q.vacant = true
	return q.events[0], true
}

// sink fills the first place with e, and lets that sink to where it belongs.
func (q *Agenda[T]) sink(e Event[T]) {
	all, i := q.events, 0
	for first := 1; first < len(all); first = 4*i + 1 {
		least := first
		for c := first + 1; c < min(first+4, len(all)); c++ {
			if all[c].before(&all[least]) {
				least = c
			}
		}
		if !all[least].before(&e) {
			break
		}
		all[i] = all[least]
		i = least
	}
	all[i], q.vacant = e, false
}
