// Package eventqueue implements the priority queue of a discrete-event simulation, as a 4-ary heap.
package eventqueue

import "time"

// Event is an action and its time. Events with the same time are ordered by N, which must be
// unique.
type Event[T any] struct {
	At   time.Duration
	N    uint64
	What T
}

func (e *Event[T]) before(f *Event[T]) bool { return e.At < f.At || e.At == f.At && e.N < f.N }

// Queue is a min-heap of events. Each node has four children, which touches fewer cache lines than
// a binary heap. The zero Queue is empty. It is not safe for concurrent use.
//
// Most events schedule another one that is due soon, so Take leaves the root vacant until the next
// call. A new event then sifts down from the root by a level or two. Otherwise the last event would
// sift all the way down, and the new one up.
type Queue[T any] struct {
	events []Event[T]
	vacant bool // the root has been taken and not yet refilled
}

// Add adds an event.
func (q *Queue[T]) Add(e Event[T]) {
	if q.vacant {
		q.siftDown(e)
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

// Take removes and returns the earliest event. It returns false if no event is due by until.
func (q *Queue[T]) Take(until time.Duration) (e Event[T], ok bool) {
	if q.vacant {
		n := len(q.events) - 1
		last := q.events[n]
		q.events[n] = Event[T]{}
		if q.events, q.vacant = q.events[:n], false; n > 0 {
			q.siftDown(last)
		}
	}
	if len(q.events) == 0 || q.events[0].At > until {
		return e, false
	}
	q.vacant = true
	return q.events[0], true
}

// siftDown places e at the root and moves it down to its position.
func (q *Queue[T]) siftDown(e Event[T]) {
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
