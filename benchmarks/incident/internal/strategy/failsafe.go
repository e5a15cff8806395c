package strategy

import (
	"context"
	"errors"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/budget"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
)

// failsafeClient uses failsafe-go: retries with a budget, around a breaker for each endpoint. It
// wraps the whole call.
type failsafeClient struct {
	singleAttempt
	retries  failsafe.Executor[any]
	breakers []circuitbreaker.CircuitBreaker[any]
}

func newFailsafe(_ context.Context, e Env) (Client, error) {
	one, err := newSingleAttempt(e)
	c := &failsafeClient{singleAttempt: one}
	c.retries = failsafe.With(peerclient.Failsafe(e.schedule(0.5)).
		WithBudget(budget.New()).
		AbortOnErrors(circuitbreaker.ErrOpen).
		ReturnLastFailure().
		Build())
	for range e.Endpoints {
		c.breakers = append(c.breakers, circuitbreaker.NewBuilder[any]().
			WithFailureRateThreshold(.5, minCalls, breakerWindow).
			WithDelay(openFor).WithJitterFactor(.25).
			WithSuccessThreshold(3).
			Build())
	}
	return c, err
}

func (c *failsafeClient) Call(ctx context.Context) error {
	return c.retries.WithContext(ctx).RunWithExecution(func(x failsafe.Execution[any]) error {
		var err error
		for i := range c.breakers {
			at := c.next(x.Attempts() - 1 + i)
			err = failsafe.With(c.breakers[at]).Run(func() error { return c.once(ctx, at) })
			if !errors.Is(err, circuitbreaker.ErrOpen) {
				return err
			}
		}
		return err
	})
}

func (c *failsafeClient) AdmitRatio() float64 {
	if c.breakers[c.env.Preferred].IsClosed() {
		return 1
	}
	return 0
}
