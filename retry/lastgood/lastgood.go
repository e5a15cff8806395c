// Package lastgood serves the last good value when a read fails or is slow, and coalesces identical
// reads. It works around any call:
//
//  1. A fresh value is returned without a call.
//  2. A stale value starts one refresh in the background, which fails fast and has 30 s. Callers wait
//     until Config.MaxWait after its start, and take the stale value if it has not succeeded by then.
//  3. Without a value, the first caller loads with its own context, so it may wait out an outage.
//  4. A caller waits for another's load for at most a quarter of its remaining time, and no longer than
//     MaxWait if it fails fast. After that, or if that load fails, it loads the value itself.
//  5. Only values and definitive errors are shared. The first of them cancels the other loads of its key
//     with retry.ErrSuperseded.
//
// The key must include everything that selects the response, especially the user and the tenant. Callers
// must not modify a value. Never serve permissions, revocations, locks or the input of a write stale.
package lastgood

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry"
)

// refreshTimeout limits a refresh. It is also the time that a caller without a deadline is assumed to have.
const refreshTimeout = 30 * time.Second

// The sources of a result; see Config.OnResult.
const (
	sourceFresh  = "fresh"
	sourceStale  = "stale"
	sourceLoaded = "loaded"
	sourceShared = "shared"
	sourceFailed = "failed"
)

// Cache holds the last good value of each key. Create one with New. It is safe for concurrent use, and
// need not be closed.
type Cache[K comparable, V any] struct {
	load   func(context.Context, K) (V, error)
	config Config

	mu      sync.RWMutex
	values  store[K, V]
	flights map[K]*flight[V]
}

type result[V any] struct {
	value  V
	err    error
	source string
}

// New returns a Cache for the values of load, which must only read, and must be safe for concurrent use.
// Its context ends when it returns. If it panics in a refresh, that is logged with package log.
//
// If c is invalid, the error joins a *retry.ConfigError for each field.
func New[K comparable, V any](load func(context.Context, K) (V, error), c Config) (*Cache[K, V], error) {
	if load == nil {
		return nil, errors.New("lastgood: New got no load function")
	}
	if err := validate(&c); err != nil {
		return nil, err
	}
	c.MaxWait = cmp.Or(c.MaxWait, defaultMaxWait)
	return &Cache[K, V]{
		load: load, config: c, flights: map[K]*flight[V]{},
		values: store[K, V]{limit: cmp.Or(c.MaxEntries, defaultMaxEntries), entries: map[K]*entry[K, V]{}},
	}, nil
}

var errUnequalKey = errors.New("lastgood: the key contains a NaN, so it could never be found again")

// Get returns the value of a key. stale says that it is older than Config.FreshFor, because its refresh
// has failed or is slow.
func (c *Cache[K, V]) Get(ctx context.Context, key K) (value V, stale bool, err error) {
	if same := key; same != key {
		return value, false, errUnequalKey
	}
	c.mu.RLock()
	r := c.stored(key)
	c.mu.RUnlock()
	if r.source != sourceFresh {
		r = c.fetch(ctx, key)
	}
	if c.config.OnResult != nil {
		c.config.OnResult(ctx, r.source)
	}
	return r.value, r.source == sourceStale, r.err
}

// Forget removes the value of a key from this process. Call it after a write. Loads that have already
// begun are neither stored nor shared with later callers.
func (c *Cache[K, V]) Forget(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.values.remove(key)
	delete(c.flights, key)
}

// stored returns a fresh or stale value, or else a result without a source. The caller holds mu.
func (c *Cache[K, V]) stored(key K) result[V] {
	e := c.values.get(key)
	if e == nil {
		return result[V]{}
	}
	switch age := time.Since(e.storedAt); {
	case age < c.config.FreshFor:
		return result[V]{value: e.value, source: sourceFresh}
	case age-c.config.FreshFor < c.config.StaleFor:
		return result[V]{value: e.value, source: sourceStale}
	}
	return result[V]{}
}

// fetch gets a value that was not fresh.
func (c *Cache[K, V]) fetch(ctx context.Context, key K) result[V] {
	c.mu.Lock()
	stored, l := c.stored(key), c.flights[key].newest()
	source := sourceShared
	switch {
	case stored.source == sourceFresh:
		c.mu.Unlock()
		return stored
	case l != nil:
	case stored.source == sourceStale:
		l = c.begin(retry.WithFailFast(retry.Detach(ctx)), key)
		source = sourceLoaded
		go c.refresh(key, l)
	default:
		return c.unlockAndLoad(ctx, key)
	}
	c.mu.Unlock()

	wait := c.waitLimit(ctx)
	if stored.source == sourceStale {
		wait = min(wait, c.config.MaxWait-time.Since(l.began))
	}
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	l.await(waiting)

	c.mu.Lock()
	for l.abandoned() && waiting.Err() == nil { // One successor is enough for all who wait.
		next := c.flights[key].newest()
		if next == nil {
			break
		}
		l = next
		c.mu.Unlock()
		l.await(waiting)
		c.mu.Lock()
	}
	r := c.stored(key) // Meanwhile the value may have expired, or been forgotten.
	switch {
	case l.flight.result != nil:
		r = *l.flight.result
		r.source = source
	case r.source != "":
	case ctx.Err() != nil:
		r = result[V]{err: ctx.Err(), source: sourceFailed}
	default:
		return c.unlockAndLoad(ctx, key)
	}
	c.mu.Unlock()
	return r
}

// waitLimit returns how long a caller waits for a load that does not have its context.
func (c *Cache[K, V]) waitLimit(ctx context.Context) time.Duration {
	left := refreshTimeout
	if deadline, ok := ctx.Deadline(); ok {
		left = time.Until(deadline)
	}
	if attempts.Of(ctx).FailFast {
		return min(left/4, c.config.MaxWait)
	}
	return left / 4
}
