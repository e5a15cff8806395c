// Package syncutil has a map that every call reads, and that seldom changes.
package syncutil

import (
	"maps"
	"sync"
	"sync/atomic"
)

// CopyOnWriteMap is replaced with each change, so that readers take no lock. The zero Map is empty.
type CopyOnWriteMap[K comparable, V any] struct {
	mu  sync.Mutex // serialises changes
	all atomic.Pointer[map[K]V]
}

// All returns what the Map has. Do not change that.
func (m *CopyOnWriteMap[K, V]) All() map[K]V {
	if all := m.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Change has a function change a copy, which then takes the place of what the Map has. One such function runs at a time.
func (m *CopyOnWriteMap[K, V]) Change(change func(map[K]V)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := make(map[K]V, len(m.All())+1)
	maps.Copy(next, m.All())
	change(next)
	m.all.Store(&next)
}
