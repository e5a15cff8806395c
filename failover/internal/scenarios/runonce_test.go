package scenarios

import (
	"context"
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// errorTree is an error, and whether all its leaves are rejections.
type errorTree struct {
	err      error
	rejected bool
}

func drawError(t *rapid.T, depth int) errorTree {
	if depth == 0 || rapid.Bool().Draw(t, "leaf") {
		return rapid.SampledFrom([]errorTree{
			{&breaker.OpenError{Service: "ledger", Endpoint: "a"}, true},
			{&breaker.OpenError{Service: "ledger", Endpoint: "a", Source: inspect.SourceCluster, Outage: true}, true},
			{&quota.Error{Quota: "vendor", Cost: 1, Err: context.DeadlineExceeded}, true},
			{attempts.Abandoned(context.Canceled, &breaker.OpenError{}), true},
			{errors.New("failed"), false},
			{context.DeadlineExceeded, false},
			{&net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}, false},
			{&retry.Error{Attempts: 1, Err: errors.New("failed"), Stop: &breaker.OpenError{}}, false},
		}).Draw(t, "error")
	}
	a := drawError(t, depth-1)
	switch shape := rapid.IntRange(0, 3).Draw(t, "shape"); shape {
	case 0:
		return errorTree{fmt.Errorf("charged, but not booked: %w", a.err), a.rejected}
	case 1:
		return errorTree{errors.Join(a.err), a.rejected}
	default:
		b := drawError(t, depth-1)
		if shape == 2 {
			return errorTree{fmt.Errorf("%w and %w", a.err, b.err), a.rejected && b.rejected}
		}
		return errorTree{errors.Join(a.err, b.err), a.rejected && b.rejected}
	}
}

// MaxAttempts and Permanent limit how often a function runs, whatever its error wraps.
func TestRunsAreLimitedWhateverTheError(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		tree, permanent := drawError(r, 3), rapid.Bool().Draw(r, "permanent")
		if retry.NotSent(tree.err) != tree.rejected {
			r.Fatalf("NotSent is %v for: %v", !tree.rejected, tree.err)
		}
		policy := retry.Policy{MaxAttempts: rapid.IntRange(1, 3).Draw(r, "attempts")}
		failure, most := tree.err, policy.MaxAttempts
		if permanent {
			failure, most = retry.Permanent(failure), 1
		}
		entry := rapid.SampledFrom([]string{"group", "waiting group", "breaker", "retry"}).Draw(r, "entry point")
		c := failover.Config{Endpoints: grouptest.Named("a", "b", "c", "d", "e")[:rapid.IntRange(1, 5).Draw(r, "endpoints")], Retry: policy}
		for i := range c.Endpoints {
			c.Endpoints[i].Priority = rapid.IntRange(0, 2).Draw(r, "priority")
		}
		policy.KeepTrying = most == 1 && rapid.Bool().Draw(r, "keep trying")
		var err error
		runs := 0
		virtualtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			fn := func(context.Context) error { runs++; return failure }
			switch entry {
			case "retry":
				err = retry.Do(ctx, policy, fn)
			case "breaker":
				b := breaker.New("a", breaker.Config{})
				err = retry.Do(ctx, policy, func(ctx context.Context) error { return b.Do(ctx, fn) })
			case "waiting group":
				c.Queue.MaxWait = 10 * time.Second
				fallthrough
			default:
				err = grouptest.New(t, c).Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return fn(ctx) })
			}
		})
		// Attempts that could not connect are documented not to count, unless only one is allowed.
		if runs > most && (most == 1 || !errors.Is(tree.err, syscall.ECONNREFUSED)) || !errors.Is(err, tree.err) {
			r.Fatalf("the function ran %d times, where %d are allowed: %v", runs, most, err)
		}
		if entry != "retry" && retry.NotSent(err) {
			r.Fatalf("the function has run, but NotSent is true for: %v", err)
		}
	})
}

func TestReasonSurvivesTheDeadline(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		locked, runs := errors.New("the table is locked"), 0
		fn := func(ctx context.Context) error {
			if runs++; runs == 1 {
				return locked
			}
			return answerIn(ctx, time.Hour, nil)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		byRetry := retry.Do(ctx, retry.Policy{}, fn)
		runs = 0
		byGroup := doWithin(t.Context(), grouptest.New(t, failover.Config{Endpoints: grouptest.Named("a", "b")}), time.Second, func(ctx context.Context, _ failover.Endpoint) error { return fn(ctx) })
		for _, err := range []error{byRetry, byGroup} {
			if e, ok := errors.AsType[*retry.Error](err); !ok || e.Earlier != locked || !errors.Is(err, locked) || !errors.Is(e.Err, context.DeadlineExceeded) {
				t.Errorf("got %v", err)
			}
		}
	})
}
