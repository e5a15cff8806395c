package call

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/quantile"
	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// body is the value of an attempt.
type body struct{ closed bool }

func (b *body) Close() error {
	b.closed = true
	return nil
}

// leg is an attempt that ends with its result after some time, or when it is cancelled.
type leg struct {
	takes  time.Duration
	result attempts.Result
}

func (l leg) run(ctx context.Context) attempts.Result {
	select {
	case <-time.After(l.takes):
	case <-ctx.Done():
	}
	return l.result
}

func anyRoute() Route { return Route{} }

func TestHedgeRace(t *testing.T) {
	var ok attempts.Result
	for _, tc := range []struct {
		name          string
		first, second leg // The second starts after a second.
		hedgeWins     bool
		took          time.Duration
		losers        int32
		spent         float64
		closesLoser   bool
	}{
		{"a fast attempt gets no hedge", leg{ms, ok}, leg{}, false, ms, 0, 0, false},
		{"the first success cancels the hedge", leg{2 * sec, ok}, leg{time.Hour, ok}, false, 2 * sec, 1, 1, true},
		{"the hedge's success cancels the first", leg{time.Hour, ok}, leg{sec, ok}, true, 2 * sec, 1, 1, true},
		{"a failed hedge decides nothing", leg{3 * sec, ok}, leg{sec, unknown}, false, 3 * sec, 1, 1, false},
		{"nor does a failed first attempt", leg{2 * sec, unknown}, leg{2 * sec, ok}, true, 3 * sec, 1, 1, false},
		{"a final error of the first decides", leg{2 * sec, permanent}, leg{time.Hour, unknown}, false, 2 * sec, 1, 1, false},
		{"so does one of the hedge", leg{time.Hour, unknown}, leg{sec, permanent}, true, 2 * sec, 1, 1, false},
		{"a success beats a final error", leg{time.Hour, ok}, leg{sec, permanent}, false, 2 * sec, 1, 1, false},
		{"the hedge fails last", leg{2 * sec, unknown}, leg{2 * sec, unavailable}, true, 3 * sec, 1, 1, false},
		{"the first fails last", leg{3 * sec, unknown}, leg{sec, unavailable}, false, 3 * sec, 1, 1, false},
		{"an unsent hedge is refunded", leg{3 * sec, unknown}, leg{0, attempts.Result{Err: errAttempt, Kind: attempts.Invalid}}, false, 3 * sec, 0, 0, false},
		{"only the hedge was sent", leg{3 * sec, open}, leg{sec, unknown}, true, 3 * sec, 0, 1, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				b, cluster := newBudget(budget.Rules{})
				legs := [2]leg{tc.first, tc.second}
				var bodies [2]body
				var count Count
				v, hedge, r := Hedged(t.Context(), Hedge{Delay: sec, Budget: b, To: anyRoute}, &count, func(ctx context.Context, c *Count) (*body, attempts.Result) {
					return &bodies[c.Sent], legs[c.Sent].run(ctx)
				})
				winner := 0
				if tc.hedgeWins {
					winner = 1
				}
				if hedge != tc.hedgeWins || v != &bodies[winner] || r != legs[winner].result || cluster.age() != tc.took {
					t.Errorf("hedge = %v after %v, want the value and result of attempt %d after %v", hedge, cluster.age(), winner+1, tc.took)
				}
				if spent := b.Totals().Spent.Float(); count.Sent != tc.losers || spent != tc.spent {
					t.Errorf("%d losers and %v tokens, want %d and %v", count.Sent, spent, tc.losers, tc.spent)
				}
				if bodies[winner].closed || bodies[1-winner].closed != tc.closesLoser {
					t.Errorf("the values are %+v, want only a successful loser closed", bodies)
				}
			})
		})
	}
}

func TestWhenAHedgeIsSent(t *testing.T) {
	tail := func(samples int, latency time.Duration) *quantile.P95 {
		p := new(quantile.P95)
		for range samples {
			p.Add(latency)
		}
		return p
	}
	for _, tc := range []struct {
		name    string
		hedge   Hedge
		route   Route
		noToken bool
		want    time.Duration
	}{
		{name: "a fixed delay", hedge: Hedge{Delay: sec}, want: sec},
		{name: "a negative delay", hedge: Hedge{Delay: -1}, want: never},
		{name: "an unknown latency", want: never},
		{name: "too few samples", hedge: Hedge{Tail: tail(1, sec)}, want: never},
		{name: "at least a millisecond", hedge: Hedge{Tail: tail(200, time.Microsecond)}, want: ms},
		{name: "retries are restricted", hedge: Hedge{Delay: sec}, route: Route{Mode: inspect.RetryRatio}, want: never},
		{name: "the fleet pauses", hedge: Hedge{Delay: sec}, route: Route{Pushback: sec}, want: never},
		{name: "no time for a response", hedge: Hedge{Delay: sec}, route: Route{Latency: time.Minute}, want: never},
		{name: "no token", hedge: Hedge{Delay: sec}, noToken: true, want: never},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			tc.hedge.To = func() Route { return tc.route }
			if tc.noToken {
				tc.hedge.Budget, _ = newBudget(noTokens)
			}
			began, got, shared := clock.Now(), never, new(body)
			Hedged(ctx, tc.hedge, new(Count), func(ctx context.Context, c *Count) (*body, attempts.Result) {
				if c.Number() == 2 {
					got = clock.Now() - began
				}
				return shared, leg{takes: 5 * sec}.run(ctx)
			})
			if got != tc.want {
				t.Errorf("%s: the hedge was sent after %v, want %v", tc.name, got, tc.want)
			}
			if shared.closed {
				t.Errorf("%s: the value that both attempts return was closed", tc.name)
			}
		})
	}
}

func TestHedgeMeasuresTheFirstAttempt(t *testing.T) {
	for _, tc := range []struct {
		name  string
		delay time.Duration
		legs  [2]leg
		want  time.Duration
	}{
		{"a success without a hedge", -1, [2]leg{{takes: sec}}, sec},
		{"not a failure", -1, [2]leg{{sec, unknown}}, 0},
		{"until the hedge overtakes it", sec, [2]leg{{time.Hour, unknown}, {takes: sec}}, 2 * sec},
		{"or cancels it with an error", sec, [2]leg{{time.Hour, unknown}, {sec, permanent}}, 2 * sec},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			h := Hedge{Delay: tc.delay, Tail: new(quantile.P95), To: anyRoute}
			for range 100 {
				h.race(t.Context(), new(Count), func(ctx context.Context, c *Count) attempts.Result { return tc.legs[c.Sent].run(ctx) })
			}
			if got := h.Tail.Value(); (got - tc.want).Abs() > tc.want/10 {
				t.Errorf("%s: the tail is %v, want about %v", tc.name, got, tc.want)
			}
		})
	}
}

func TestHedgeThatDoesNotReturnEndsItsCaller(t *testing.T) {
	for _, tc := range []struct {
		name string
		end  func()
		want error
	}{
		{"panic", func() { panic(errAttempt) }, errAttempt},
		{"Goexit", runtime.Goexit, nil},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			began, first, recovered := clock.Now(), new(body), make(chan any)
			go func() {
				defer func() { recovered <- recover() }()
				Hedged(t.Context(), Hedge{Delay: sec, To: anyRoute}, new(Count), func(ctx context.Context, c *Count) (*body, attempts.Result) {
					if c.Number() == 2 {
						tc.end()
					}
					return first, leg{takes: time.Hour}.run(ctx)
				})
				t.Errorf("%s: Hedged has returned", tc.name)
			}()
			err, _ := (<-recovered).(error)
			if took := clock.Now() - began; !errors.Is(err, tc.want) || took != sec || !first.closed {
				t.Errorf("%s: got %v after %v, closed %v; want %v after 1s, and a closed value", tc.name, err, took, first.closed, tc.want)
			}
		})
	}
}

func TestMayHedge(t *testing.T) {
	for _, tc := range []struct {
		name    string
		options attempts.CallOptions
		want    bool
	}{
		{"by default", attempts.CallOptions{}, true},
		{"turned off", attempts.CallOptions{Unhedged: true}, false},
		{"one attempt", attempts.CallOptions{Attempts: 1}, false},
	} {
		if got := MayHedge(&attempts.Terms{CallOptions: &tc.options}, 0); got != tc.want {
			t.Errorf("%s: MayHedge = %v, want %v", tc.name, got, tc.want)
		}
	}
}

func TestDiscardAcceptsAnyValue(t *testing.T) {
	wrapped := struct{ *body }{new(body)}
	for _, v := range []any{nil, 1, (*body)(nil), wrapped} {
		discard(v, nil)
	}
	if !wrapped.closed {
		t.Error("a Closer that is not a pointer was left open")
	}
}
