package failovergrpc_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// renewingToken are credentials that call renew on their first use.
type renewingToken struct {
	renew func(context.Context) error
	uses  atomic.Int32
}

func (*renewingToken) RequireTransportSecurity() bool { return false }

func (r *renewingToken) GetRequestMetadata(ctx context.Context, _ ...string) (map[string]string, error) {
	if r.uses.Add(1) == 1 {
		return nil, r.renew(ctx)
	}
	return map[string]string{"authorization": "Bearer x"}, nil
}

func TestCallThatTimesOutInItsCredentials(t *testing.T) {
	const target = "passthrough:///a"
	for name, c := range map[string]struct {
		renew   func(context.Context) error
		retried bool
	}{
		"ignores the context": {func(context.Context) error { time.Sleep(2 * time.Second); return nil }, true},
		"gives up":            {func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() }, true},
		"gives up with a status": {func(ctx context.Context) error {
			<-ctx.Done()
			return status.Error(codes.Unauthenticated, "no token")
		}, true},
		"fails in time": {func(context.Context) error { return errors.New("wrong password") }, false},
	} {
		for _, entry := range []string{"Conn", "call option", "stream", "DialOptions", "interceptor"} {
			t.Run(name+"/"+entry, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) {
					var received atomic.Int32
					token := &renewingToken{renew: c.renew}
					credentials := grpc.WithPerRPCCredentials(token)
					if entry == "call option" {
						credentials = grpc.WithDefaultCallOptions(grpc.PerRPCCredentials(token))
					}
					opts := []grpc.DialOption{plaintext, credentials, delayingServer(t, time.Now(), func() { received.Add(1) })}
					s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}, opts, target)
					t.Cleanup(func() { _ = s.group.Close() })
					connect := func(more ...grpc.DialOption) testpb.TestServiceClient {
						conn, err := grpc.NewClient(target, append(more, opts...)...)
						if err != nil {
							t.Fatal(err)
						}
						t.Cleanup(func() { _ = conn.Close() })
						return testpb.NewTestServiceClient(conn)
					}

					ctx := failovergrpc.WithoutResend(bounded(t))
					var err error
					switch entry {
					case "stream":
						_, err = s.client.StreamingOutputCall(ctx, asks(1))
					case "DialOptions":
						_, err = connect(failovergrpc.DialOptions(s.group)...).EmptyCall(ctx, &testpb.Empty{})
					case "interceptor":
						_, err = connect(grpc.WithUnaryInterceptor(failovergrpc.UnaryClientInterceptor(s.group))).EmptyCall(ctx, &testpb.Empty{})
					default:
						_, err = s.client.EmptyCall(ctx, &testpb.Empty{})
					}
					if (err == nil) != c.retried {
						t.Errorf("the call ended with %v after %d attempts", err, token.uses.Load())
					}
					if n := received.Load(); n > 1 {
						t.Errorf("the server got the call %d times", n)
					}
				})
			})
		}
	}
}
