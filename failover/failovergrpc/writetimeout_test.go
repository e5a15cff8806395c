package failovergrpc_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/retry"
)

// inClientShops runs a test with an AttemptTimeout of 1 s for each entrance of a client that has its
// own connection.
func inClientShops(t *testing.T, name string, test func(*testing.T, *shop)) {
	for _, e := range []entrance{throughRedirect, throughDialOptions, throughInterceptors} {
		inShop(t, name+"/"+string(e), e, func(t *testing.T, s *shop) {
			s.config.Retry.AttemptTimeout = time.Second
			test(t, s)
		})
	}
}

// orderLikeEtcd sends a call again if it times out before its deadline.
func orderLikeEtcd(ctx context.Context, conn grpc.ClientConnInterface) error {
	for {
		if err := order(ctx, conn, nil); status.Code(err) != codes.DeadlineExceeded || ctx.Err() != nil {
			return err
		}
	}
}

// slowOnce makes the first run end with err after a delay.
func slowOnce(delay time.Duration, err error) func(int32, grpc.ServerStream) error {
	return func(run int32, stream grpc.ServerStream) error {
		if run > 1 {
			return nil
		}
		select {
		case <-time.After(delay):
			return err
		case <-stream.Context().Done():
			return stream.Context().Err()
		}
	}
}

func TestSentWriteOutlastsTheAttemptTimeout(t *testing.T) {
	for name, tc := range map[string]struct {
		option grpc.DialOption
		delay  time.Duration
		code   codes.Code
	}{
		"a late success": {grpc.EmptyDialOption{}, 3 * time.Second, codes.OK},
		"a late status":  {grpc.EmptyDialOption{}, 3 * time.Second, codes.NotFound},
		"a late failure": {grpc.EmptyDialOption{}, 3 * time.Second, codes.Unavailable},
		"a hang":         {grpc.EmptyDialOption{}, time.Hour, codes.DeadlineExceeded},
		"WaitForReady":   {grpc.WithDefaultCallOptions(grpc.WaitForReady(true)), 3 * time.Second, codes.OK},
		"credentials":    {grpc.WithDefaultCallOptions(grpc.PerRPCCredentials(&renewingToken{renew: func(context.Context) error { return nil }})), 3 * time.Second, codes.OK},
		"a retryPolicy":  {withRetryPolicy(2, codes.Unavailable), 3 * time.Second, codes.OK},
	} {
		inClientShops(t, name, func(t *testing.T, s *shop) {
			s.serve(nil, slowOnce(tc.delay, status.Error(tc.code, "late")))
			s.wantRuns(orderLikeEtcd(bounded(t), s.connect(tc.option)), tc.code, 1)
		})
	}
	inClientShops(t, "the call's own timeout", func(t *testing.T, s *shop) {
		s.serve(nil, slowOnce(3*time.Second, nil))
		s.wantRuns(orderLikeEtcd(retry.WithAttemptTimeout(bounded(t), 2*time.Second), s.connect()), codes.OK, 1)
	})
	inClientShops(t, "the deadline of a service config", func(t *testing.T, s *shop) {
		s.serve(nil, slowOnce(3*time.Second, nil))
		conn := s.connect(grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "timeout": "10s"}]}`))
		s.wantRuns(orderLikeEtcd(t.Context(), conn), codes.OK, 1)
	})
	inClientShops(t, "without a deadline", func(t *testing.T, s *shop) {
		s.serve(nil, slowOnce(time.Hour, nil))
		s.wantRuns(orderLikeEtcd(context.WithoutCancel(t.Context()), s.connect()), codes.OK, 1)
	})
	inClientShops(t, "a cancellation", func(t *testing.T, s *shop) {
		s.serve(nil, slowOnce(time.Hour, nil))
		ctx, cancel := context.WithCancel(bounded(t))
		time.AfterFunc(3*time.Second, cancel)
		s.wantRuns(orderLikeEtcd(ctx, s.connect()), codes.Canceled, 1)
	})
	late := grpc.WithChainUnaryInterceptor(func(ctx context.Context, method string, args, reply any, cc *grpc.ClientConn, next grpc.UnaryInvoker, opts ...grpc.CallOption) error {
		<-ctx.Done()
		sending, cancel := context.WithCancel(context.WithoutCancel(ctx))
		time.AfterFunc(time.Millisecond, cancel)
		return next(sending, method, args, reply, cc, opts...)
	})
	inClientShops(t, "sent at the timeout", func(t *testing.T, s *shop) {
		s.serve(nil, slowOnce(time.Hour, nil))
		s.wantRuns(orderLikeEtcd(bounded(t), s.connect(late)), codes.DeadlineExceeded, 1)
	})
	inClientShops(t, "sent at the timeout, without a deadline", func(t *testing.T, s *shop) {
		s.serve(nil, slowOnce(time.Hour, nil))
		s.wantRuns(orderLikeEtcd(t.Context(), s.connect(late)), codes.Unknown, 1)
	})
}

func TestAttemptTimeoutStillHolds(t *testing.T) {
	inClientShops(t, "before the request is sent", func(t *testing.T, s *shop) {
		s.serve(nil, failsOnce(nil))
		first := true
		conn := s.connect(marking(func(ctx context.Context) context.Context {
			if first {
				first = false
				<-ctx.Done()
			}
			return ctx
		})...)
		s.wantRuns(order(bounded(t), conn, nil), codes.OK, 1)
	})
	inClientShops(t, "for a marked call", func(t *testing.T, s *shop) {
		s.serve(nil, slowOnce(time.Hour, nil))
		s.wantRuns(order(resendable(t), s.connect(), nil), codes.OK, 2)
	})
	for name, opts := range map[string][]grpc.DialOption{
		"for an interceptor's mark": marking(failovergrpc.WithResend),
		"for a retryPolicy":         {withRetryPolicy(2, codes.DeadlineExceeded)},
	} {
		for _, e := range []entrance{throughRedirect, throughDialOptions} {
			inShop(t, name+"/"+string(e), e, func(t *testing.T, s *shop) {
				s.config.Retry.AttemptTimeout = time.Second
				s.serve(nil, slowOnce(time.Hour, nil))
				s.wantRuns(order(bounded(t), s.connect(opts...), nil), codes.OK, 2)
			})
		}
	}
	inShop(t, "on a Conn", throughConn, func(t *testing.T, s *shop) {
		s.config.Retry.AttemptTimeout = time.Second
		s.serve(nil, slowOnce(3*time.Second, nil))
		s.wantRuns(order(bounded(t), s.connect(), nil), codes.DeadlineExceeded, 1)
	})
}

// New writes must leave an endpoint that hangs long before the first of them reaches its deadline.
func TestOutlastedTimeoutCountsAgainstTheEndpoint(t *testing.T) {
	for _, e := range []entrance{throughConn, throughRedirect} {
		inShop(t, string(e), e, func(t *testing.T, s *shop) {
			s.config.Retry.AttemptTimeout = time.Second
			s.config.Endpoints = []failover.Endpoint{{URL: "passthrough:///a"}, {URL: "passthrough:///b", Priority: 1}}
			from := time.Now().Add(3 * time.Second)
			s.serve(nil, func(_ int32, stream grpc.ServerStream) error {
				time.Sleep(5 * time.Millisecond)
				if metadata.ValueFromIncomingContext(stream.Context(), ":authority")[0] == "a" && time.Now().After(from) {
					<-stream.Context().Done()
				}
				return stream.Context().Err()
			})
			if failed := callFor(t, 18*time.Second, s.connect(), nil); failed > 25 {
				t.Errorf("%d of the 150 calls during the hang failed", failed)
			}
		})
	}
}

func TestWriteKeepsTheCredentialsOfItsCall(t *testing.T) {
	inClientShops(t, "unary", func(t *testing.T, s *shop) {
		s.serve(nil, func(_ int32, stream grpc.ServerStream) error {
			if metadata.ValueFromIncomingContext(stream.Context(), "authorization") == nil {
				return status.Error(codes.Unauthenticated, "no token")
			}
			return nil
		})
		token := new(renewingToken)
		token.uses.Store(1) // It needs no renewal.
		s.wantRuns(order(bounded(t), s.connect(grpc.WithDefaultCallOptions(grpc.PerRPCCredentials(token))), nil), codes.OK, 1)
	})
}
