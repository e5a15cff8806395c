package strategy

import (
	"context"
	"fmt"

	"google.golang.org/grpc"
	_ "google.golang.org/grpc/balancer/leastrequest"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	_ "google.golang.org/grpc/xds" // has the outlier detection

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// balanced is one gRPC channel to all pods, with a load balancer and retries from the service
// config. The pod scenarios disable the optional retry throttling, because the values of gRFC A6's
// example would stop retries permanently when one of ten pods fails.
type balanced struct {
	conn *grpc.ClientConn
}

const balancedConfig = `{
	"loadBalancingConfig": [%s],
	"methodConfig": [{
		"name": [{}],
		"retryPolicy": {
			"maxAttempts": %d, "initialBackoff": "%gs", "maxBackoff": "%gs", "backoffMultiplier": 2,
			"retryableStatusCodes": ["UNAVAILABLE", "DEADLINE_EXCEEDED"]
		}
	}]
}`

// Each algorithm of the outlier detection is disabled unless the config names it.
const (
	outlierDetection = `{"outlier_detection_experimental": {
		"successRateEjection": {}, "failurePercentageEjection": {"enforcementPercentage": 100},
		"childPolicy": [{"round_robin": {}}]
	}}`
	outlierDetectionTuned = `{"outlier_detection_experimental": {
		"interval": "5s", "maxEjectionPercent": 50,
		"successRateEjection": {}, "failurePercentageEjection": {"enforcementPercentage": 100, "threshold": 40, "requestVolume": 2},
		"childPolicy": [{"round_robin": {}}]
	}}`
)

func newBalanced(balancer string) func(context.Context, Env) (Client, error) {
	return func(_ context.Context, e Env) (Client, error) {
		var pods resolver.State
		for _, at := range e.Endpoints {
			pods.Endpoints = append(pods.Endpoints, resolver.Endpoint{Addresses: []resolver.Address{{Addr: at.Addr}}})
		}
		r := manual.NewBuilderWithScheme("pods")
		r.InitialState(pods)
		conn, err := grpc.NewClient("pods:///backend", grpc.WithResolvers(r), testbed.Plaintext(),
			grpc.WithDefaultServiceConfig(fmt.Sprintf(balancedConfig, balancer, e.attempts(), baseDelay.Seconds(), maxDelay.Seconds())),
			grpc.WithStatsHandler(timeoutHandler{}))
		if err != nil {
			return nil, err
		}
		return &balanced{conn}, nil
	}
}

func (c *balanced) Call(ctx context.Context) error {
	return check(ctx, c.conn)
}

func (c *balanced) AdmitRatio() float64 { return 1 } // The balancers do not expose their state.
func (c *balanced) Close()              { _ = c.conn.Close() }
