// Package owners lists the open objects that share some state, so that the settings of that state
// can be derived from them. With setters, a closed object would go on deciding.
package owners

import (
	"iter"
	"slices"
)

// List holds the open owners of one shared state. The zero List is empty. It is not safe for
// concurrent use.
type List[T comparable] struct {
	open []entry[T] // the oldest first
}

type entry[T comparable] struct {
	owner T
	rank  uint64 // 0 until Promote; the highest rank has precedence
}

// Add registers an owner as the newest one.
func (l *List[T]) Add(owner T) { l.open = append(l.open, entry[T]{owner: owner}) }

// Remove withdraws an owner, if it is in the list.
func (l *List[T]) Remove(owner T) {
	l.open = slices.DeleteFunc(l.open, func(e entry[T]) bool { return e.owner == owner })
}

// Promote gives an owner precedence over all others, if it is in the list. Its age stays the same.
func (l *List[T]) Promote(owner T) {
	var highest uint64
	for _, e := range l.open {
		highest = max(highest, e.rank)
	}
	for i, e := range l.open {
		if e.owner == owner {
			l.open[i].rank = highest + 1
		}
	}
}

// All returns the owners, the oldest first.
func (l *List[T]) All() iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, e := range l.open {
			if !yield(e.owner) {
				return
			}
		}
	}
}

// Oldest returns the oldest eligible owner, or false if there is none.
func (l *List[T]) Oldest(eligible func(T) bool) (owner T, ok bool) {
	for _, e := range l.open {
		if eligible(e.owner) {
			return e.owner, true
		}
	}
	return owner, false
}

// Deciding returns the eligible owner that was promoted last, or else the oldest one. It returns
// false if there is none.
func (l *List[T]) Deciding(eligible func(T) bool) (owner T, ok bool) {
	var highest uint64
	for _, e := range l.open {
		if !eligible(e.owner) {
			continue
		}
		if !ok || e.rank > highest {
			owner, ok = e.owner, true
			highest = e.rank
		}
	}
	return owner, ok
}
