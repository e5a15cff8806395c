//go:build linux

package main

import (
	"context"
	"errors"
	"strconv"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
)

const (
	keyCount = 100 // distinct keys that requests read
	poolSize = 4   // database connections of each leaf

	// The table has no unique key, so that duplicates can be counted. The function stands for an
	// expensive query: it computes for 7 ms, without counting the gaps in which it is not running.
	// A table scan would make the cost of a miss depend on the speed of the machine.
	schema = `
		CREATE TABLE bookings (key bigint);
		CREATE FUNCTION price(key bigint) RETURNS bigint LANGUAGE plpgsql AS $$
		DECLARE
			remaining interval := '7 ms';
			previous timestamptz := clock_timestamp();
			latest timestamptz;
		BEGIN
			WHILE remaining > '0' LOOP
				latest := clock_timestamp();
				remaining := remaining - least(latest - previous, '50 us');
				previous := latest;
			END LOOP;
			RETURN key;
		END $$`
	readQuery  = `SELECT price($1)`
	writeQuery = `INSERT INTO bookings VALUES ($1)`
)

// A lookAside is a leaf's client of the cache and the database. Its pool has fixed connections,
// so that the harness knows which database processes to limit.
type lookAside struct {
	cache    *redis.Client
	pool     chan *pgx.Conn
	backends []int
}

func connectLookAside(ctx context.Context, cacheAddr, databaseURL string) (*lookAside, error) {
	l := &lookAside{cache: connectCache(cacheAddr), pool: make(chan *pgx.Conn, poolSize)}
	for range poolSize {
		conn, err := pgx.Connect(ctx, databaseURL)
		if err != nil {
			return nil, err
		}
		// A backend's first query is more expensive than later ones.
		if _, err := conn.Exec(ctx, readQuery, 0); err != nil {
			return nil, err
		}
		l.pool <- conn
		l.backends = append(l.backends, int(conn.PgConn().PID()))
	}
	return l, l.cache.Ping(ctx).Err()
}

// connectCache returns a client without timeouts, which would expire while a leaf is stopped.
func connectCache(addr string) *redis.Client {
	return redis.NewClient(&redis.Options{Addr: addr, Protocol: 2, ReadTimeout: -1, WriteTimeout: -1})
}

func cacheKey(key int64) string { return strconv.FormatInt(key, 10) }

// call serves a request. It neither cancels queries nor merges concurrent misses of one key.
func (l *lookAside) call(ctx context.Context, method string, key int64) error {
	if method == writeMethod {
		conn := <-l.pool
		_, err := conn.Exec(context.WithoutCancel(ctx), writeQuery, key)
		l.pool <- conn
		return err
	}
	if err := l.cache.Get(ctx, cacheKey(key)).Err(); !errors.Is(err, redis.Nil) {
		return err
	}
	ctx = context.WithoutCancel(ctx)
	var value int64
	conn := <-l.pool
	err := conn.QueryRow(ctx, readQuery, key).Scan(&value)
	l.pool <- conn
	if err != nil {
		return err
	}
	return l.cache.Set(ctx, cacheKey(key), value, 0).Err()
}
