// Package syncutil provides small concurrency primitives: lazy initialization, a copy-on-write map,
// and a signal that coalesces notifications.
package syncutil

import "sync/atomic"

// LoadOrInit returns the pointer in p. If that is nil, it first stores a new zero value, and all
// goroutines get the same one. A healthy service thus need not hold state that only a failure uses.
func LoadOrInit[T any](p *atomic.Pointer[T]) *T {
	if p.Load() == nil {
		p.CompareAndSwap(nil, new(T))
	}
	return p.Load()
}
