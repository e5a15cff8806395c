//go:build linux

package main

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// connectStorage returns the dependency of a leaf that calls the database, and the provider if there
// is one, through groups.
func (m *memberPod) connectStorage(ctx context.Context) (dependency, error) {
	l, err := connectLookAside(ctx, m.Cache, m.Database)
	if err != nil {
		return nil, err
	}
	m.status.Backends = l.backends
	if m.Unguarded {
		return l.call, nil
	}
	group, err := m.newGroup(database.String(), failover.Endpoint{Name: "primary", URL: m.Database})
	if err != nil {
		return nil, err
	}
	storage := guardedStorage{l, group}
	if m.Provider == "" {
		return storage.call, nil
	}
	group, err = m.newGroup(providerName, failover.Endpoint{URL: "http://" + m.Provider})
	if err != nil {
		return nil, err
	}
	callProvider := remoteHTTP(failoverhttp.NewTransport(group, newHTTPTransport()), m.Provider)
	return func(ctx context.Context, method string, key int64) error {
		if err := callProvider(ctx, method, key); err != nil {
			return err
		}
		return storage.call(ctx, method, key)
	}, nil
}

// A guardedStorage is a lookAside whose queries go through a group.
type guardedStorage struct {
	*lookAside
	group *failover.Group
}

func (s guardedStorage) call(ctx context.Context, method string, key int64) error {
	if method == writeMethod {
		return s.query(retry.WithMaxAttempts(ctx, 1), func(ctx context.Context, conn *pgx.Conn) error {
			_, err := conn.Exec(ctx, writeQuery, key)
			return err
		})
	}
	if err := s.cache.Get(ctx, cacheKey(key)).Err(); !errors.Is(err, redis.Nil) {
		return err
	}
	return s.query(ctx, func(ctx context.Context, conn *pgx.Conn) error {
		var value int64
		if err := conn.QueryRow(ctx, readQuery, key).Scan(&value); err != nil {
			return err
		}
		return s.cache.Set(ctx, cacheKey(key), value, 0).Err()
	})
}

// query runs fn with a connection. An attempt returns when its context ends, but leaves fn running,
// because pgx would close the connection, and the harness must know the database's processes.
func (s guardedStorage) query(ctx context.Context, fn func(context.Context, *pgx.Conn) error) error {
	return s.group.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
		var conn *pgx.Conn
		select {
		case conn = <-s.pool:
		case <-ctx.Done():
			return ctx.Err()
		}
		done := make(chan error, 1)
		detached := context.WithoutCancel(ctx)
		go func() {
			done <- fn(detached, conn)
			s.pool <- conn
		}()
		select {
		case err := <-done:
			return err
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}
