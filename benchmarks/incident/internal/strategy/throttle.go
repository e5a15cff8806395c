package strategy

import (
	"context"
	"fmt"

	"github.com/sony/gobreaker/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// throttled uses grpc-go's retries and retry throttling, with the values of gRFC A6's example. It
// has a channel for each zone, because pick_first leaves an address only when its connection
// breaks.
type throttled struct {
	env      Env
	conns    []*grpc.ClientConn
	breakers []*gobreaker.CircuitBreaker[struct{}] // with zones only
}

const serviceConfig = `{
	"methodConfig": [{
		"name": [{}],
		"retryPolicy": {
			"maxAttempts": %d, "initialBackoff": "%gs", "maxBackoff": "%gs", "backoffMultiplier": 2,
			"retryableStatusCodes": ["UNAVAILABLE", "DEADLINE_EXCEEDED"]
		}
	}],
	"retryThrottling": {"maxTokens": 10, "tokenRatio": 0.1}
}`

func newThrottle(_ context.Context, e Env) (Client, error) {
	c := &throttled{env: e}
	config := fmt.Sprintf(serviceConfig, MaxAttempts, baseDelay.Seconds(), maxDelay.Seconds())
	for _, at := range e.Endpoints {
		conn, err := grpc.NewClient(at.Addr, testbed.Plaintext(),
			grpc.WithDefaultServiceConfig(config), grpc.WithStatsHandler(timeoutHandler{}))
		if err != nil {
			c.Close()
			return nil, err
		}
		c.conns = append(c.conns, conn)
	}
	if e.Zoned {
		c.breakers = newBreakers(len(e.Endpoints))
	}
	return c, nil
}

func (c *throttled) Call(ctx context.Context) error {
	attempt := func(at int) error { return check(ctx, c.conns[at]) }
	if c.breakers == nil {
		return attempt(c.env.Preferred)
	}
	return tryNearest(c.env.nearest, c.breakers, 0, attempt)
}

func (c *throttled) AdmitRatio() float64 {
	if c.breakers == nil {
		return 1
	}
	return admitRatio(c.breakers[c.env.Preferred])
}

func (c *throttled) Close() {
	for _, conn := range c.conns {
		_ = conn.Close()
	}
}

// timeoutHandler gives each attempt a timeout, through the context that TagRPC returns. grpc-go has
// no setting for that (gRFC A6's perAttemptRecvTimeout), so a call that hangs would never be
// retried.
type timeoutHandler struct {
	nopHandler
}

type cancelKey struct{}

func (timeoutHandler) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	recordAttempt(ctx)
	ctx, cancel := context.WithTimeout(ctx, AttemptTimeout)
	return context.WithValue(ctx, cancelKey{}, cancel)
}

func (timeoutHandler) HandleRPC(ctx context.Context, s stats.RPCStats) {
	if _, ok := s.(*stats.End); ok {
		ctx.Value(cancelKey{}).(context.CancelFunc)()
	}
}
