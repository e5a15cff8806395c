package main

import (
	"context"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v7"
	"github.com/sony/gobreaker/v2"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
	"github.com/murmuration-go/murmuration/benchmarks/internal/trial"
)

const (
	maxAttempts = 3                     // of each call, including the first attempt
	baseDelay   = 10 * time.Millisecond // mean backoff delay before the first retry
)

var retrySchedule = peerclient.Retries{
	Attempts:  maxAttempts,
	BaseDelay: baseDelay,
	MaxDelay:  backoff.DefaultMaxInterval,
	Jitter:    backoff.DefaultRandomizationFactor,
}

// breakerSettings has the default trip rule, which opens after six consecutive failures.
var breakerSettings = gobreaker.Settings{Name: "payments", Timeout: 10 * time.Second}

// A breaker is either kind of gobreaker's circuit breakers.
type breaker interface {
	Execute(func() (any, error)) (any, error)
}

// noBreaker admits every attempt.
type noBreaker struct{}

func (noBreaker) Execute(attempt func() (any, error)) (any, error) { return attempt() }

// openRetries adds replicas that have the retry loop without a breaker.
func openRetries(f *fleet, s *trial.Server, n int) error {
	for range n {
		if err := addBreaker(f, s, noBreaker{}); err != nil {
			return err
		}
	}
	return nil
}

func openGobreaker(f *fleet, s *trial.Server, n int) error {
	for range n {
		if err := addBreaker(f, s, gobreaker.NewCircuitBreaker[any](breakerSettings)); err != nil {
			return err
		}
	}
	return nil
}

// openDistributed adds replicas that share one breaker. In gobreaker v2.4.0, Execute holds the
// store's lock across the request, so the whole fleet has at most one request in flight. It also
// reads the state before it takes the lock, so concurrent calls overwrite each other's updates.
func openDistributed(f *fleet, s *trial.Server, n int) error {
	store := new(memoryStore)
	for range n {
		b, err := gobreaker.NewDistributedCircuitBreaker[any](store, breakerSettings)
		if err != nil {
			return err
		}
		if err := addBreaker(f, s, b); err != nil {
			return err
		}
	}
	return nil
}

// addBreaker adds a replica that sends each attempt through b. The retry loop has a jittered
// exponential backoff, and stops when b rejects an attempt.
func addBreaker(f *fleet, s *trial.Server, b breaker) error {
	send, err := f.connect(s, nil)
	if err != nil {
		return err
	}
	f.replicas = append(f.replicas, func(ctx context.Context) error {
		return peerclient.Backoff(ctx, retrySchedule, 2, func() error {
			_, err := b.Execute(func() (any, error) {
				// The timeout starts here, so waiting for the store's lock does not use it up.
				ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
				defer cancel()
				return nil, send(ctx)
			})
			if err != nil && (peerclient.Rejected(err) || !f.protocol.retryable(err)) {
				err = backoff.Permanent(err)
			}
			return err
		})
	})
	return nil
}

// A memoryStore is a gobreaker.SharedDataStore for one breaker. It has no latency, and its lock
// blocks instead of failing, which spares gobreaker a sleep of 500 ms whenever calls overlap.
type memoryStore struct {
	lock sync.Mutex // the lock that gobreaker takes

	mu   sync.Mutex // guards data, which gobreaker reads without the lock
	data []byte
}

func (m *memoryStore) Lock(string) error   { m.lock.Lock(); return nil }
func (m *memoryStore) Unlock(string) error { m.lock.Unlock(); return nil }

func (m *memoryStore) GetData(string) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.data, nil
}

func (m *memoryStore) SetData(_ string, data []byte) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.data = data
	return nil
}
