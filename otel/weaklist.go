package otel

import (
	"iter"
	"slices"
	"sync"
	"weak"
)

// weakList has things that metrics describe for as long as the program uses them, each with a note. There are at most maxTargets. It is
// safe for concurrent use.
type weakList[T, Note any] struct {
	mu   sync.Mutex
	list []noted[T, Note]
}

type noted[T, Note any] struct {
	thing weak.Pointer[T]
	note  *Note
}

func (w *weakList[T, Note]) add(thing *T, note Note) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.list) >= maxTargets {
		w.forget()
	}
	if len(w.list) < maxTargets {
		w.list = append(w.list, noted[T, Note]{weak.Make(thing), &note})
	}
}

// forget drops what has been garbage collected. The caller holds the lock.
func (w *weakList[T, Note]) forget() {
	w.list = slices.DeleteFunc(w.list, func(n noted[T, Note]) bool { return n.thing.Value() == nil })
}

// all returns what still exists. The lock is not held while the caller looks at it.
func (w *weakList[T, Note]) all() iter.Seq2[*T, *Note] {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forget()
	list := slices.Clone(w.list)
	return func(yield func(*T, *Note) bool) {
		for _, n := range list {
			if thing := n.thing.Value(); thing != nil && !yield(thing, n.note) {
				return
			}
		}
	}
}
