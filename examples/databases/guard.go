package main

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
)

// guard adds retries and an adaptive concurrency limit to the calls to one database. The cluster
// coordinates them with the other replicas, and can name the database as a root cause.
type guard struct {
	group *failover.Group
	connections
}

func newGuard(cluster failover.Cluster, service string) (*guard, error) {
	g, err := failover.New(service, failover.Config{
		Cluster:   cluster,
		Endpoints: []failover.Endpoint{{Name: "db"}}, // the server that the name currently resolves to
		Retry:     retry.Policy{AttemptTimeout: time.Second},
		Queue:     failover.QueueConfig{MaxWait: 10 * time.Second},
	})
	return &guard{group: g}, err
}

// do calls f until it succeeds or returns a permanent error. If recent attempts got no response, do
// first closes the open connections, because they may lead to a server that has been replaced.
//
// A write may have been committed in spite of an error, so mark its errors with retry.Permanent.
func (g *guard) do(ctx context.Context, f func(context.Context) error) error {
	return g.group.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
		if breaker.Renew(ctx) {
			g.Close()
		}
		return f(ctx)
	})
}
