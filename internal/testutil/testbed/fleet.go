package testbed

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// Go runs f in a new goroutine, and returns a channel that is closed when f returns.
func Go(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}

// AwaitAll polls the members of a fleet until ok holds for all of them in a single pass. It returns
// a context error if that takes longer than timeout or ctx ends.
func AwaitAll[M any](ctx context.Context, members []M, timeout time.Duration, ok func(M) bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	pending := func(m M) bool { return !ok(m) }
	// Poll only one pending member, because polling a large fleet would distort the measurement.
	for next := 0; ; {
		for next < len(members) && ok(members[next]) {
			next++
		}
		if next == len(members) {
			if next = slices.IndexFunc(members, pending); next < 0 {
				return nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// CloseAll closes the members of a fleet concurrently, because each may be waiting for another.
func CloseAll[M any](members []M, closeMember func(M) error) error {
	errs := make([]error, len(members))
	var closing sync.WaitGroup
	for i, m := range members {
		closing.Go(func() { errs[i] = closeMember(m) })
	}
	closing.Wait()
	return errors.Join(errs...)
}
