package retrygrpc_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestWhoseDeadline(t *testing.T) {
	for name, tc := range map[string]struct {
		client, server time.Duration // 0 means no timeout
		fromClient     bool
	}{
		"only the client's":                {10 * time.Second, 0, true},
		"only the server's":                {0, time.Second, false},
		"the server's is far shorter":      {10 * time.Second, 4 * time.Second, false},
		"the server's is a little shorter": {10 * time.Second, 6 * time.Second, true},
		"the server's is longer":           {10 * time.Second, time.Minute, true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				ctx := servedContext(t, tc.client, tc.server)
				deadline, limited := ctx.Deadline()
				if got := attempts.Of(ctx).IsClientDeadline(deadline); !limited || got != tc.fromClient {
					t.Errorf("has a deadline: %v; IsClientDeadline = %v, want %v", limited, got, tc.fromClient)
				}
			})
		})
	}
}

func optionalTimeout(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	if d == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, d)
}

// servedContext returns a handler's context. The server applies its timeout before our middleware.
func servedContext(t *testing.T, client, server time.Duration) context.Context {
	served := make(chan context.Context, 1)
	ctx, cancel := optionalTimeout(t.Context(), client)
	defer cancel()
	limit := func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
		ctx, end := optionalTimeout(ctx, server)
		defer end()
		return next(ctx, req)
	}
	s := newTier(t, false, func(ctx context.Context) error { served <- ctx; return nil }, limit)
	if err := check(ctx, s.client(t, true)); err != nil {
		t.Fatal(err)
	}
	return <-served
}

// abandon returns without an error when its context ends, as if the client had gone.
func abandon(ctx context.Context) error {
	<-ctx.Done()
	return nil
}

func TestLateSuccessBecomesDeadlineExceeded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		client := newTier(t, false, abandon).client(t, true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if err := check(ctx, client); status.Code(err) != codes.DeadlineExceeded || ctx.Err() != nil {
			t.Errorf("the call ends with %v, and its context with %v", err, ctx.Err())
		}

		ctx, cancel = context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		stream, err := client.Watch(ctx, &grpc_health_v1.HealthCheckRequest{})
		for err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.DeadlineExceeded || ctx.Err() != nil {
			t.Errorf("the stream ends with %v, and its context with %v", err, ctx.Err())
		}
	})
}

func TestOnlyAServerErrorMayBeLate(t *testing.T) {
	const cutoff = 950 * time.Millisecond // of a timeout of one second
	for code := codes.Canceled; code <= codes.Unauthenticated; code++ {
		late := codes.DeadlineExceeded
		if code == codes.Unavailable || code == codes.ResourceExhausted || code == codes.DataLoss {
			late = code
		}
		for takes, want := range map[time.Duration]codes.Code{cutoff - time.Millisecond: code, cutoff + time.Millisecond: late} {
			virtualtime.Test(t, func(t *testing.T) {
				client := newTier(t, false, func(context.Context) error {
					time.Sleep(takes)
					return status.Error(code, "the lookup has failed")
				}).client(t, true)
				for kind, call := range map[string]func(context.Context, grpc_health_v1.HealthClient, ...grpc.CallOption) error{"call": check, "stream": watch} {
					ctx, cancel := context.WithTimeout(t.Context(), time.Second)
					if err := call(ctx, client); status.Code(err) != want || ctx.Err() != nil {
						t.Errorf("%v after %v: the %s ends with %v, and its context with %v; want %v", code, takes, kind, err, ctx.Err(), want)
					}
					cancel()
				}
			})
		}
	}
}

// A handler may rightly succeed at the server's own deadline, for example in a long poll.
func TestOwnDeadlineIsLeftAlone(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		limit := func(ctx context.Context, req any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			ctx, end := context.WithTimeout(ctx, time.Second)
			defer end()
			return next(ctx, req)
		}
		client := newTier(t, false, abandon, limit).client(t, true)
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		began := time.Now()
		if err := check(ctx, client); err != nil || time.Since(began) != time.Second {
			t.Errorf("the call ends with %v after %v", err, time.Since(began))
		}
	})
}
