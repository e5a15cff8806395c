package main

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
)

// maxOutage is how long statements wait for a writable server. It must cover the time from a crash
// to the end of the promotion, and a few seconds for the switch. If a promotion takes 30 s, set 40 s.
const maxOutage = 10 * time.Second

// database sends statements to the PostgreSQL server that the fleet has chosen.
type database struct {
	group *failover.Group
	// The pools are indexed by the endpoint's name. Checks have their own, so that an exhausted
	// pool does not look like a dead server.
	calls, checks map[string]*pgxpool.Pool
}

// open returns a database for endpoints whose URLs name one server each. It does not connect.
func open(ctx context.Context, cluster *gossip.Cluster, endpoints []failover.Endpoint) (_ *database, err error) {
	db := &database{calls: map[string]*pgxpool.Pool{}, checks: map[string]*pgxpool.Pool{}}
	defer func() {
		if err != nil {
			db.closePools()
		}
	}()
	for _, e := range endpoints {
		for _, pools := range []map[string]*pgxpool.Pool{db.calls, db.checks} {
			pool, err := newPool(ctx, e.URL)
			if err != nil {
				return nil, err
			}
			pools[e.Name] = pool
		}
	}
	db.group, err = failover.New("postgres", failover.Config{
		Cluster:       cluster,
		Endpoints:     endpoints,
		Retry:         retry.Policy{AttemptTimeout: time.Second}, // It must exceed your slowest statement.
		Queue:         failover.QueueConfig{MaxWait: maxOutage},
		ActivePassive: &failover.ActivePassive{HealthCheck: db.writable, CheckInterval: 500 * time.Millisecond},
		Hooks: failover.Hooks{Switched: func(a failover.Active) {
			slog.Info("switched", "endpoint", a.Endpoint, "reason", a.Reason)
			db.calls[a.Previous].Reset() // Statements in flight finish before their connections close.
		}},
	})
	return db, err
}

func newPool(ctx context.Context, url string) (*pgxpool.Pool, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	if config.ConnConfig.ConnectTimeout == 0 { // The pool goes on connecting after an attempt has ended.
		config.ConnConfig.ConnectTimeout = 2 * time.Second
	}
	return pgxpool.NewWithConfig(ctx, config)
}

// Close ends the calls that wait, and closes all connections.
func (db *database) Close() {
	_ = db.group.Close()
	db.closePools()
}

func (db *database) closePools() {
	for _, pools := range []map[string]*pgxpool.Pool{db.calls, db.checks} {
		for _, pool := range pools {
			pool.Close()
		}
	}
}

// writable is the health check. A ping would pass at a standby too.
func (db *database) writable(ctx context.Context, e failover.Endpoint) error {
	var standby, readOnly bool
	err := db.checks[e.Name].QueryRow(ctx, `SELECT pg_is_in_recovery(), current_setting('transaction_read_only')::bool`).Scan(&standby, &readOnly)
	switch {
	case err != nil:
		return err
	case standby:
		return failover.ErrStandby // A deposed primary has rejoined, and may be promoted again.
	case readOnly:
		return errors.New("the server is read-only")
	}
	return nil
}

// safety says whether a statement may take effect twice.
type safety bool

const (
	repeatable safety = true  // such as an INSERT with the client's key and ON CONFLICT DO NOTHING
	atMostOnce safety = false // such as an increment
)

// Exec runs one statement in its own transaction. If one that runs atMostOnce fails because its
// connection broke or timed out, it may or may not have been committed.
func (db *database) Exec(ctx context.Context, s safety, sql string, args ...any) error {
	return db.group.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
		conn, err := db.calls[e.Name].Acquire(ctx)
		if err != nil {
			return err // Nothing was sent.
		}
		defer conn.Release()
		_, err = conn.Exec(ctx, sql, args...)
		return classify(err, s, !conn.Conn().IsClosed())
	})
}

// classify tells the group whether an error counts against the server, and whether the statement may
// be sent again. An unmarked error means both. connected says that the connection is still open.
func classify(err error, s safety, connected bool) error {
	if err == nil {
		return nil
	}
	if e, ok := errors.AsType[*pgconn.PgError](err); ok {
		switch {
		case e.Code == "25006": // A read-only server has refused it.
			return err
		case e.Code == "40001", e.Code == "40P01": // It was rolled back after a conflict or a deadlock.
			return breaker.Neutral(err)
		case !serverFault(e.Code, connected): // It is wrong in itself, as with a duplicate key.
			return retry.Permanent(breaker.Neutral(err))
		}
	} else if connected && !interrupted(err) { // pgx has refused it, as with a bad argument.
		return retry.Permanent(breaker.Neutral(err))
	}
	// This needs pgx v5.13.0 or later. Before that, SafeToRetry could accept a statement that had been sent.
	if s == atMostOnce && !pgconn.SafeToRetry(err) {
		return retry.Permanent(err)
	}
	return err
}

// interrupted reports whether the attempt's context has ended. If that happens before the statement
// is sent, the connection stays open.
func interrupted(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// serverFault reports whether an SQLSTATE means a lost connection, exhausted resources, a shutdown,
// an I/O error or an internal error.
func serverFault(code string, connected bool) bool {
	if code == "53400" { // The statement has exceeded a limit such as temp_file_limit.
		return false
	}
	if strings.HasPrefix(code, "08") { // On an open connection it means a malformed request, or a foreign server.
		return !connected
	}
	for _, class := range []string{"53", "57P", "58", "XX"} {
		if strings.HasPrefix(code, class) {
			return true
		}
	}
	return false
}
