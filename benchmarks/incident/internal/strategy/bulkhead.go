package strategy

import (
	"context"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/bulkhead"
)

// bulkheadCalls is tuned to the default fleet and server. It is the largest limit with which a
// server at half its capacity serves the requests of 30 members within the attempt timeout.
const bulkheadCalls = 3

// bulkheadClient adds a fixed concurrency limit to failsafeClient. A call waits for a slot as long
// as it has time for an attempt.
type bulkheadClient struct {
	Client
	limit failsafe.Executor[any]
}

func newBulkhead(ctx context.Context, e Env) (Client, error) {
	c, err := newFailsafe(ctx, e)
	limit := bulkhead.NewBuilder[any](bulkheadCalls).WithMaxWaitTime(Deadline - AttemptTimeout).Build()
	return &bulkheadClient{c, failsafe.With(limit)}, err
}

func (c *bulkheadClient) Call(ctx context.Context) error {
	return c.limit.WithContext(ctx).Run(func() error { return c.Client.Call(ctx) })
}
