// Package container provides generic containers that save memory: a table sorted by name, and a
// holder for values that are usually zero.
package container

import (
	"math/bits"
	"slices"
	"strings"
)

// Named is a value that can be stored in a SortedTable. Its name must not change while it is.
type Named interface{ Name() string }

// SortedTable holds values sorted by name. A map would take several times the memory, and would be
// slower for callers that look up all values in order. The zero value is empty. It is not safe for
// concurrent use, not even by readers only.
type SortedTable[V Named] struct {
	all   []V
	hints *hints // nil until Get has had to search a large table
}

// maxUnhinted is the number of values up to which a binary search costs no more than a hash.
const maxUnhinted = 8

// hints speed up the lookups in a large table. Get verifies each hint, so changes of the table need
// not update them.
type hints struct {
	last   int      // index of the last value found; the next lookup is usually for it or its successor
	byHash []uint16 // index at which a name with that hash was last found
}

// of returns the hint for a name.
func (h *hints) of(name string) *uint16 {
	hash := uint32(2166136261) // FNV-1a
	for i := range len(name) {
		hash = (hash ^ uint32(name[i])) * 16777619
	}
	return &h.byHash[int((hash^hash>>16)>>1)&(len(h.byHash)-1)]
}

// All returns all values. The caller must not change the slice, and may use it only until the table
// changes.
func (t *SortedTable[V]) All() []V { return t.all }

// Len returns the number of values.
func (t *SortedTable[V]) Len() int { return len(t.all) }

// Get returns the value with the given name, or the zero value if there is none.
func (t *SortedTable[V]) Get(name string) (v V) {
	if at, found := t.lookUp(name); found {
		return t.all[at]
	}
	return v
}

// lookUp is find with the help of hints.
func (t *SortedTable[V]) lookUp(name string) (at int, found bool) {
	if len(t.all) <= maxUnhinted {
		return t.find(name)
	}
	if t.hints == nil || len(t.hints.byHash) < 4*len(t.all) { // in a smaller table many names would collide
		t.hints = &hints{byHash: make([]uint16, 4<<bits.Len(uint(len(t.all))))}
	}
	h := t.hints
	for at := h.last; at < min(h.last+2, len(t.all)); at++ {
		if t.all[at].Name() == name {
			h.last = at
			return at, true
		}
	}
	hint := h.of(name)
	at = int(*hint)
	if at >= len(t.all) || t.all[at].Name() != name {
		if at, found = t.find(name); !found {
			return at, false
		}
	}
	h.last = at
	*hint = uint16(at)
	return at, true
}

func (t *SortedTable[V]) find(name string) (at int, found bool) {
	return slices.BinarySearchFunc(t.all, name, func(v V, name string) int { return strings.Compare(v.Name(), name) })
}

// Set adds a value, which replaces one of the same name.
func (t *SortedTable[V]) Set(v V) {
	at, found := t.find(v.Name())
	if found {
		t.all[at] = v
	} else {
		t.all = slices.Insert(t.all, at, v)
	}
}

// Drop removes the value with the given name, if there is one.
func (t *SortedTable[V]) Drop(name string) {
	if at, found := t.find(name); found {
		t.all = slices.Delete(t.all, at, at+1)
	}
}

// DropFunc removes the values for which gone returns true.
func (t *SortedTable[V]) DropFunc(gone func(V) bool) { t.all = slices.DeleteFunc(t.all, gone) }
