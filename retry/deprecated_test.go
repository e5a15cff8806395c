package retry_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/retry"
)

func TestDeprecatedHookMethods(t *testing.T) {
	var got []string
	note := func(ctx context.Context, what ...any) context.Context {
		got = append(got, fmt.Sprintf("%v", what))
		return ctx
	}
	all := retry.Hooks{
		CallStart:    func(ctx context.Context, service string) context.Context { return note(ctx, service) },
		AttemptStart: func(ctx context.Context, a retry.Attempt) context.Context { return note(ctx, a.Number) },
		AttemptEnd:   func(ctx context.Context, a retry.Attempt, err error) { note(ctx, a.Number, err) },
		CallEnd:      func(ctx context.Context, c retry.CallInfo) { note(ctx, c.Service, c.Attempts, c.Err) },
	}
	for set, h := range map[bool]retry.Hooks{false: {}, true: all} {
		if h.Calls() != set || h.Attempts() != set {
			t.Errorf("Calls is %v and Attempts is %v, want %v", h.Calls(), h.Attempts(), set)
		}
		ctx, start := h.Begin(t.Context(), "svc")
		h.End(ctx, start, "svc", 2, h.Attempt(ctx, retry.Attempt{Number: 2}, func(context.Context) error { return errors.New("down") }))
	}
	if want := []string{"[svc]", "[2]", "[2 down]", "[svc 2 down]"}; !slices.Equal(got, want) {
		t.Errorf("the hooks saw %v, want %v", got, want)
	}
}

func TestDeprecatedPolicyValues(t *testing.T) {
	values := func(attempts int) coord.Values {
		return retry.Policy{MaxAttempts: attempts}.Values(coord.ValuesOf("group"))
	}
	if !slices.Equal(values(0), values(3)) || slices.Equal(values(0), values(4)) {
		t.Error("the values should be equal only for equivalent policies")
	}
}

func TestDeprecatedCallMoves(t *testing.T) {
	ctx := t.Context()
	var c retry.Call
	c.Begin(&retry.Policy{AttemptTimeout: time.Hour, Hedge: &retry.Hedge{}})
	c.FirstTryFor(ctx, retry.ModeAll)
	attemptCtx, cancel := c.Context(ctx)
	defer cancel()
	if _, ok := attemptCtx.Deadline(); !ok || !c.MayHedge(ctx) || c.Outlast(ctx, errDown) {
		t.Error("a first attempt should have a deadline, allow a hedge, and wait only after a rejection")
	}
	c.Unreached(errDown)
	c.Taken()
	if a := c.Attempt("svc", "b"); a.Number != 2 || c.Try() != 1 || c.Untaken() != nil {
		t.Errorf("after a takeover the attempt is %+v, and Try is %d", a, c.Try())
	}
	if c.Divert(ctx, retry.Permanent(errDown), 0) || !c.Divert(ctx, errDown, 0) {
		t.Error("only a retryable error should be diverted")
	}
	c.Hung()
	c.Failed(ctx, errDown)
	if !errors.Is(c.Err(), errDown) || c.Sent() != 3 || c.MayHedge(ctx) {
		t.Errorf("the call ended with %v after %d attempts", c.Err(), c.Sent())
	}
}
