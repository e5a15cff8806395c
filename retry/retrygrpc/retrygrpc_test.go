package retrygrpc_test

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

type attempt func(context.Context, grpc_health_v1.HealthClient, ...grpc.CallOption) error

var kinds = map[string]attempt{"call": check, "stream": watch}

func TestNumberTravels(t *testing.T) {
	for kind, try := range kinds {
		server := newTier(t, false, func(context.Context) error { return dead })
		client := server.client(t, false)
		ctx := metadata.AppendToOutgoingContext(t.Context(), "Grpc-Previous-Rpc-Attempts", "7", "k", "v")
		for n := range 2 {
			err := retry.Do(retry.WithPrevious(ctx, n), retry.Policy{MaxAttempts: 3, BaseDelay: -1}, func(ctx context.Context) error {
				return try(ctx, client)
			})
			if status.Code(err) != codes.Unavailable {
				t.Fatalf("%s: %v", kind, err)
			}
		}
		// For 0 nothing is sent, and the metadata stays as it was.
		if want := []int{7, 1, 2, 1, 2, 3}; !slices.Equal(server.arrived, want) {
			t.Errorf("%s: the server is told %v, want %v", kind, server.arrived, want)
		}
		for i, w := range server.words {
			if len(w) != 1 {
				t.Errorf("%s: attempt %d tells %q", kind, i, w)
			}
		}
	}
}

func TestServerReadsTheNumber(t *testing.T) {
	server := newTier(t, false, func(context.Context) error { return nil })
	client := server.client(t, true)
	for _, tc := range []struct {
		values []string
		want   int
	}{
		{nil, 0},
		{[]string{"2"}, 2},
		{[]string{"1", "3"}, 3}, // gRPC's own retries add theirs
		{[]string{"4711"}, 10},
		{[]string{"-1"}, 0},
		{[]string{"many"}, 0},
	} {
		ctx := t.Context()
		for _, v := range tc.values {
			ctx = metadata.AppendToOutgoingContext(ctx, "grpc-previous-rpc-attempts", v)
		}
		if err := check(ctx, client); err != nil {
			t.Fatal(err)
		}
		if got := server.arrived[len(server.arrived)-1]; got != tc.want {
			t.Errorf("%q is read as %d, want %d", tc.values, got, tc.want)
		}
	}
}

func TestServerDiscouragesTheClient(t *testing.T) {
	for kind, try := range kinds {
		for _, tc := range []struct {
			name       string
			err        error
			discourage bool
			want       []string
		}{
			{"success", nil, true, nil},
			{"failure", dead, false, nil},
			{"failure, and a retry is no use", dead, true, []string{"-1"}},
		} {
			server := newTier(t, false, func(ctx context.Context) error {
				if tc.discourage {
					retry.Discourage(ctx)
				}
				return tc.err
			})
			var trailer metadata.MD
			s := server.client(t, false)
			err := try(t.Context(), s, grpc.Trailer(&trailer))
			if got := trailer["grpc-retry-pushback-ms"]; !slices.Equal(got, tc.want) || status.Code(err) != status.Code(tc.err) {
				t.Errorf("%s, %s: the trailer is %q, want %q (%v)", kind, tc.name, got, tc.want, err)
			}
		}
	}
}

// TestGivingUpIsPassedOn checks that if a service has no budget left for a retry, its caller does
// not retry either, and passes that on to its own caller.
func TestGivingUpIsPassedOn(t *testing.T) {
	for kind, try := range kinds {
		back := newTier(t, true, func(context.Context) error { return dead })
		toBack := back.client(t, false)
		budget := retry.NewBudget(retry.BudgetConfig{Burst: -1, Ratio: -1})
		front := newTier(t, false, func(ctx context.Context) error {
			return retry.Do(ctx, retry.Policy{BaseDelay: -1, Budget: budget}, func(ctx context.Context) error { return try(ctx, toBack) })
		})
		toFront := front.client(t, false)
		ctx := retry.WithPrevious(t.Context(), 0)
		err := retry.Do(ctx, retry.Policy{BaseDelay: -1}, func(ctx context.Context) error { return try(ctx, toFront) })
		var e *retry.Error
		if !errors.As(err, &e) || e.Attempts != 1 || len(front.arrived) != 1 || len(back.arrived) != 1 {
			t.Errorf("%s: %v after %d and %d attempts; want one each", kind, err, len(front.arrived), len(back.arrived))
		}
		if !retry.Discouraged(ctx) {
			t.Errorf("%s: the word is not passed on", kind)
		}
	}
}

// TestTwoTiers has two tiers call a dead one. Plain retries would make nine attempts of each call.
func TestTwoTiers(t *testing.T) {
	run := func(bare bool, calls int) float64 {
		policy := func() retry.Policy {
			p := retry.Policy{MaxAttempts: 3, BaseDelay: -1}
			if !bare {
				p.Budget = retry.NewBudget(retry.BudgetConfig{Ratio: .1, Burst: 10})
			}
			return p
		}
		back := newTier(t, bare, func(context.Context) error { return dead })
		toBack, atFront := back.client(t, bare), policy()
		front := newTier(t, bare, func(ctx context.Context) error {
			return retry.Do(ctx, atFront, func(ctx context.Context) error { return check(ctx, toBack) })
		})
		toFront, atEdge := front.client(t, bare), policy()
		for range calls {
			err := retry.Do(t.Context(), atEdge, func(ctx context.Context) error { return check(ctx, toFront) })
			if err == nil {
				t.Fatal("a call succeeded")
			}
		}
		x := float64(len(back.arrived)) / float64(calls)
		t.Logf("plain %v: %d calls, %d and %d attempts at the tiers: %.3f x calls", bare, calls, len(front.arrived), len(back.arrived), x)
		return x
	}
	if x := run(true, 20); x != 9 {
		t.Errorf("plain retries make %v attempts of a call, want 9", x)
	}
	if x := run(false, 400); x > 1.21 {
		t.Errorf("%v attempts of a call, more than 1.21", x)
	}
}

func TestPushback(t *testing.T) {
	const never = -1
	for _, tc := range []struct {
		values []string
		wait   time.Duration // never: no second attempt
	}{
		{nil, 0},
		{[]string{"0"}, 0},
		{[]string{"1500"}, 1500 * time.Millisecond},
		{[]string{"2147483647"}, math.MaxInt32 * time.Millisecond}, // the most there is
		{[]string{"-1"}, never},
		{[]string{"2147483648"}, never},
		{[]string{"soon"}, never},
		{[]string{""}, never},
		{[]string{"1", "1"}, never},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			n, start := 0, time.Now()
			_ = retry.Do(t.Context(), retry.Policy{MaxAttempts: 2, BaseDelay: -1, MaxRetryAfter: math.MaxInt64}, func(context.Context) error {
				n++
				return retrygrpc.Pushback(errDown, metadata.MD{"grpc-retry-pushback-ms": tc.values})
			})
			if took := time.Since(start); (n == 1) != (tc.wait == never) || n == 2 && (took < tc.wait || took > tc.wait+tc.wait/4) {
				t.Errorf("%q: %d attempts in %v, want a wait of %v", tc.values, n, took, tc.wait)
			}
		})
	}
	for _, trailer := range []metadata.MD{nil, {"grpc-retry-pushback-ms": {"-1"}}} {
		if err := retrygrpc.Pushback(nil, trailer); err != nil {
			t.Errorf("success becomes %v", err)
		}
	}
	err := retrygrpc.Pushback(dead, metadata.MD{"grpc-retry-pushback-ms": {"-1"}})
	if s, ok := status.FromError(err); !ok || s.Code() != codes.Unavailable || !strings.Contains(s.Message(), "dead") {
		t.Errorf("the status of %v is %v", err, s)
	}
}

func TestOutgoing(t *testing.T) {
	ctx := metadata.AppendToOutgoingContext(t.Context(), "k", "v")
	if retrygrpc.Outgoing(ctx) != ctx {
		t.Error("a first attempt's context is changed")
	}
	out, _ := metadata.FromOutgoingContext(retrygrpc.Outgoing(retry.WithPrevious(ctx, 2)))
	if out.Len() != 2 || out.Get("k")[0] != "v" || !slices.Equal(out["grpc-previous-rpc-attempts"], []string{"2"}) {
		t.Errorf("sent %v", out)
	}
}

// The end of a stream is no error, whatever the trailer says.
func TestEndOfAStream(t *testing.T) {
	server := newTier(t, true, func(ctx context.Context) error {
		return grpc.SetTrailer(ctx, metadata.Pairs("grpc-retry-pushback-ms", "-1"))
	})
	s, err := server.client(t, false).Watch(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recv(); err != io.EOF {
		t.Errorf("it ends with %v", err)
	}
}

// TestDownstreamFault checks that a server whose own calls fail attributes that to its dependency,
// and that its client's breaker admits the next call.
func TestDownstreamFault(t *testing.T) {
	for kind, try := range kinds {
		for _, tc := range []struct {
			name  string
			below error // of the call that the server makes
			err   error // of the server
			want  bool
		}{
			{"its own fault", nil, dead, false},
			{"a fault below", dead, dead, true},
			{"a fault below that it can do without", dead, nil, false},
			{"a mistake of the client", dead, status.Error(codes.InvalidArgument, "no such invoice"), false},
		} {
			b := breaker.New(kind+tc.name, breaker.Config{})
			server := newTier(t, false, func(ctx context.Context) error {
				_ = b.Do(ctx, func(context.Context) error { return tc.below })
				return tc.err
			})
			var trailer metadata.MD
			client := breaker.New("server", breaker.Config{ConsecutiveFailures: 1})
			err := client.Do(t.Context(), func(ctx context.Context) error { return try(ctx, server.client(t, false), grpc.Trailer(&trailer)) })
			if got := retrygrpc.FaultBelow(trailer); got != tc.want || status.Code(err) != status.Code(tc.err) {
				t.Errorf("%s, %s: the fault is below: %v (%v)", kind, tc.name, got, err)
			}
			if open := client.State() == breaker.Open; open != (tc.err != nil && !tc.want) {
				t.Errorf("%s, %s: the client's breaker is %v", kind, tc.name, client.State())
			}
		}
	}
}

// TestServerEndsBeforeItsClient checks that a server's deadline is a little earlier than its
// client's, so that its response still arrives.
func TestServerEndsBeforeItsClient(t *testing.T) {
	for _, left := range []time.Duration{time.Minute, 0} {
		ctx := t.Context()
		if left > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, left)
			defer cancel()
		}
		client, limited := ctx.Deadline()
		_, err := retrygrpc.UnaryServerInterceptor(ctx, nil, nil, func(ctx context.Context, _ any) (any, error) {
			server, ok := ctx.Deadline()
			if early := client.Sub(server); ok != limited || ok && (early <= 0 || early > 50*time.Millisecond) {
				t.Errorf("with %v left it ends %v earlier (%v)", left, early, ok)
			}
			return nil, nil
		})
		if err != nil {
			t.Error(err)
		}
	}
}

func TestReadBecause(t *testing.T) {
	for value, want := range map[string][]string{
		"payments ledger, stock": {"payments", "ledger"}, "a%2C+b": {"a, b"}, "*": nil, "": nil, "%1B[2J": nil,
	} {
		if got := retrygrpc.ReadBecause(metadata.Pairs(retrygrpc.Because, value)); !slices.Equal(got, want) {
			t.Errorf("%q names %q, want %q", value, got, want)
		}
	}
	if got := retrygrpc.ReadBecause(nil); got != nil {
		t.Errorf("an empty trailer names %q", got)
	}
}

func TestReadWaited(t *testing.T) {
	for value, want := range map[string]time.Duration{"430": 430 * time.Millisecond, "430,20": 20 * time.Millisecond, "-1": 0, "soon": 0, "": 0, "99999999999999999999": 0} {
		if got := retrygrpc.ReadWaited(metadata.Pairs("murmuration-waited", value)); got != want {
			t.Errorf("%q is read as %v, want %v", value, got, want)
		}
	}
}
