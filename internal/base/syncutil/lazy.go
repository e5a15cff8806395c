// Package syncutil makes values when they are first needed, so that a healthy service does not hold what only trouble uses.
package syncutil

import "sync/atomic"

// LoadOrInit returns what p points to. If that is nil, it makes the zero value first, and all goroutines get the same one.
func LoadOrInit[T any](p *atomic.Pointer[T]) *T {
	if p.Load() == nil {
		p.CompareAndSwap(nil, new(T))
	}
	return p.Load()
}
