package retryhttp_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// TestBecause checks which responses carry a cause chain.
func TestBecause(t *testing.T) {
	down := func(context.Context) error { return errDown }
	well := func(context.Context) error { return nil }
	call := func(ctx context.Context, service string, fn func(context.Context) error) {
		b := breaker.New("a", breaker.Config{Service: service})
		defer b.Close()
		_ = b.Do(ctx, fn)
	}
	for _, tc := range []struct {
		name   string
		status int
		calls  func(context.Context)
		want   []string
	}{
		{"an error", 500, func(ctx context.Context) { call(ctx, "payments", down) }, []string{"payments"}},
		{"no capacity", 429, func(ctx context.Context) { call(ctx, "payments", down) }, []string{"payments"}},
		{"the client's error", 404, func(ctx context.Context) { call(ctx, "mail", down) }, nil},
		{"a success", 200, func(ctx context.Context) { call(ctx, "mail", down) }, nil}, // an optional dependency
		{"its own fault", 500, func(ctx context.Context) { call(ctx, "payments", well) }, []string{"*"}},
		{"repaired by a retry", 500, func(ctx context.Context) {
			n := 0
			_ = retry.Do(ctx, retry.Policy{BaseDelay: -1}, func(ctx context.Context) error {
				b := breaker.New("a", breaker.Config{Service: "payments"})
				defer b.Close()
				return b.Do(ctx, func(context.Context) error {
					if n++; n == 1 {
						return errDown
					}
					return nil
				})
			})
		}, []string{"*"}},
		{"two calls", 503, func(ctx context.Context) { call(ctx, "stock, all", down); call(ctx, "payments", down) }, []string{"stock%2C+all, payments"}},
		{"a call with an unknown end", 503, func(ctx context.Context) {
			call(ctx, "payments", func(context.Context) error { return breaker.Neutral(errDown) })
		}, nil},
	} {
		for _, h := range []func(http.Handler) http.Handler{retryhttp.Internal, retryhttp.Handler} {
			answer := httptest.NewRecorder()
			h(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				tc.calls(r.Context())
				if tc.status >= 429 {
					w.Header().Set(retryhttp.Because, "copied")
				}
				w.WriteHeader(tc.status)
			})).ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
			if got := answer.Result().Header[retryhttp.Because]; !slices.Equal(got, tc.want) {
				t.Errorf("%s: it says %q, want %q", tc.name, got, tc.want)
			}
			tc.want = nil // Handler never sends a cause chain
		}
	}
}

// TestBecauseCostsNothing checks that requests without a failed call pay nothing for Internal.
func TestBecauseCostsNothing(t *testing.T) {
	next := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusOK) })
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	cost := func(h http.Handler) float64 {
		w := httptest.NewRecorder()
		return testing.AllocsPerRun(200, func() { h.ServeHTTP(w, r) })
	}
	if a, b := cost(retryhttp.Internal(next)), cost(retryhttp.Handler(next)); a > b {
		t.Errorf("%v allocations, and %v without the names", a, b)
	}
}

func TestReadBecause(t *testing.T) {
	for value, want := range map[string][]string{
		"payments ledger, stock": {"payments", "ledger"}, "a%2C+b": {"a, b"}, "*": nil, "": nil, "payments\x1b": nil, "%1B[2J": nil,
	} {
		if got := retryhttp.ReadBecause(http.Header{retryhttp.Because: {value}}); !slices.Equal(got, want) {
			t.Errorf("%q names %q, want %q", value, got, want)
		}
	}
}
