package failovergrpc_test

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// withSlowPolicy returns a retryPolicy whose delays double from a second.
func withSlowPolicy(maxAttempts int, code codes.Code) grpc.DialOption {
	return grpc.WithDefaultServiceConfig(fmt.Sprintf(`{"methodConfig": [{"name": [{}], "retryPolicy": {"maxAttempts": %d,
		"initialBackoff": "1s", "maxBackoff": "10s", "backoffMultiplier": 2, "retryableStatusCodes": [%d]}}]}`, maxAttempts, code))
}

// failsFor returns the code in all runs within the given time from now.
func failsFor(d time.Duration, code codes.Code) func(int32, grpc.ServerStream) error {
	end := time.Now().Add(d)
	return func(int32, grpc.ServerStream) error {
		if time.Now().Before(end) {
			return status.Error(code, "try again")
		}
		return nil
	}
}

func endsIn(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// A Conn has two endpoints in these tests, and both fail. DialOptions has one.
func TestRetryPolicyOutlastsAnOutage(t *testing.T) {
	for _, code := range []codes.Code{codes.Unavailable, codes.Aborted, codes.Internal, codes.ResourceExhausted} {
		inTrackedShops(t, code.String(), func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
			s.serve(desc, failsFor(2900*time.Millisecond, code))
			s.wantRuns(order(endsIn(t, 20*time.Second), s.connect(withSlowPolicy(3, code)), desc), codes.OK, 3)
		})
	}
	for _, code := range []codes.Code{codes.Unavailable, codes.Aborted} {
		inShop(t, "a second round of both endpoints/"+code.String(), throughConn, func(t *testing.T, s *shop) {
			s.serve(nil, failsFor(6900*time.Millisecond, code))
			s.wantRuns(order(endsIn(t, 20*time.Second), s.connect(withSlowPolicy(4, code)), nil), codes.OK, 4)
		})
	}
	inTrackedShops(t, "a short deadline", func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
		s.serve(desc, failsFor(700*time.Millisecond, codes.Unavailable))
		if err := order(endsIn(t, 1500*time.Millisecond), s.connect(withSlowPolicy(3, codes.Unavailable)), desc); err != nil {
			t.Error(err)
		}
	})
	inTrackedShops(t, "a marked call with a code of the policy", func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
		s.serve(desc, failsFor(2900*time.Millisecond, codes.Aborted))
		s.wantRuns(order(resendable(t), s.connect(withSlowPolicy(3, codes.Aborted)), desc), codes.OK, 3)
	})
}

func TestRetryPolicyDoesNotDelayOtherRetries(t *testing.T) {
	unavailable := status.Error(codes.Unavailable, "try again")
	wantPrompt := func(ctx context.Context, s *shop, desc *grpc.StreamDesc) {
		began := time.Now()
		s.wantRuns(order(ctx, s.connect(withSlowPolicy(3, codes.Unavailable)), desc), codes.OK, 2)
		if took := time.Since(began); took >= 800*time.Millisecond {
			s.t.Errorf("the call took %v; want less than the policy's shortest delay", took)
		}
	}
	inShop(t, "another endpoint", throughConn, func(t *testing.T, s *shop) {
		s.serve(nil, failsOnce(unavailable))
		wantPrompt(bounded(t), s, nil)
	})
	inTrackedShops(t, "a marked call", func(t *testing.T, s *shop, desc *grpc.StreamDesc) {
		s.serve(desc, failsOnce(unavailable))
		wantPrompt(resendable(t), s, desc)
	})
	inShop(t, "a pushback", throughDialOptions, func(t *testing.T, s *shop) {
		s.serve(nil, func(run int32, stream grpc.ServerStream) error {
			stream.SetTrailer(metadata.Pairs("grpc-retry-pushback-ms", "20"))
			return failsOnce(unavailable)(run, stream)
		})
		wantPrompt(bounded(t), s, nil)
	})
}

// grpc-go would make the third attempt of these calls after 2.4 s at the earliest, and so lose none.
func TestRetryPolicyLosesNoCallAtAnyRate(t *testing.T) {
	for _, e := range []entrance{throughConn, throughDialOptions} {
		for _, interval := range []time.Duration{time.Second, 200 * time.Millisecond, 20 * time.Millisecond} {
			inShop(t, fmt.Sprint(e, "/", interval), e, func(t *testing.T, s *shop) {
				s.serve(nil, failsFor(2300*time.Millisecond, codes.Unavailable))
				conn := s.connect(withSlowPolicy(3, codes.Unavailable))
				var calls sync.WaitGroup
				var lost atomic.Int32
				for range 4 * time.Second / interval {
					calls.Go(func() {
						if order(endsIn(t, 20*time.Second), conn, nil) != nil {
							lost.Add(1)
						}
					})
					time.Sleep(interval)
				}
				calls.Wait()
				if n := lost.Load(); n > 0 {
					t.Errorf("%d calls have failed", n)
				}
			})
		}
	}
}
