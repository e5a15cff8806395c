package combinations

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// This file has the clients that call a function, through Group.Do or retry.Do.

var errPanic = errors.New("the program has panicked")

// openPolicy creates the parts that a program without a group combines by itself.
func (c *client) openPolicy(d dice) {
	budget := c.config.Budget
	budget.Service = c.name
	budget.Cluster = c.r.cluster
	c.policy = c.config.Retry
	c.policy.Budget = retry.NewBudget(budget)
	c.policy.KeepTrying = d.chance(.3)

	config := c.config.Breaker
	config.Service = c.name
	config.Cluster = c.r.cluster
	c.breaker = breaker.New(c.servers[0].addr, config)
	c.onClose(c.breaker.Close)
}

// attemptFunc makes one attempt at a server, and returns the id of the call.
type attemptFunc func(context.Context, *server) (uint64, error)

func (c *client) sendFunc(ctx context.Context, x *call, d dice) (err error) {
	panics := false
	if !x.mayRepeat() {
		ctx = retry.WithoutHedge(ctx)
		panics = !x.nested && d.chance(.05)
	}
	defer func() {
		switch p := recover(); p {
		case nil:
		case errPanic:
			err = errPanic
		default:
			panic(p)
		}
	}()

	var running atomic.Int64
	attempt := func(ctx context.Context, srv *server) (uint64, error) {
		running.Add(1)
		defer running.Add(-1)
		err := srv.serveFunc(ctx, x)
		switch {
		case err == nil:
			return x.id, nil
		case panics:
			panic(errPanic)
		case x.mayRepeat():
			return 0, x.fail(err)
		}
		return 0, retry.Permanent(x.fail(err))
	}
	do := c.doWithGroup
	if c.entry == retryDo {
		do = c.doWithPolicy
	}
	got, err := do(ctx, attempt)
	if err == nil && got != x.id {
		c.w.violate("response", "%v has returned the value %d", x, got)
	}
	if running.Load() != 0 {
		c.w.violate("running", "%v has returned before its function", x)
	}
	return err
}

func (c *client) doWithGroup(ctx context.Context, attempt attemptFunc) (uint64, error) {
	return failover.Value(ctx, c.group.Route(routeOf(ctx)), func(ctx context.Context, e failover.Endpoint) (uint64, error) {
		return attempt(ctx, c.w.serverOf(e))
	})
}

func (c *client) doWithPolicy(ctx context.Context, attempt attemptFunc) (uint64, error) {
	return retry.Value(ctx, c.policy, func(ctx context.Context) (uint64, error) {
		held, err := quota.Begin(ctx, c.config.Quotas...)
		if err != nil {
			return 0, err
		}
		defer held.End()
		var id uint64
		err = c.breaker.Do(ctx, func(ctx context.Context) (err error) {
			id, err = attempt(ctx, c.servers[0])
			return err
		})
		return id, err
	})
}
