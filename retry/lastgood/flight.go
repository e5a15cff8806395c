package lastgood

import (
	"container/list"
	"context"
	"iter"
	"slices"
	"time"
)

// maxLoads is how many loads a key may have at a time. One more is reserved for callers that fail
// fast, because the others may all be waiting out an outage.
const maxLoads = 3

// abandonAfter is how long a cancelled load still counts against maxLoads. Without a limit, a
// function that ignores its context could block its key for good. Without a delay, it would get a
// new load as often as a caller leaves.
const abandonAfter = 2 * time.Second

// flight has the loads of one key and the callers that wait for them, and decides which caller
// loads next and when. It exists as long as it has either. Cache.mu guards it.
type flight[V any] struct {
	loads      []*load[V] // those that count against maxLoads, oldest first
	abandoned  []*load[V] // those that are still running abandonAfter after their cancellation
	waiting    list.List  // of *caller[V]
	begun      int        // how many loads have begun
	generation int        // how often the key has been forgotten

	// tooShort is the longest timeout that has expired while several loads were running.
	tooShort time.Duration

	timer   *time.Timer // calls Cache.schedule
	timerAt time.Time   // zero unless the timer is set
}

// load is one call of the program's function.
type load[V any] struct {
	ctx        context.Context //nolint:containedctx // Its end shows that no result is to be expected.
	cancel     context.CancelCauseFunc
	unwatch    func() bool // keeps the end of ctx from calling Cache.schedule
	owner      *caller[V]
	began      time.Time
	number     int       // its place among the flight's loads, from 0
	generation int       // the flight's generation at its start
	refreshes  *entry[V] // nil unless it runs in the background
}

func (l *load[V]) cancelled() bool { return l.ctx.Err() != nil }

// mayServe reports whether l can still deliver a value that w may use.
func (l *load[V]) mayServe(w *caller[V]) bool {
	return !l.cancelled() && l.generation >= w.generation
}

// onBehalfOf reports whether l has taken the place of a load by w.
func (l *load[V]) onBehalfOf(w *caller[V]) bool {
	return l.number >= w.firstLoad && l.owner.standsInFor(w)
}

// current returns the latest load that a new caller could use, or nil. f may be nil.
func (f *flight[V]) current() *load[V] {
	if f == nil {
		return nil
	}
	for _, l := range slices.Backward(f.loads) {
		if !l.cancelled() && l.generation == f.generation {
			return l
		}
	}
	return nil
}

// abandon stops counting l, unless it has ended. If it still delivers the first value, that is used.
func (f *flight[V]) abandon(l *load[V]) {
	if i := slices.Index(f.loads, l); i >= 0 {
		f.loads = slices.Delete(f.loads, i, i+1)
		f.abandoned = append(f.abandoned, l)
	}
}

// admit records the state of the flight in a caller that has just arrived.
func (f *flight[V]) admit(w *caller[V]) {
	w.generation = f.generation
	w.firstLoad = f.begun
}

// enqueue makes w wait for the loads that are running.
func (f *flight[V]) enqueue(w *caller[V]) {
	w.place = f.waiting.PushBack(w)
	for _, l := range f.loads {
		if l.mayServe(w) && l.owner.standsInFor(w) {
			w.servedAt = later(w.servedAt, l.began)
		}
	}
}

func (f *flight[V]) dequeue(w *caller[V]) {
	if w.place != nil {
		f.waiting.Remove(w.place)
		w.place = nil
	}
}

// finish gives a caller its result.
func (f *flight[V]) finish(w *caller[V], r result[V]) {
	f.dequeue(w)
	w.result = r
	w.signal()
}

// waiters yields the callers that wait. The loop may dequeue the one that it has got.
func (f *flight[V]) waiters() iter.Seq[*caller[V]] {
	return func(yield func(*caller[V]) bool) {
		for e := f.waiting.Front(); e != nil; {
			w := e.Value.(*caller[V])
			e = e.Next()
			if !yield(w) {
				return
			}
		}
	}
}

// wantsLoadAt returns when w stops relying on the loads that are running. The more of them stand in
// for its own, the longer it waits, because another one is then more likely to slow them down than
// to overtake them.
func (f *flight[V]) wantsLoadAt(w *caller[V]) time.Time {
	standIns, others := 0, 0
	for _, l := range f.loads {
		switch {
		case !l.mayServe(w):
		case l.owner.standsInFor(w):
			standIns++
		case l.number < w.firstLoad:
			others++ // Later ones do not count, or a series of hopeless loads would starve w.
		}
	}
	if standIns+others == 0 {
		return w.arrived
	}
	spacing := f.spacingFor(w) * time.Duration(max(standIns, 1))
	return later(w.arrived.Add(w.interval), w.servedAt.Add(spacing))
}

// spacingFor returns the time that w leaves to each load that stands in for its own. If overtaking
// has not saved a caller with about as much time, the loads may be slowing each other down. Each
// then gets most of its time alone.
func (f *flight[V]) spacingFor(w *caller[V]) time.Duration {
	if f.tooShort > w.timeout/2 {
		return w.timeout - w.timeout/4
	}
	return w.interval
}

// isFull reports whether a load must end before one can begin for w.
func (f *flight[V]) isFull(w *caller[V]) bool {
	failsFast := func(l *load[V]) bool { return l.owner.failFast }
	if w.failFast && !slices.ContainsFunc(f.loads, failsFast) {
		return len(f.loads) > maxLoads
	}
	return len(f.loads) >= maxLoads
}

// replaceable returns the load that frees a slot in a full flight. It is the second oldest, so that
// the oldest can finish however slow the server is.
func (f *flight[V]) replaceable() *load[V] { return f.loads[1] }

// dueAt returns when a load is to begin for w, or to be cancelled to free a slot for one. It returns
// false if time alone will not bring that about.
func (f *flight[V]) dueAt(w *caller[V]) (time.Time, bool) {
	if w.ctx.Err() != nil {
		return time.Time{}, false
	}
	if !f.isFull(w) {
		return f.wantsLoadAt(w), true
	}
	if slices.ContainsFunc(f.loads, (*load[V]).cancelled) {
		return time.Time{}, false // That load frees its slot when it returns or is abandoned.
	}
	l := f.replaceable()
	return later(f.wantsLoadAt(w), l.began.Add(l.owner.timeout/2)), true
}

// next returns the longest-lived caller that is due. If there is none, it returns when the first
// one will be, or the zero time.
func (f *flight[V]) next(now time.Time) (due *caller[V], wakeAt time.Time) {
	for w := range f.waiters() {
		at, ok := f.dueAt(w)
		switch {
		case !ok:
		case at.After(now):
			if wakeAt.IsZero() || at.Before(wakeAt) {
				wakeAt = at
			}
		case due == nil || w.outlives(due):
			due = w
		}
	}
	return due, wakeAt
}

// loaderFor returns the caller that loads for due: the longest-lived one of its kind. due itself
// has spent time waiting, and may have too little left. A caller with a much longer timeout would
// occupy the place for too long if its load hung.
func (f *flight[V]) loaderFor(due *caller[V]) *caller[V] {
	best := due
	for w := range f.waiters() {
		if w.ctx.Err() != nil {
			continue
		}
		alike := w.standsInFor(due) && due.standsInFor(w)
		if alike && w.outlives(best) {
			best = w
		}
	}
	return best
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
