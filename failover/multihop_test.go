package failover_test

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// If the cluster refuses a call, all members would, so the upstream client is asked not to retry.
// That does not happen if only this process's own breaker refuses.
func TestRefusalsDiscourageByVerdict(t *testing.T) {
	operator := grouptest.AllRejected
	operator.Source = inspect.SourceOperator
	for _, tc := range []struct {
		name   string
		advice model.Advice
		trip   []string
		down   []string // endpoints that fail
		touchy bool     // breakers open at once
		want   bool
	}{
		{name: "all well", advice: grouptest.Healthy},
		{name: "failing", advice: grouptest.Healthy, down: []string{"a", "b"}},
		{name: "dimmed by the cluster", advice: grouptest.AllRejected, want: true},
		{name: "dimmed by an operator", advice: operator, want: true},
		{name: "retries off by the cluster", advice: grouptest.RetriesOff, down: []string{"a"}, want: true},
		{name: "local breakers open", trip: []string{"a", "b"}},
		{name: "local breakers open before a retry", trip: []string{"b"}, down: []string{"a"}, touchy: true},
	} {
		s := upstream.NewService("svc")
		c := grouptest.Quick("a", "b")
		c.Retry.MaxAttempts = 2
		c.Cluster = clustertest.Of(s)
		if tc.touchy {
			c.Breaker.ConsecutiveFailures = 1
		}
		g := grouptest.New(t, c)
		if tc.advice != (model.Advice{}) {
			grouptest.Advise(s, "a", tc.advice)
			grouptest.Advise(s, "b", tc.advice)
		}
		for _, name := range tc.trip {
			grouptest.Trip(g, name)
		}
		ctx := retry.WithPrevious(t.Context(), 0)
		err := g.Do(ctx, func(_ context.Context, e failover.Endpoint) error {
			if slices.Contains(tc.down, e.Name) {
				return grouptest.ErrDown
			}
			return nil
		})
		if got := retry.Discouraged(ctx); got != tc.want {
			t.Errorf("%s: discouraged %v, want %v (%v)", tc.name, got, tc.want, err)
		}
	}
}

// The hooks and the function given to Do receive the number of previous attempts, and whether the
// endpoint is internal and may be sent that number.
func TestAttemptsReportInternalEndpoints(t *testing.T) {
	var told []string
	c := grouptest.Quick("a", "b")
	c.Endpoints[1].Internal = true
	c.Retry.Hooks.AttemptStart = func(ctx context.Context, a retry.Attempt) context.Context {
		told = append(told, fmt.Sprint(a.Endpoint, a.Internal, retry.Previous(ctx)))
		return ctx
	}
	g := grouptest.New(t, c)
	_ = g.Do(retry.WithPrevious(t.Context(), 2), func(ctx context.Context, e failover.Endpoint) error {
		told = append(told, fmt.Sprint(e.Name, e.Internal, retry.Previous(ctx)))
		return grouptest.ErrDown
	})
	if want := []string{"afalse 2", "afalse 2", "btrue 3", "btrue 3", "afalse 4", "afalse 4"}; !slices.Equal(told, want) {
		t.Errorf("told %q\nwant %q", told, want)
	}
}
