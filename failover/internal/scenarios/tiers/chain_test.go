package tiers

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// An operation is a call to a service, or the handler of one.
type operation func(context.Context) error

// A hop starts a service of two pods, and returns a client of it.
type hop func(t *testing.T, name string, config failover.Config, handle operation) operation

var hops = map[string]hop{
	"HTTP":        httpHop(retryhttp.Internal),
	"public HTTP": httpHop(retryhttp.Handler),
	"gRPC":        grpcHop(retrygrpc.InternalUnaryServerInterceptor),
	"public gRPC": grpcHop(retrygrpc.UnaryServerInterceptor),
}

// inChains runs a test for each protocol, with three and with five services. newChain returns the first
// service's call. Only that service has a retry policy.
func inChains(t *testing.T, test func(t *testing.T, newChain func(retry.Policy, operation) operation)) {
	t.Helper()
	for name, hop := range hops {
		for _, services := range []int{3, 5} {
			t.Run(fmt.Sprint(name, ", ", services, " services"), func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					t.Cleanup(func() { time.Sleep(time.Minute) })
					test(t, func(first retry.Policy, call operation) operation {
						for n := services; n > 2; n-- {
							call = hop(t, fmt.Sprint("service", n), failover.Config{}, call)
						}
						return hop(t, "service2", failover.Config{Retry: first}, call)
					})
				})
			})
		}
	}
}

// The services in between take the first one's AttemptTimeout for a deadline. They must not forbid the
// retry for which it was set.
func TestAChainRepeatsALostRequestAfterAnAttemptTimeout(t *testing.T) {
	inChains(t, func(t *testing.T, newChain func(retry.Policy, operation) operation) {
		var requests atomic.Int32
		call := newChain(retry.Policy{AttemptTimeout: time.Second}, losesOneIn(20, &requests))
		if failed := failedCalls(300, 10*time.Second, call); failed > 2 {
			t.Errorf("%d calls have failed; about 15 requests were lost", failed)
		}
	})
}

func TestAChainOutlastsAPauseWithAnAttemptTimeout(t *testing.T) {
	inChains(t, func(t *testing.T, newChain func(retry.Policy, operation) operation) {
		begins := time.Now().Add(5 * time.Second)
		call := newChain(retry.Policy{AttemptTimeout: time.Second}, func(ctx context.Context) error {
			if time.Now().Before(begins) {
				return work(ctx, 10*time.Millisecond)
			}
			return work(ctx, max(time.Until(begins.Add(5*time.Second)), 0)+10*time.Millisecond)
		})
		if failed := failedCalls(300, 10*time.Second, call); failed > 20 {
			t.Errorf("%d of the 100 calls in the pause have failed", failed)
		}
	})
}

// Each server gives up a little before its client. That leaves the first service the more time, the
// longer the chain is, but too little for another attempt at a slow service.
func TestAChainRepeatsNothingJustBeforeItsDeadline(t *testing.T) {
	for _, deadline := range []time.Duration{300 * time.Millisecond, time.Second, 10 * time.Second} {
		t.Run(deadline.String(), func(t *testing.T) {
			inChains(t, func(t *testing.T, newChain func(retry.Policy, operation) operation) {
				var requests atomic.Int32
				failedCalls(100, deadline, newChain(retry.Policy{}, losesOneIn(20, &requests)))
				if n := requests.Load(); n != 100 {
					t.Errorf("100 calls have caused %d requests at the last service", n)
				}
			})
		})
	}
}

// A failure that comes late, but not for lack of time, leaves enough for another attempt.
func TestAChainRepeatsALateFailure(t *testing.T) {
	for name, hop := range hops {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				t.Cleanup(func() { time.Sleep(time.Minute) })
				var requests atomic.Int32
				database := hop(t, "database", failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, func(ctx context.Context) error {
					if requests.Add(1)%20 != 0 {
						return work(ctx, 10*time.Millisecond)
					}
					time.Sleep(800 * time.Millisecond)
					return status.Error(codes.Unavailable, "the database is busy")
				})
				if failed := failedCalls(100, time.Second, hop(t, "middle", failover.Config{}, database)); failed > 0 {
					t.Errorf("%d calls have failed", failed)
				}
			})
		})
	}
}

// losesOneIn returns a handler that counts its requests, and never completes one in n of them.
func losesOneIn(n int32, requests *atomic.Int32) operation {
	return func(ctx context.Context) error {
		if requests.Add(1)%n == 0 {
			return work(ctx, time.Hour)
		}
		return work(ctx, 10*time.Millisecond)
	}
}

// work takes some time. Like a real server, it needs a moment to notice the end of its context.
func work(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		time.Sleep(time.Millisecond)
		return ctx.Err()
	}
}

// failedCalls makes n calls, 20 a second, and returns how many have failed.
func failedCalls(n int, deadline time.Duration, call operation) int32 {
	var failed atomic.Int32
	var calls sync.WaitGroup
	for range n {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), deadline)
			defer cancel()
			if call(ctx) != nil {
				failed.Add(1)
			}
		})
		time.Sleep(50 * time.Millisecond)
	}
	calls.Wait()
	return failed.Load()
}

func newPods(t *testing.T, name, scheme string, config failover.Config) *failover.Group {
	t.Helper()
	config.Endpoints = []failover.Endpoint{{URL: scheme + "a", Internal: true}, {URL: scheme + "b", Internal: true}}
	config.Logger = slog.New(slog.DiscardHandler)
	g, err := failover.New(name, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return g
}

func httpHop(middleware func(http.Handler) http.Handler) hop {
	return func(t *testing.T, name string, config failover.Config, handle operation) operation {
		t.Helper()
		server := inMemory{middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if handle(r.Context()) != nil {
				w.WriteHeader(http.StatusBadGateway)
			}
		}))}
		client := &http.Client{Transport: failoverhttp.NewTransport(newPods(t, name, "http://", config), server)}
		return func(ctx context.Context) error {
			return testbed.Get(ctx, client, "http://"+name+"/")
		}
	}
}

// inMemory passes requests to a handler, without the values and the deadline of their contexts.
type inMemory struct{ handler http.Handler }

func (m inMemory) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, hangUp := context.WithCancel(context.Background())
	defer hangUp()
	arrived, w, done := req.Clone(ctx), httptest.NewRecorder(), make(chan struct{})
	arrived.Body = http.NoBody
	go func() {
		defer close(done)
		m.handler.ServeHTTP(w, arrived)
	}()
	select {
	case <-req.Context().Done():
		return nil, req.Context().Err()
	case <-done:
		resp := w.Result()
		resp.Request = req
		return resp, nil
	}
}

func grpcHop(interceptor grpc.UnaryServerInterceptor) hop {
	return func(t *testing.T, name string, config failover.Config, handle operation) operation {
		t.Helper()
		listener := bufconn.Listen(1 << 16)
		server := grpc.NewServer(grpc.UnaryInterceptor(interceptor))
		pb.RegisterHealthServer(server, healthServer{handle: handle})
		go server.Serve(listener)
		t.Cleanup(server.Stop)
		conn, err := failovergrpc.NewClient(newPods(t, name, "passthrough:///", config),
			grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) }))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		conn.Resend = func(string) bool { return true }
		return func(ctx context.Context) error {
			_, err := pb.NewHealthClient(conn).Check(ctx, &pb.HealthCheckRequest{})
			return err
		}
	}
}

// healthServer stands in for any gRPC service.
type healthServer struct {
	pb.UnimplementedHealthServer
	handle operation
}

func (s healthServer) Check(ctx context.Context, _ *pb.HealthCheckRequest) (*pb.HealthCheckResponse, error) {
	return &pb.HealthCheckResponse{}, s.handle(ctx)
}
