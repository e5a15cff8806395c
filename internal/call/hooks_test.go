package call

import (
	"context"
	"runtime"
	"sync"
	"testing"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestAttemptHooks(t *testing.T) {
	type key struct{}
	for _, tc := range []struct {
		name string
		fn   func(context.Context) error
		want error
	}{
		{"success", func(context.Context) error { return nil }, nil},
		{"failure", func(context.Context) error { return errAttempt }, errAttempt},
		{"no return", func(context.Context) error { runtime.Goexit(); return nil }, ErrNoReturn},
	} {
		var value any
		var got error
		start := func(ctx context.Context, a int) context.Context { return context.WithValue(ctx, key{}, a) }
		end := func(ctx context.Context, _ int, err error) { value, got = ctx.Value(key{}), err }
		var wg sync.WaitGroup
		wg.Go(func() { WithHooks(t.Context(), start, end, 7, tc.fn) })
		wg.Wait()
		if value != 7 || got != tc.want {
			t.Errorf("%s: the second hook saw %v and %v, want 7 and %v", tc.name, value, got, tc.want)
		}
	}
}

func TestStartHook(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		hook := func(context.Context, string) context.Context { return t.Context() }
		if ctx, start := StartHook(context.Background(), hook, "svc", true); ctx != t.Context() || start != clock.Now() {
			t.Errorf("got %v and %v, want the hook's context and the present time", ctx, start)
		}
	})
}
