package attempts

import (
	"context"
	"testing"

	"github.com/murmuration-go/murmuration/internal/base/clock"
)

func TestNumber(t *testing.T) {
	ctx := context.Background()
	if n := Of(ctx).Number(); n != 1 {
		t.Errorf("a bare context is of attempt %d", n)
	}
	if n := Of(nth(nth(ctx, 2), 3)).Number(); n != 3 {
		t.Errorf("got attempt %d, want 3", n)
	}
}

// A call made within a hedge is not a hedge itself, but may have one of its own.
func TestNestedHedge(t *testing.T) {
	ctx := context.Background()
	if IsHedge(nth(ctx, 2), ctx) || !IsHedge(nth(WithHedge(ctx), 2), ctx) {
		t.Error("a hedge is not told from a retry")
	}
	inner := WithHedge(ctx)
	if IsHedge(nth(inner, 2), inner) {
		t.Error("a retry within a hedge is taken for a hedge")
	}
	if !IsHedge(WithHedge(inner), inner) {
		t.Error("a hedge within a hedge is taken for a retry")
	}
}

func nth(ctx context.Context, n int) context.Context {
	ctx, _ = Of(ctx).Begin(ctx, ctx, n, 0, clock.Now())
	return ctx
}

// TestTermsAreInherited checks that a context inherits the Terms of its parents, and does not
// change them.
func TestTermsAreInherited(t *testing.T) {
	end, stop := context.WithCancel(t.Context())
	first := With(t.Context(), func(t *Terms) { t.Attempts = 2 })
	timed := NewStopwatch(new(Until).Begin(first, end, nil), false)
	last := Of(nth(Serve(Unrepeatable(timed), 1, false), 2))
	stop()
	if last.MaxAttempts(5) != 2 || !last.HasEnded() || last.MayRepeat() || last.Stopwatch != timed || last.Request() == nil || last.Previous() != 2 {
		t.Errorf("in the end they are %+v", last)
	}
	if within := last.Untimed(); within.Stopwatch != nil || within.Previous() != 2 || last.Stopwatch == nil {
		t.Errorf("within an attempt they are %+v", within)
	}
	if is := Of(first); is.HasEnded() || !is.MayRepeat() || is.Stopwatch != nil || is.Request() != nil || Of(t.Context()).MaxAttempts(5) != 5 {
		t.Errorf("at first they are %+v", is)
	}
}

// A consumer that reconnects from within its last attempt nests contexts indefinitely.
func TestDeepHedgesAndProbes(t *testing.T) {
	call := t.Context()
	for depth := 1; depth < 600; depth++ {
		ctx := WithProbe(WithHedge(call))
		if !IsHedge(ctx, call) || !IsProbe(ctx, call) || IsHedge(ctx, ctx) || IsProbe(ctx, ctx) {
			t.Fatalf("at depth %d: hedge %t, probe %t", depth, IsHedge(ctx, call), IsProbe(ctx, call))
		}
		call = ctx
	}
}
