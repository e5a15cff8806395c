package retryhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// within has fn serve a request with the given values of the header Timeout. allowed is the limit
// that the request has anyway; 0 means none.
func within(t *testing.T, allowed time.Duration, fn func(w http.ResponseWriter, ctx context.Context), values ...string) {
	virtualtime.Test(t, func(t *testing.T) {
		ctx := t.Context()
		if allowed > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, allowed)
			defer cancel()
		}
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.Header[retryhttp.Timeout] = values
		h := retryhttp.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fn(w, r.Context()) }))
		h.ServeHTTP(httptest.NewRecorder(), r)
	})
}

func TestHandlerEndsAtTheClientTimeout(t *testing.T) {
	const none = -1
	for _, tc := range []struct {
		values  []string
		allowed time.Duration
		want    time.Duration
	}{
		{[]string{"950"}, 0, 950 * time.Millisecond},
		{[]string{"950"}, time.Minute, 950 * time.Millisecond},
		{[]string{"950"}, time.Second / 2, time.Second / 2},
		{[]string{"950", "400"}, 0, 400 * time.Millisecond},
		{[]string{"950", "soon"}, 0, 950 * time.Millisecond},
		{[]string{"99999999999999999999999"}, 0, 24 * time.Hour},
		{nil, 0, none},
		{nil, time.Second, time.Second},
		{[]string{"0"}, 0, none},
		{[]string{"-5"}, 0, none},
		{[]string{"1.5"}, 0, none},
		{[]string{"950, 400"}, 0, 400 * time.Millisecond},
		{[]string{""}, 0, none},
	} {
		within(t, tc.allowed, func(_ http.ResponseWriter, ctx context.Context) {
			until, ok := attempts.Deadline(ctx)
			if ok != (tc.want != none) || ok && time.Until(until) != tc.want {
				t.Errorf("%q of %v: ends in %v (%v), want %v", tc.values, tc.allowed, time.Until(until), ok, tc.want)
			}
			if !ok {
				return
			}
			derived, cancel := context.WithTimeout(ctx, 48*time.Hour)
			defer cancel()
			time.Sleep(tc.want - 1)
			if ctx.Err() != nil || derived.Err() != nil {
				t.Errorf("%q: over too early: %v, %v", tc.values, ctx.Err(), derived.Err())
			}
			<-derived.Done()
			if over := time.Since(until); over != 0 || !errors.Is(derived.Err(), context.DeadlineExceeded) {
				t.Errorf("%q: what is derived ends %v late with %v", tc.values, over, derived.Err())
			}
			if err := ctx.Err(); !errors.Is(err, context.DeadlineExceeded) || !errors.Is(context.Cause(ctx), err) {
				t.Errorf("%q: it ends with %v because of %v", tc.values, err, context.Cause(ctx))
			}
		}, tc.values...)
	}
}

// TestResponsesMayTakeLonger checks that the deadline is lifted once the response has begun.
func TestResponsesMayTakeLonger(t *testing.T) {
	for name, tc := range map[string]struct {
		begin func(http.ResponseWriter)
		lifts bool
	}{
		"a status":     {func(w http.ResponseWriter) { w.WriteHeader(http.StatusOK) }, true},
		"bytes":        {func(w http.ResponseWriter) { _, _ = w.Write([]byte("[")) }, true},
		"a string":     {func(w http.ResponseWriter) { _, _ = io.WriteString(w, "[") }, true},
		"a file":       {func(w http.ResponseWriter) { _, _ = io.Copy(w, strings.NewReader("[")) }, true},
		"a flush":      {func(w http.ResponseWriter) { w.(http.Flusher).Flush() }, true},
		"early hints":  {func(w http.ResponseWriter) { w.WriteHeader(http.StatusEarlyHints) }, false},
		"headers only": {func(w http.ResponseWriter) { w.Header().Set("X-Kind", "list") }, false},
	} {
		within(t, 0, func(w http.ResponseWriter, ctx context.Context) {
			derived, cancel := context.WithCancel(ctx)
			defer cancel()
			tc.begin(w)
			time.Sleep(time.Hour)
			_, limited := attempts.Deadline(ctx)
			if lifted := ctx.Err() == nil && derived.Err() == nil && !limited; lifted != tc.lifts {
				t.Errorf("after %s and an hour: %v, %v, a deadline: %v", name, ctx.Err(), derived.Err(), limited)
			}
		}, "950")
	}
}

// TestClientsThatGoAway checks that a client that disconnects is distinguished from one whose
// timeout has expired.
func TestClientsThatGoAway(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		ctx, leave := context.WithCancel(t.Context())
		time.AfterFunc(time.Second/2, leave)
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.Header.Set(retryhttp.Timeout, "950")
		retryhttp.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			<-r.Context().Done()
			time.Sleep(time.Second)
			if err := r.Context().Err(); !errors.Is(err, context.Canceled) {
				t.Error(err)
			}
		})).ServeHTTP(httptest.NewRecorder(), r)
	})
}

// Contexts derived from that of a request need no goroutine each.
func TestDerivedContextsAreCheap(t *testing.T) {
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
	r.Header.Set(retryhttp.Timeout, "950")
	retryhttp.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		before := runtime.NumGoroutine()
		for range 20 {
			_, cancel := context.WithCancel(r.Context())
			defer cancel()
		}
		if n := runtime.NumGoroutine() - before; n > 0 {
			t.Errorf("%d goroutines", n)
		}
	})).ServeHTTP(httptest.NewRecorder(), r)
}

// TestSetSendsTheTimeLeft checks that a client reserves a part of its time for the response to
// arrive.
func TestSetSendsTheTimeLeft(t *testing.T) {
	for left, want := range map[time.Duration]string{
		0:                      "",
		time.Second:            "950",
		400 * time.Millisecond: "380",
		time.Minute:            "59950",
		time.Microsecond:       "1",
		-time.Second:           "1",
	} {
		virtualtime.Test(t, func(t *testing.T) {
			ctx := t.Context()
			if left != 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, left)
				defer cancel()
			}
			h := http.Header{retryhttp.Timeout: {"7", "8"}} // copied from somewhere
			retryhttp.Set(ctx, h)
			if got := strings.Join(h[retryhttp.Timeout], " "); got != want {
				t.Errorf("with %v left it sends %q, want %q", left, got, want)
			}
		})
	}
}

// FuzzTimeout checks that no value fails a request that gets an immediate response, or extends its
// deadline.
func FuzzTimeout(f *testing.F) {
	for _, v := range []string{"", "0", "1", "950", "-1", "+5", "0x10", "1_000", "86400001", "18446744073709551617", "1e3", "2 ", "1,2", "\x00", "١"} {
		f.Add(v)
	}
	f.Fuzz(func(t *testing.T, v string) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		allowed, _ := ctx.Deadline()
		r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
		r.Header[retryhttp.Timeout] = []string{v}
		retryhttp.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			until, ok := attempts.Deadline(r.Context())
			if !ok || until.After(allowed) {
				t.Errorf("%q: ends at %v (%v), allowed is %v", v, until, ok, allowed)
			}
			if ms, err := strconv.Atoi(v); err == nil && ms > 0 && ms < 1e6 && strings.Trim(v, "0123456789") == "" && until.Equal(allowed) {
				t.Errorf("%q is ignored", v)
			}
		})).ServeHTTP(httptest.NewRecorder(), r)
	})
}

func TestReadWaited(t *testing.T) {
	for values, want := range map[string]time.Duration{
		"430": 430 * time.Millisecond, "430 20": 20 * time.Millisecond, "soon 20": 20 * time.Millisecond, "-1": 0, "0": 0, "": 0,
	} {
		if got := retryhttp.ReadWaited(http.Header{retryhttp.Waited: strings.Fields(values)}); got != want {
			t.Errorf("%q is read as %v, want %v", values, got, want)
		}
	}
}
