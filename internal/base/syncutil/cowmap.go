package syncutil

import (
	"maps"
	"sync"
	"sync/atomic"
)

// CopyOnWriteMap is a map for frequent reads and rare changes. Each change replaces the map, so
// that readers take no lock. The zero value is empty.
type CopyOnWriteMap[K comparable, V any] struct {
	mu  sync.Mutex // serialises changes
	all atomic.Pointer[map[K]V]
}

// All returns the current map. The caller must not change it.
func (m *CopyOnWriteMap[K, V]) All() map[K]V {
	if all := m.all.Load(); all != nil {
		return *all
	}
	return nil
}

// Update calls change with a copy of the map, which then replaces it. One update runs at a time.
func (m *CopyOnWriteMap[K, V]) Update(change func(map[K]V)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	next := make(map[K]V, len(m.All())+1)
	maps.Copy(next, m.All())
	change(next)
	m.all.Store(&next)
}
