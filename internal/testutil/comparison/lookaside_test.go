package comparison

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

const (
	cacheKeys           = 300
	databaseConnections = 2
	queryTime           = 200 * time.Millisecond
)

// lookAside is a cache in front of a database. It has every key until it is flushed.
type lookAside struct {
	flushAt     time.Time
	refilled    [cacheKeys]atomic.Bool
	connections chan struct{}
}

func newLookAside(flushAt time.Time) *lookAside {
	return &lookAside{flushAt: flushAt, connections: make(chan struct{}, databaseConnections)}
}

// get reads a key. The database finishes a query whose caller has left, but its result is not cached.
func (c *lookAside) get(ctx context.Context, key int) error {
	if time.Now().Before(c.flushAt) || c.refilled[key].Load() {
		return nil
	}
	select {
	case c.connections <- struct{}{}:
	case <-ctx.Done():
		return ctx.Err()
	}
	time.AfterFunc(queryTime, func() { <-c.connections })
	if err := sleep(ctx, queryTime); err != nil {
		return err
	}
	c.refilled[key].Store(true)
	return nil
}

// lookUp reads a random key, if the server has a cache. A retry draws its key anew.
func (s *server) lookUp(ctx context.Context) error {
	if s.cache == nil {
		return nil
	}
	s.mu.Lock()
	key := s.random.IntN(cacheKeys)
	s.mu.Unlock()
	return s.cache.get(ctx, key)
}

// flushedCache empties the cache of four pods, whose database can serve half of the calls.
func flushedCache(attemptTimeout time.Duration) func(*world) {
	return func(w *world) {
		w.fault = flush
		w.topology = pods
		w.timeout = attemptTimeout
	}
}

func TestLookAsideModel(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := newLookAside(time.Now().Add(time.Second))
		get := func(name string, timeout, want time.Duration) {
			ctx, cancel := context.WithTimeout(t.Context(), timeout)
			defer cancel()
			began := time.Now()
			err := c.get(ctx, 0)
			if took := time.Since(began); took != want || (err != nil) != (want == timeout) {
				t.Errorf("%s: %v after %v, want %v", name, err, took, want)
			}
		}
		get("a warm cache", time.Second, 0)
		time.Sleep(time.Until(c.flushAt))
		for range databaseConnections {
			get("an abandoned miss", queryTime/4, queryTime/4)
		}
		get("a miss behind the abandoned queries", time.Second, queryTime/2+queryTime)
		get("a refilled key", time.Second, 0)
	})
}
