package otel

import (
	"iter"
	"slices"
	"sync"
	"weak"
)

// weakList holds weak pointers to the objects that metrics describe, each with an attached note. An
// object is listed until it is garbage collected. The list has at most maxTargets items, and is
// safe for concurrent use.
type weakList[T, Note any] struct {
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
	if len(w.list) < maxTargets {
		w.list = append(w.list, weakItem[T, Note]{weak.Make(object), &note})
	}
}

// prune removes the items that have been garbage collected. The caller holds the lock.
func (w *weakList[T, Note]) prune() {
	w.list = slices.DeleteFunc(w.list, func(n weakItem[T, Note]) bool { return n.object.Value() == nil })
}

// all returns the objects that still exist. The lock is not held during the iteration.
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
