package shedding

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/adaptivethrottler"
	"github.com/failsafe-go/failsafe-go/budget"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/benchmarks/internal/peerclient"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/sheddingworlds"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// schedule has as many attempts as a group, and delays that fit the shortest deadline.
var schedule = peerclient.Retries{Attempts: 5, BaseDelay: 25 * time.Millisecond, MaxDelay: time.Second, Jitter: 0.5}

// failsafeFleet returns replicas with failsafe-go's retries and its default budget. With throttles, each also
// has the default adaptive throttler, whose rejections are not retried.
func failsafeFleet(size int, throttles bool) sheddingworlds.Fleet {
	return func(_ testing.TB, _ string, server *sheddingworlds.Server) (replicas []sheddingworlds.Client) {
		send := calltest.Request(server, http.MethodGet)
		for range size {
			policies := []failsafe.Policy[any]{peerclient.Failsafe(schedule).WithBudget(budget.New()).Build()}
			if throttles { // It is the outer policy, so it sees only the calls that retries have not saved.
				policies = append([]failsafe.Policy[any]{adaptivethrottler.NewWithDefaults[any]()}, policies...)
			}
			executor := failsafe.With(policies...)
			replicas = append(replicas, func(ctx context.Context) error {
				return executor.WithContext(ctx).Run(func() error { return send(ctx) })
			})
		}
		return replicas
	}
}

// serviceConfig throttles retries with the values of the example in gRFC A6.
const serviceConfig = `{
	"methodConfig": [{
		"name": [{}],
		"retryPolicy": {
			"maxAttempts": %d, "initialBackoff": "%gs", "maxBackoff": "%gs", "backoffMultiplier": 2,
			"retryableStatusCodes": ["UNAVAILABLE"]
		}
	}],
	"retryThrottling": {"maxTokens": 10, "tokenRatio": 0.1}
}`

// grpcFleet returns replicas with grpc-go's retries and retry throttling, on connections in memory.
func grpcFleet(size int) sheddingworlds.Fleet {
	config := fmt.Sprintf(serviceConfig, schedule.Attempts, schedule.BaseDelay.Seconds(), schedule.MaxDelay.Seconds())
	return func(t testing.TB, _ string, server *sheddingworlds.Server) (replicas []sheddingworlds.Client) {
		dialer := serveGRPC(t, server)
		for range size {
			conn, err := grpc.NewClient("passthrough:///server", testbed.Plaintext(), dialer, grpc.WithDefaultServiceConfig(config))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = conn.Close() })
			replicas = append(replicas, func(ctx context.Context) error {
				_, err := healthpb.NewHealthClient(conn).Check(ctx, new(healthpb.HealthCheckRequest))
				return err
			})
		}
		return replicas
	}
}

// serveGRPC starts a gRPC server for the model, and returns the option that dials it.
func serveGRPC(t testing.TB, model *sheddingworlds.Server) grpc.DialOption {
	listener := bufconn.Listen(1 << 12)
	server := grpc.NewServer(grpc.WaitForHandlers(true))
	healthpb.RegisterHealthServer(server, grpcService{model: model})
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(server.Stop)
	return grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) })
}

// grpcService uses the health service as a method that needs no generated code.
type grpcService struct {
	healthpb.UnimplementedHealthServer
	model *sheddingworlds.Server
}

func (s grpcService) Check(ctx context.Context, _ *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	served, err := s.model.Handle(ctx)
	if err != nil {
		return nil, status.FromContextError(err).Err()
	}
	if !served {
		return nil, status.Error(codes.Unavailable, "the server has rejected the request")
	}
	return new(healthpb.HealthCheckResponse), nil
}
