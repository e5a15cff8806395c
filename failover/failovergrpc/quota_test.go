package failovergrpc_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func limiter(t *testing.T, c quota.Config) (*quota.Limiter, failover.Config) {
	t.Helper()
	l, err := quota.New("vendor", c)
	if err != nil {
		t.Fatal(err)
	}
	return l, failover.Config{Quotas: []*quota.Limiter{l}}
}

// TestQuotaLearns checks that the limit is learned from response metadata, on streams too.
func TestQuotaLearns(t *testing.T) {
	for _, stream := range []bool{false, true} {
		a := newServer(t, func(ctx context.Context, _ int) error {
			return grpc.SetHeader(ctx, metadata.Pairs("x-ratelimit-limit", "100", "x-ratelimit-remaining", "70", "x-ratelimit-reset", "3000"))
		})
		l, c := limiter(t, quota.Config{})
		ended := make(chan struct{})
		c.Retry.Hooks.AttemptEnd = func(context.Context, retry.Attempt, error) { close(ended) }
		s := newSetup(t, c, nil, a.addr)
		if stream {
			st, err := s.client.FullDuplexCall(bounded(t))
			if err != nil {
				t.Fatal(err)
			}
			st.CloseSend()
			st.Recv()
		} else if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
			t.Fatal(err)
		}
		<-ended
		if x := l.Explain(); x.Limit.Count != 100 || x.Limit.Per != time.Hour {
			t.Errorf("stream %v: learned %+v", stream, x.Limit)
		}
	}
}

// TestQuotaRefused checks that this process rejects calls after the provider has rejected one.
func TestQuotaRefused(t *testing.T) {
	a := newServer(t, pushes(codes.ResourceExhausted, "60000"))
	l, c := limiter(t, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Minute}, MaxWait: -1})
	s := newSetup(t, c, nil, a.addr)
	for range 2 {
		_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
		wantCode(t, err, codes.ResourceExhausted)
	}
	if x := l.Explain(); x.Sums.Refused != 1 || x.Sums.Used != 1 || x.Paused < 50*time.Second {
		t.Errorf("%+v", x)
	}
	// A caller that cancels while it waits for the quota gets the matching status.
	l, c = limiter(t, quota.Config{Limit: quota.Limit{Count: 1, Per: time.Minute}})
	l.Allow()
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(10*time.Millisecond, cancel)
	_, err := newSetup(t, c, nil, a.addr).client.EmptyCall(ctx, &testpb.Empty{})
	if status.Code(err) != codes.Canceled {
		t.Errorf("got %v", err)
	}
}

// TestQuotaOfStreams checks that a stream holds its slot until it ends.
func TestQuotaOfStreams(t *testing.T) {
	a := newServer(t, func(ctx context.Context, _ int) error { return grpc.SendHeader(ctx, nil) })
	l, c := limiter(t, quota.Config{Limit: quota.Limit{Count: 1}, MaxWait: -1})
	answered := make(chan struct{})
	c.Retry.Hooks.AttemptEnd = func(context.Context, retry.Attempt, error) { close(answered) }
	s := newSetup(t, c, nil, a.addr)
	ctx, cancel := context.WithCancel(bounded(t))
	defer cancel()
	st, err := s.client.FullDuplexCall(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := st.Header(); err != nil {
		t.Fatal(err)
	}
	<-answered
	if l.Allow() {
		t.Error("another call may go while the stream is open")
	}
	st.CloseSend()
	for err == nil {
		_, err = st.Recv()
	}
	if !l.Allow() || l.Allow() {
		t.Errorf("not exactly one place is free after %v", err)
	}
}

// TestQuotaPerEndpoint checks that a call goes to the endpoint whose quota has capacity.
func TestQuotaPerEndpoint(t *testing.T) {
	a, b := newServer(t, pushes(codes.ResourceExhausted, "60000")), newServer(t, func(context.Context, int) error { return nil })
	limits := map[string]*quota.Limiter{}
	for _, addr := range []string{a.addr, b.addr} {
		limits[addr], _ = limiter(t, quota.Config{Limit: quota.Limit{Count: 100, Per: time.Second}})
	}
	limits[a.addr].Heard(quota.Status{Refused: true, RetryAfter: time.Minute})
	var c failover.Config
	c.QuotasOf = func(e failover.Endpoint) []*quota.Limiter { return []*quota.Limiter{limits[e.URL]} }
	s := newSetup(t, c, nil, a.addr, b.addr)
	for range 5 {
		if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
			t.Error(err)
		}
	}
	if n := limits[b.addr].Explain().Sums.Used; n != 5 {
		t.Errorf("%v calls go to the endpoint with room", n)
	}
}

// TestQuotaWithoutResponse checks that a call without a response does not end the quota's pause,
// while any status does.
func TestQuotaWithoutResponse(t *testing.T) {
	for _, answers := range []bool{false, true} {
		ctx, cancel := context.WithCancel(bounded(t))
		defer cancel()
		l, c := limiter(t, quota.Config{})
		a := newServer(t, func(ctx context.Context, _ int) error {
			l.Heard(quota.Status{Refused: true, RetryAfter: time.Minute, Took: time.Hour}) // another call, which went earlier
			if !answers {
				cancel()
				<-ctx.Done()
			}
			return status.Error(codes.NotFound, "as told")
		})
		_, err := newSetup(t, c, nil, a.addr).client.EmptyCall(ctx, &testpb.Empty{})
		if d := l.Explain().Paused; (d == 0) != answers {
			t.Errorf("after %v the quota pauses for %v", err, d)
		}
	}
}
