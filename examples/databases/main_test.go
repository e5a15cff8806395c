//go:build unix

package main

import (
	"context"
	"database/sql"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/redis/go-redis/v9"
)

// pair is a server and its replacement. New connections go to the current one, as with a DNS name.
type pair struct {
	old, next *server
	replaced  atomic.Bool
}

func (p *pair) dial(ctx context.Context, network, _ string) (net.Conn, error) {
	addr := p.old.addr
	if p.replaced.Load() {
		addr = p.next.addr
	}
	return (&net.Dialer{}).DialContext(ctx, network, addr)
}

func postgres(t *testing.T) *pair {
	p := &pair{old: startPostgres(t), next: startPostgres(t)}
	for _, s := range []*server{p.old, p.next} {
		eventually(t, func(ctx context.Context) error {
			c, err := pgx.Connect(ctx, s.url("postgres://app@%s/postgres"))
			if err != nil {
				return err
			}
			defer func() { _ = c.Close(ctx) }()
			_, err = c.Exec(ctx, `CREATE TABLE IF NOT EXISTS orders (id int PRIMARY KEY, item text); INSERT INTO orders VALUES (7, 'tea') ON CONFLICT DO NOTHING`)
			return err
		})
	}
	return p
}

func TestDatabaseSQL(t *testing.T) {
	p := postgres(t)
	o, err := newSQLOrders(nil, p.old.url("postgres://app@%s/postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = o.db.Close() }()
	o.dial = p.dial
	p.fail(t, o, sql.ErrNoRows)
}

func TestPGX(t *testing.T) {
	p := postgres(t)
	o, err := newPGXOrders(t.Context(), nil, p.old.url("postgres://app@%s/postgres"))
	if err != nil {
		t.Fatal(err)
	}
	defer o.pool.Close()
	o.dial = p.dial
	p.fail(t, o, pgx.ErrNoRows)
}

func TestRedis(t *testing.T) {
	p := &pair{old: startRedis(t), next: startRedis(t)}
	for _, s := range []*server{p.old, p.next} {
		c := redis.NewClient(&redis.Options{Addr: s.addr})
		eventually(t, func(ctx context.Context) error { return c.HSet(ctx, "orders", "7", "tea").Err() })
		_ = c.Close()
	}
	o, err := newRedisOrders(nil, p.old.url("redis://%s"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = o.client.Close() }()
	o.dial = p.dial
	p.fail(t, o, redis.Nil)
}

// fail replaces the server without closing its 20 open connections, and counts the failed calls.
func (p *pair) fail(t *testing.T, o orders, missing error) {
	t.Helper()
	var warm sync.WaitGroup
	for range 20 * maxConns { // Concurrent calls open many connections.
		warm.Go(func() {
			if item, err := o.Item(t.Context(), 7); item != "tea" {
				t.Errorf("got %q, %v", item, err)
			}
		})
	}
	warm.Wait()
	if _, err := o.Item(t.Context(), 8); !errors.Is(err, missing) {
		t.Errorf("an order that does not exist: %v", err)
	}

	p.old.signal(syscall.SIGSTOP)
	p.replaced.Store(true)
	const every, calls = 100 * time.Millisecond, 150
	var failed, late atomic.Int64
	var all sync.WaitGroup
	for i := range calls {
		time.Sleep(every)
		all.Go(func() {
			if _, err := o.Item(t.Context(), 7); err != nil {
				if failed.Add(1); i > calls/2 {
					late.Add(1)
				}
				t.Logf("after %v: %v", time.Duration(i)*every, err)
			}
		})
	}
	all.Wait()
	t.Logf("%d of %d calls failed", failed.Load(), calls)
	if late.Load() > 0 || failed.Load() > calls/10 {
		t.Errorf("%d calls failed, %d of them more than %v after the server had been replaced", failed.Load(), late.Load(), calls/2*every)
	}
}
