package priority_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/retry/priority"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

const (
	plus  = priority.CriticalPlus
	usual = priority.Critical
	job   = priority.SheddablePlus
	spare = priority.Sheddable
)

func TestWith(t *testing.T) {
	ctx := t.Context()
	if got := priority.Of(ctx); got != usual {
		t.Errorf("a call without a class is %v", got)
	}
	for _, c := range []priority.Class{plus, usual, job, spare} {
		if got := priority.Of(priority.With(priority.With(ctx, spare), c)); got != c {
			t.Errorf("got %v, want %v, since the calls are made for no other one", got, c)
		}
	}
	for c, want := range map[priority.Class]priority.Class{-100: plus, 100: spare} {
		if got := priority.Of(priority.With(ctx, c)); got != want {
			t.Errorf("class %d counts as %v, want %v", int(c), got, want)
		}
	}
}

// serve returns the class of the calls that a server makes for a request if it gives them the class
// own.
func serve(server context.Context, own priority.Class, told ...string) (got priority.Class) {
	r := httptest.NewRequestWithContext(server, http.MethodGet, "/", nil)
	r.Header[retryhttp.Priority] = told
	retryhttp.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		got = priority.Of(priority.With(r.Context(), own))
	})).ServeHTTP(httptest.NewRecorder(), r)
	return got
}

// TestServers checks that calls made for a request have at most its class, and that clients cannot
// raise themselves.
func TestServers(t *testing.T) {
	outside := t.Context()
	inside, partner := priority.Trust(outside, plus), priority.Trust(outside, job)
	for _, c := range []struct {
		name   string
		server context.Context
		told   []string
		own    priority.Class
		want   priority.Class
	}{
		{"a request without a class gets one", outside, nil, plus, plus},
		{"calls have at most the class of their request", inside, []string{"critical"}, plus, usual},
		{"they may have a lower one", inside, []string{"critical"}, spare, spare},
		{"the highest class is for those who are trusted", inside, []string{"critical-plus"}, plus, plus},
		{"others cannot raise themselves", outside, []string{"critical-plus"}, usual, usual},
		{"nor change what the server does", outside, []string{"critical-plus"}, plus, plus},
		{"they can lower themselves", outside, []string{"Sheddable; u=3f2a"}, plus, spare},
		{"the lowest of several counts", inside, []string{"critical-plus", " sheddable-plus"}, plus, job},
		{"unknown words say nothing", inside, []string{"urgent", "", ";", "-1"}, usual, usual},
		{"some get less than usual", partner, nil, plus, job},
		{"whatever they say", partner, []string{"critical"}, plus, job},
		{"but for even less", partner, []string{"sheddable"}, plus, spare},
		{"also in a list that a proxy has joined", partner, []string{"critical; turn=7, sheddable"}, plus, spare},
		{"a server may lower all", priority.With(inside, spare), []string{"critical-plus"}, plus, spare},
	} {
		t.Run(c.name, func(t *testing.T) {
			if got := serve(c.server, c.own, c.told...); got != c.want {
				t.Errorf("got %v, want %v", got, c.want)
			}
		})
	}
}

// TestForUser checks that all calls for a user have the same user hash, which only trusted clients
// can set.
func TestForUser(t *testing.T) {
	ann, bob := attempts.Of(priority.ForUser(t.Context(), "ann")).UserHash(), attempts.Of(priority.ForUser(t.Context(), "bob")).UserHash()
	if ann == 0 || ann == bob || attempts.Of(t.Context()).UserHash() != 0 {
		t.Errorf("ann has turn %d, and bob %d", ann, bob)
	}
	h := http.Header{}
	if retryhttp.Set(priority.ForUser(t.Context(), "ann"), h); len(h[retryhttp.Priority]) != 1 {
		t.Fatalf("a call for ann tells %v", h)
	}
	for _, trusted := range []bool{true, false} {
		ctx := t.Context()
		if trusted {
			ctx = priority.Trust(ctx, plus)
		}
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.Header = h
		retryhttp.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			got, again := attempts.Of(r.Context()).UserHash(), attempts.Of(r.Context()).UserHash()
			if got != again || (got == ann) != trusted {
				t.Errorf("trusted %v: the request has turn %d, then %d; the client has told %d", trusted, got, again, ann)
			}
			if other := attempts.Of(priority.ForUser(r.Context(), "bob")).UserHash(); (other == ann) != trusted {
				t.Errorf("trusted %v: calls for bob have turn %d", trusted, other)
			}
			if priority.Of(priority.With(r.Context(), plus)) != plus {
				t.Error("a client that only says for whom it calls has lowered its request")
			}
		})).ServeHTTP(httptest.NewRecorder(), r)
	}
}

// TestTiers sends a class from client to server, as failoverhttp does for internal endpoints.
func TestTiers(t *testing.T) {
	h := http.Header{retryhttp.Priority: {"critical-plus"}} // copied from another request
	if retryhttp.Set(t.Context(), h); len(h) > 0 {
		t.Errorf("a call without a class tells %v", h)
	}
	retryhttp.Set(priority.With(t.Context(), job), h)
	if got := serve(t.Context(), usual, h[retryhttp.Priority]...); got != job {
		t.Errorf("the next tier has %v, told %v", got, h)
	}
}
