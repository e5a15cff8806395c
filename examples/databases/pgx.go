package main

import (
	"context"
	"errors"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// pgxOrders reads from PostgreSQL with pgx.
type pgxOrders struct {
	pool *pgxpool.Pool
	*guard
}

func newPGXOrders(ctx context.Context, cluster failover.Cluster, url string) (*pgxOrders, error) {
	config, err := pgxpool.ParseConfig(url)
	if err != nil {
		return nil, err
	}
	g, err := newGuard(cluster, "orders-pgx")
	if err != nil {
		return nil, err
	}
	config.MaxConns, config.ConnConfig.DialFunc = maxConns, g.Dial
	pool, err := pgxpool.NewWithConfig(ctx, config)
	return &pgxOrders{pool, g}, err
}

// Item returns what was ordered.
func (o *pgxOrders) Item(ctx context.Context, order int) (item string, err error) {
	err = o.do(ctx, func(ctx context.Context) error {
		err := o.pool.QueryRow(ctx, `SELECT item FROM orders WHERE id = $1`, order).Scan(&item)
		if errors.Is(err, pgx.ErrNoRows) {
			return retry.Permanent(breaker.Neutral(err)) // A missing row is not a failure of the database.
		}
		return err
	})
	return item, err
}
