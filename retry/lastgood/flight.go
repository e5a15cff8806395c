package lastgood

import (
	"container/list"
	"context"
	"fmt"
	"log"
	"runtime/debug"
	"time"

	"github.com/murmuration-go/murmuration/retry"
)

// flight is the overlapping loads of one key. Cache.mu guards it.
type flight[V any] struct {
	loads  list.List  // those that are running, oldest first
	result *result[V] // the first value or definitive error; nil until there is one
}

// load is one call of the program's function.
type load[V any] struct {
	ctx    context.Context //nolint:containedctx // Its end wakes the callers that wait for the load.
	cancel context.CancelCauseFunc
	began  time.Time
	flight *flight[V]
	place  *list.Element
}

// errEnded is the cause with which the context of a load ends after the function has returned.
var errEnded = fmt.Errorf("lastgood: the load has ended: %w", context.Canceled)

// abandoned reports whether the caller of the load has left before there was a result.
func (l *load[V]) abandoned() bool {
	cause := context.Cause(l.ctx)
	return cause != nil && cause != errEnded && l.flight.result == nil
}

// await waits until the load has ended or is superseded, or until ctx ends.
func (l *load[V]) await(ctx context.Context) {
	select {
	case <-l.ctx.Done():
	case <-ctx.Done():
	}
}

// newest returns the latest load that is running, or nil if f is nil or that load is abandoned.
func (f *flight[V]) newest() *load[V] {
	if f == nil {
		return nil
	}
	if l := f.loads.Back().Value.(*load[V]); !l.abandoned() {
		return l
	}
	return nil
}

// begin registers a load, which the caller must pass to run. The caller holds mu.
func (c *Cache[K, V]) begin(ctx context.Context, key K) *load[V] {
	if c.flights[key] == nil {
		c.flights[key] = new(flight[V])
	}
	l := &load[V]{began: time.Now(), flight: c.flights[key]}
	l.ctx, l.cancel = context.WithCancelCause(ctx)
	l.place = l.flight.loads.PushBack(l)
	return l
}

// unlockAndLoad loads a value with the caller's context and goroutine. The caller holds mu.
func (c *Cache[K, V]) unlockAndLoad(ctx context.Context, key K) result[V] {
	l := c.begin(ctx, key)
	c.mu.Unlock()
	return c.run(l.ctx, key, l)
}

// refresh runs a load in the background.
func (c *Cache[K, V]) refresh(key K, l *load[V]) {
	defer func() {
		if v := recover(); v != nil {
			log.Printf("lastgood: a refresh has panicked: %q\n%s", fmt.Sprint(v), debug.Stack())
		}
	}()
	ctx, cancel := context.WithTimeout(l.ctx, refreshTimeout)
	defer cancel()
	c.run(ctx, key, l)
}

// run calls the program's function, and returns its result or that of a load which has superseded it.
func (c *Cache[K, V]) run(ctx context.Context, key K, l *load[V]) (r result[V]) {
	r.source = sourceFailed
	defer func() { r = c.end(key, l, r) }() // also after a panic
	r.value, r.err = c.load(ctx, key)
	if r.err == nil || c.isDefinitive(ctx, r.err) {
		r.source = sourceLoaded
	}
	return r
}

func (c *Cache[K, V]) isDefinitive(ctx context.Context, err error) bool {
	if ctx.Err() != nil {
		return false // One caller's cancellation must not fail the others.
	}
	return c.config.Definitive != nil && c.config.Definitive(err)
}

// end records the result of a load, and returns that for its caller.
func (c *Cache[K, V]) end(key K, l *load[V], r result[V]) result[V] {
	defer l.cancel(errEnded)
	c.mu.Lock()
	defer c.mu.Unlock()
	f := l.flight
	f.loads.Remove(l.place)
	switch {
	case f.result != nil:
		r = *f.result
		r.source = sourceShared
	case r.source == sourceLoaded:
		c.settle(key, f, r)
	case f.loads.Len() == 0 && c.flights[key] == f:
		delete(c.flights, key)
	}
	return r
}

// settle makes r the result of a flight. The caller holds mu.
func (c *Cache[K, V]) settle(key K, f *flight[V], r result[V]) {
	f.result = &r
	for e := f.loads.Front(); e != nil; e = e.Next() {
		e.Value.(*load[V]).cancel(retry.ErrSuperseded)
	}
	if c.flights[key] != f {
		return // The key has been forgotten since the flight began.
	}
	delete(c.flights, key)
	if r.err != nil {
		c.values.remove(key)
	} else if max(c.config.FreshFor, c.config.StaleFor) > 0 {
		c.values.put(key, r.value)
	}
}
