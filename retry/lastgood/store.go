package lastgood

import (
	"container/list"
	"sync/atomic"
	"time"
)

// store holds a bounded number of values, and evicts by the second-chance algorithm. Unlike with LRU, a
// hit needs only a read lock, which is the caller's.
type store[K comparable, V any] struct {
	limit   int
	entries map[K]*entry[K, V]
	order   list.List // the next candidate for eviction comes first
}

// entry is immutable, apart from read.
type entry[K comparable, V any] struct {
	key      K
	value    V
	storedAt time.Time
	place    *list.Element
	read     atomic.Bool // since it was last considered for eviction
}

// get returns the entry of a key, or nil.
func (s *store[K, V]) get(key K) *entry[K, V] {
	e := s.entries[key]
	if e != nil && !e.read.Load() {
		e.read.Store(true)
	}
	return e
}

func (s *store[K, V]) put(key K, value V) {
	e := &entry[K, V]{key: key, value: value, storedAt: time.Now()}
	e.read.Store(s.entries[key] != nil)
	s.remove(key)
	for len(s.entries) >= s.limit {
		oldest := s.order.Front().Value.(*entry[K, V])
		if wasRead := oldest.read.Swap(false); wasRead {
			s.order.MoveToBack(oldest.place)
		} else {
			s.remove(oldest.key)
		}
	}
	e.place = s.order.PushBack(e)
	s.entries[key] = e
}

func (s *store[K, V]) remove(key K) {
	if e := s.entries[key]; e != nil {
		s.order.Remove(e.place)
		delete(s.entries, key)
	}
}
