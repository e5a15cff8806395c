package main

import (
	"context"
	"database/sql"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/stdlib"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// maxConns is the size of each client's connection pool.
const maxConns = 20

// sqlOrders reads from a database with database/sql. Only the dialing depends on the driver.
type sqlOrders struct {
	db *sql.DB
	*guard
}

func newSQLOrders(cluster failover.Cluster, url string) (*sqlOrders, error) {
	config, err := pgx.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	g, err := newGuard(cluster, "orders-sql")
	if err != nil {
		return nil, err
	}
	config.DialFunc = g.Dial
	db := stdlib.OpenDB(*config)
	db.SetMaxOpenConns(maxConns)
	db.SetMaxIdleConns(maxConns)
	return &sqlOrders{db, g}, nil
}

// Item returns what was ordered.
func (o *sqlOrders) Item(ctx context.Context, order int) (item string, err error) {
	err = o.do(ctx, func(ctx context.Context) error {
		err := o.db.QueryRowContext(ctx, `SELECT item FROM orders WHERE id = $1`, order).Scan(&item)
		if errors.Is(err, sql.ErrNoRows) {
			return retry.Permanent(breaker.Neutral(err)) // A missing row is not a failure of the database.
		}
		return err
	})
	return item, err
}
