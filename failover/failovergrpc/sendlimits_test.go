package failovergrpc_test

import (
	"context"
	"fmt"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

// inTrackedShops runs a test for each kind of call, and each entrance that has a stats handler.
func inTrackedShops(t *testing.T, name string, test func(*testing.T, *shop, *grpc.StreamDesc)) {
	for kind, desc := range callKinds {
		for _, e := range []entrance{throughConn, throughRedirect, throughDialOptions} {
			inShop(t, name+"/"+kind+"/"+string(e), e, func(t *testing.T, s *shop) { test(t, s, desc) })
		}
	}
}

func withRetryPolicy(maxAttempts int, code codes.Code) grpc.DialOption {
	return grpc.WithDefaultServiceConfig(fmt.Sprintf(`{"methodConfig": [{"name": [{}], "retryPolicy": {"maxAttempts": %d,
		"initialBackoff": "0.1s", "maxBackoff": "1s", "backoffMultiplier": 2, "retryableStatusCodes": [%d]}}]}`, maxAttempts, code))
}

func alwaysFails(code codes.Code) func(int32, grpc.ServerStream) error {
	return func(int32, grpc.ServerStream) error { return status.Error(code, "try again") }
}

// refuseAfterRunning starts a proxy that reports the crash of each handler as REFUSED_STREAM.
func (s *shop) refuseAfterRunning() {
	serve := func(c net.Conn) {
		defer c.Close()
		testserver.ServeRefusing(c, func() {
			s.runs.Add(1)
			time.Sleep(time.Millisecond) // The client has sent its message by then.
		})
	}
	go func() {
		for c, err := s.listener.Accept(); err == nil; c, err = s.listener.Accept() {
			go serve(c)
		}
	}()
}

func TestFalseRefusalsAreLimited(t *testing.T) {
	for name, tc := range map[string]struct {
		option grpc.DialOption
		most   int32
	}{
		"unmarked":            {grpc.EmptyDialOption{}, attempts.MaxDoubtfulRefusals},
		"WaitForReady":        {grpc.WithDefaultCallOptions(grpc.WaitForReady(true)), attempts.MaxDoubtfulRefusals},
		"a short retryPolicy": {withRetryPolicy(2, codes.Unavailable), attempts.MaxDoubtfulRefusals},
		"a long retryPolicy":  {withRetryPolicy(5, codes.Unavailable), 6}, // as with grpc-go
	} {
		for kind, desc := range callKinds {
			inEachShop(t, name+"/"+kind, func(t *testing.T, s *shop) {
				s.refuseAfterRunning()
				err := order(bounded(t), s.connect(tc.option), desc)
				if status.Code(err) != codes.Unavailable || s.runs.Load() > tc.most {
					t.Errorf("the call ran %d times and ended with %v; want at most %d times", s.runs.Load(), err, tc.most)
				}
			})
		}
	}
	inTrackedShops(t, "marked", func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
		s.refuseAfterRunning()
		if err := order(resendable(t), s.connect(), desc); s.runs.Load() <= attempts.MaxDoubtfulRefusals {
			t.Errorf("the call ended after only %d refusals: %v", s.runs.Load(), err)
		}
	})
}

func TestRetryPolicyHasItsCodesAndAttempts(t *testing.T) {
	for _, code := range []codes.Code{codes.Unavailable, codes.Aborted, codes.ResourceExhausted, codes.Internal} {
		for _, maxAttempts := range []int{2, 3, 5} {
			inTrackedShops(t, fmt.Sprint(code, maxAttempts), func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
				s.serve(desc, alwaysFails(code))
				s.wantRuns(order(bounded(t), s.connect(withRetryPolicy(maxAttempts, code)), desc), code, int32(maxAttempts))
			})
		}
	}
	inTrackedShops(t, "unsent attempts are free", func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
		s.opensAt = time.Now().Add(5 * time.Second)
		s.serve(desc, failsOnce(errStock))
		s.wantRetry(order(bounded(t), s.connect(withRetryPolicy(2, codes.Unavailable)), desc), true)
	})
	inTrackedShops(t, "a mark keeps its own retries", func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
		s.serve(desc, func(run int32, _ grpc.ServerStream) error { return says(codes.Unavailable, 3)(t.Context(), int(run)) })
		s.wantRuns(order(resendable(t), s.connect(withRetryPolicy(2, codes.Unavailable)), desc), codes.OK, 3)
	})
	for name, tc := range map[string]struct {
		mark func(context.Context) context.Context
		runs int32
	}{"WithResend": {failovergrpc.WithResend, 2}, "WithoutResend": {failovergrpc.WithoutResend, 1}} {
		inTrackedShops(t, "ABORTED and "+name, func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
			s.serve(desc, alwaysFails(codes.Aborted))
			s.wantRuns(order(tc.mark(bounded(t)), s.connect(withRetryPolicy(2, codes.Aborted)), desc), codes.Aborted, tc.runs)
		})
	}
	inShop(t, "RetryCode takes precedence", throughConn, func(t *testing.T, s *shop) {
		s.serve(nil, alwaysFails(codes.Aborted))
		conn := s.connect(withRetryPolicy(2, codes.Aborted)).(*failovergrpc.Conn)
		conn.RetryCode = func(codes.Code) bool { return false }
		s.wantRuns(order(bounded(t), conn, nil), codes.Aborted, 1)
	})
}
