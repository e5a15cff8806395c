package failoverhttp

import (
	"context"
	"sync"
)

// monitor is a mutex with a condition variable whose waits end with a context. changed.L must be
// set to mu. The methods need mu, and release it meanwhile.
type monitor struct {
	mu      sync.Mutex
	changed sync.Cond
}

// await waits until a condition holds or ctx ends.
func (m *monitor) await(ctx context.Context, holds func() bool) error {
	if holds() {
		return nil
	}
	stop := context.AfterFunc(ctx, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.changed.Broadcast()
	})
	defer stop()
	for !holds() {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		m.changed.Wait()
	}
	return nil
}

// unlocked calls the caller's code, which may block or panic.
func (m *monitor) unlocked(f func()) {
	m.mu.Unlock()
	defer m.mu.Lock()
	f()
}
