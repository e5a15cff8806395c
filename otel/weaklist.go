package otel

import (
	"iter"
	"slices"
	"sync"
	"weak"
)

// weakList holds weak pointers to the objects that metrics describe, each with an attached note. The
// pointers are weak because programs need not close these objects. The list has at most maxTargets
// items, and is safe for concurrent use.
//
// A closed object is hidden rather than removed, until it is garbage collected or its place is
// needed: in a cluster, a new group may take over the budget of a closed one.
type weakList[T, Note any] struct {
	isClosed func(*T) bool // must take no lock

	mu   sync.Mutex
	list []weakItem[T, Note]
}

type weakItem[T, Note any] struct {
	object weak.Pointer[T]
	note   *Note
}

func (w *weakList[T, Note]) add(object *T, note Note) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.list) >= maxTargets {
		w.prune()
	}
	if len(w.list) >= maxTargets {
		w.evictClosed()
	}
	if len(w.list) < maxTargets {
		w.list = append(w.list, weakItem[T, Note]{weak.Make(object), &note})
	}
}

// prune removes the items that have been garbage collected. The caller holds the lock.
func (w *weakList[T, Note]) prune() {
	w.list = slices.DeleteFunc(w.list, func(n weakItem[T, Note]) bool { return n.object.Value() == nil })
}

// evictClosed removes the oldest closed object, if there is one. The caller holds the lock.
func (w *weakList[T, Note]) evictClosed() {
	for i, n := range w.list {
		if object := n.object.Value(); object == nil || w.isClosed(object) {
			w.list = slices.Delete(w.list, i, i+1)
			return
		}
	}
}

// open returns the objects that are open, oldest first.
func (w *weakList[T, Note]) open() iter.Seq2[*T, *Note] {
	return func(yield func(*T, *Note) bool) {
		for object, note := range w.all() {
			if w.isClosed(object) {
				continue
			}
			if !yield(object, note) {
				return
			}
		}
	}
}

// all returns the objects that still exist, oldest first. The lock is not held during the iteration.
func (w *weakList[T, Note]) all() iter.Seq2[*T, *Note] {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.prune()
	list := slices.Clone(w.list)
	return func(yield func(*T, *Note) bool) {
		for _, n := range list {
			if object := n.object.Value(); object != nil && !yield(object, n.note) {
				return
			}
		}
	}
}
