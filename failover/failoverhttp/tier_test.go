package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// TestNumberGoesToInternalEndpoints checks that only internal endpoints receive the number of
// previous attempts, whatever headers the request already has.
func TestNumberGoesToInternalEndpoints(t *testing.T) {
	const none = "none"
	for _, tc := range []struct {
		name     string
		internal bool
		previous int    // of the request that is being served
		copied   string // header of that request, copied by a proxy
		want     []string
	}{
		{"internal", true, 0, "", []string{none, "1", "2"}},
		{"internal, of a retry", true, 2, "", []string{"2", "3", "4"}},
		{"internal, copied", true, 0, "7", []string{none, "1", "2"}},
		{"internal, of a retry and copied", true, 2, "2", []string{"2", "3", "4"}},
		{"external", false, 0, "", []string{none, none, none}},
		{"external, of a retry", false, 2, "", []string{none, none, none}},
		{"external, of a retry and copied", false, 2, "2", []string{none, none, none}},
	} {
		var got []string
		base := stub(func(r *http.Request) (*http.Response, error) {
			values, ok := r.Header[retryhttp.PreviousAttempts]
			if !ok {
				values = []string{none}
			}
			got = append(got, strings.Join(values, " "))
			return respond(503), nil
		})
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: tc.internal}}}
		s := newSetup(t, c, base)
		req := request(t, "GET", "http://svc/", "").WithContext(retry.WithPrevious(t.Context(), tc.previous))
		if tc.copied != "" {
			req.Header.Set(retryhttp.PreviousAttempts, tc.copied)
		}
		before := req.Header.Clone()
		_, _ = read2(s.transport.RoundTrip(req))(t)
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: sent %q, want %q", tc.name, got, tc.want)
		}
		if len(before) != len(req.Header) || req.Header.Get(retryhttp.PreviousAttempts) != tc.copied {
			t.Errorf("%s: the caller's headers were changed to %v", tc.name, req.Header)
		}
	}
}

// A request whose Header is nil is invalid. That must lead to an error and not to a panic.
func TestNumberWithoutHeaders(t *testing.T) {
	srv := server(t, statuses(200))
	c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: srv.URL, Internal: true}}}
	s := newSetup(t, c, nil)
	req := request(t, "GET", "http://svc/", "").WithContext(retry.WithPrevious(t.Context(), 1))
	req.Header = nil
	if _, err := s.transport.RoundTrip(req); err == nil {
		t.Error("it was sent")
	}
}

// TestEndpointsThatWantNoRetry checks that an internal endpoint's signal that a retry is useless
// ends the call and is propagated upstream. The signal is ignored from any other endpoint.
func TestEndpointsThatWantNoRetry(t *testing.T) {
	for _, tc := range []struct {
		name     string
		internal bool
		method   string
		status   int
		attempts int
		passedOn bool
	}{
		{"internal", true, "GET", 503, 1, true},
		{"internal, throttled", true, "GET", 429, 1, true},
		{"internal, not retried anyway", true, "GET", 500, 1, true},
		{"internal, never repeated", true, "POST", 503, 1, true},
		{"internal, another status", true, "GET", 404, 1, false},
		{"internal, success", true, "GET", 200, 1, false},
		{"external", false, "GET", 503, 3, false},
	} {
		attempts := 0
		base := stub(func(*http.Request) (*http.Response, error) {
			attempts++
			return respond(tc.status, retryhttp.Retry, "no", "Retry-After", "0"), nil
		})
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: tc.internal}}}
		s := newSetup(t, c, base)
		ctx := retry.WithPrevious(t.Context(), 0)
		resp, err := s.transport.RoundTrip(request(t, tc.method, "http://svc/", "").WithContext(ctx))
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if attempts != tc.attempts || resp.StatusCode != tc.status || retry.Discouraged(ctx) != tc.passedOn {
			t.Errorf("%s: %d attempts, status %d, passed on %v; want %d, %d, %v",
				tc.name, attempts, resp.StatusCode, retry.Discouraged(ctx), tc.attempts, tc.status, tc.passedOn)
		}
		if retryhttp.Refused(resp.Header) != tc.internal {
			t.Errorf("%s: the caller is shown %v", tc.name, resp.Header)
		}
	}
}

func TestNoRetryInAHeaderThatAProxyHasJoined(t *testing.T) {
	for _, value := range []string{"no, out-of-time", "out-of-time,no"} {
		attempts := 0
		base := stub(func(*http.Request) (*http.Response, error) {
			attempts++
			return respond(503, retryhttp.Retry, value, "Retry-After", "0"), nil
		})
		s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: true}}}, base)
		_, _ = read2(s.client.Get("http://svc/"))(t)
		if attempts != 1 {
			t.Errorf("%q: %d attempts, want 1", value, attempts)
		}
	}
}

// A failure counts against the endpoint even if it also asks for no retries.
func TestNoRetryIsAFailureStill(t *testing.T) {
	base := stub(func(*http.Request) (*http.Response, error) { return respond(503, retryhttp.Retry, "no"), nil })
	var told []error
	c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: true}}}
	c.Retry.Hooks.AttemptEnd = func(_ context.Context, _ retry.Attempt, err error) { told = append(told, err) }
	s := newSetup(t, c, base)
	_, _ = read2(s.client.Get("http://svc/"))(t)
	s.Want(t, failure)
	if len(told) != 1 || told[0] == nil || errors.Is(told[0], retry.ErrBudgetExhausted) {
		t.Errorf("hooks were told %v", told)
	}
}

// TestTimeLeftGoesToInternalEndpoints checks that only internal endpoints receive the attempt's
// timeout, whatever headers the request already has.
func TestTimeLeftGoesToInternalEndpoints(t *testing.T) {
	for name, tc := range map[string]struct {
		internal bool
		attempt  time.Duration // AttemptTimeout
		call     time.Duration // until the caller's deadline
		body     io.Reader
		copied   string
		want     string
	}{
		"of an attempt":            {internal: true, attempt: time.Second, want: "950"},
		"of a call":                {internal: true, attempt: time.Second, call: 400 * time.Millisecond, want: "380"},
		"in place of a copy":       {internal: true, attempt: time.Second, copied: "7", want: "950"},
		"without a limit":          {internal: true, copied: "7"},
		"to others":                {attempt: time.Second, call: time.Second, copied: "7"},
		"of an upload, no limit":   {internal: true, attempt: time.Second, body: io.MultiReader(strings.NewReader("a long file"))},
		"of an upload in a call":   {internal: true, attempt: time.Second, call: time.Minute, body: io.MultiReader(strings.NewReader("a long file")), want: "59950"},
		"of a request with a body": {internal: true, attempt: time.Second, body: strings.NewReader("{}"), want: "950"},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				got := ""
				base := stub(func(r *http.Request) (*http.Response, error) {
					got = strings.Join(r.Header[retryhttp.Timeout], " ")
					return respond(200), nil
				})
				c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: tc.internal}}}
				c.Retry.AttemptTimeout = tc.attempt
				s := newSetup(t, c, base)
				ctx := t.Context()
				if tc.call > 0 {
					var cancel context.CancelFunc
					ctx, cancel = context.WithTimeout(ctx, tc.call)
					defer cancel()
				}
				req, err := http.NewRequestWithContext(ctx, http.MethodPut, "http://svc/", tc.body)
				if err != nil {
					t.Fatal(err)
				}
				if tc.copied != "" {
					req.Header.Set(retryhttp.Timeout, tc.copied)
				}
				_, _ = read2(s.transport.RoundTrip(req))(t)
				if got != tc.want {
					t.Errorf("it sends %q, want %q", got, tc.want)
				}
			})
		})
	}
}

// TestDownstreamFaults checks that the breaker does not count a downstream fault that an internal
// endpoint reports. The calling server reports a downstream fault too, because its own request
// fails for that reason.
func TestDownstreamFaults(t *testing.T) {
	const calls, opens = 6, 3
	for _, tc := range []struct {
		name     string
		internal bool
		status   int
		fault    string
		sent     int
		passedOn bool
	}{
		{"internal", true, 503, "below", calls, true},
		{"internal, by its own fault", true, 503, "", opens, true},
		{"internal, another word", true, 503, "mine", opens, true},
		{"internal, no failure", true, 404, "below", calls, false},
		{"external", false, 503, "below", opens, true},
	} {
		sent := 0
		base := stub(func(*http.Request) (*http.Response, error) {
			sent++
			return respond(tc.status, retryhttp.Fault, tc.fault), nil
		})
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: tc.internal}}}
		c.Retry.MaxAttempts, c.Breaker.ConsecutiveFailures = 1, opens
		s := newSetup(t, c, base)
		h := retryhttp.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			resp, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", "").WithContext(r.Context()))
			if err == nil {
				resp.Body.Close()
				if retryhttp.FaultBelow(resp.Header) != (tc.internal && tc.fault == "below") {
					t.Errorf("%s: the caller is shown %v", tc.name, resp.Header)
				}
			}
			w.WriteHeader(http.StatusBadGateway)
		}))
		for range calls {
			w := httptest.NewRecorder()
			h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil))
			if passedOn := retryhttp.FaultBelow(w.Result().Header); passedOn != tc.passedOn {
				t.Errorf("%s: passed on %v", tc.name, passedOn)
			}
		}
		if sent != tc.sent {
			t.Errorf("%s: %d of %d calls were sent, want %d", tc.name, sent, calls, tc.sent)
		}
	}
}

// served runs a handler that knows its caller's timeout only from the request's headers.
func served(t *testing.T, h http.HandlerFunc) stub {
	return func(r *http.Request) (*http.Response, error) {
		w := httptest.NewRecorder()
		retryhttp.Handler(h).ServeHTTP(w, r.WithContext(t.Context()))
		return w.Result(), nil
	}
}

// TestServerTimeoutWithShortCallerDeadline has a server fail a request just before its caller's
// deadline. If the caller allowed less than the server's usual latency, that is no more the
// server's fault than a missed deadline.
func TestServerTimeoutWithShortCallerDeadline(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const usual = 60 * time.Millisecond
		base := served(t, func(w http.ResponseWriter, r *http.Request) {
			select {
			case <-time.After(usual):
			case <-r.Context().Done():
				http.Error(w, r.Context().Err().Error(), http.StatusInternalServerError)
			}
		})
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: true}}}
		c.Breaker.ConsecutiveFailures = 10
		s := newSetup(t, c, base)
		call := func(patience time.Duration) (int, error) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			resp, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", "").WithContext(ctx))
			if err != nil {
				return 0, err
			}
			return resp.StatusCode, resp.Body.Close()
		}
		for range 50 {
			_, _ = call(time.Second)
		}
		time.Sleep(time.Minute)
		for range 15 {
			_, _ = call(usual - 10*time.Millisecond)
		}
		if status, err := call(time.Second); status != http.StatusOK || err != nil {
			t.Errorf("a patient caller gets %d, %v", status, err)
		}
	})
}

// TestServerTimeoutIsRetried checks that an attempt whose server gives up just before the
// AttemptTimeout is retried like a timeout, whatever status the server returns.
func TestServerTimeoutIsRetried(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		base := served(t, func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Host == "b" {
				return
			}
			<-r.Context().Done()
			http.Error(w, r.Context().Err().Error(), http.StatusInternalServerError)
		})
		c := failover.Config{Endpoints: []failover.Endpoint{
			{Name: "a", URL: "http://a", Internal: true}, {Name: "b", URL: "http://b", Internal: true, Priority: 1},
		}}
		c.Retry.AttemptTimeout = time.Second
		code, body := read2(newSetup(t, c, base).transport.RoundTrip(request(t, "GET", "http://svc/", "")))(t)
		if code != http.StatusOK {
			t.Errorf("got %d %q", code, body)
		}
	})
}

// TestClassGoesToInternalEndpoints checks that only internal endpoints receive the criticality of a
// request, and never one that was copied from another request.
func TestClassGoesToInternalEndpoints(t *testing.T) {
	for _, internal := range []bool{true, false} {
		var got []string
		base := stub(func(r *http.Request) (*http.Response, error) {
			got = append(got, strings.Join(r.Header[retryhttp.Priority], " "))
			return respond(200), nil
		})
		c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: internal}}}
		s := newSetup(t, c, base)
		for _, ctx := range []context.Context{t.Context(), priority.With(t.Context(), priority.Sheddable)} {
			req := request(t, "GET", "http://svc/", "").WithContext(ctx)
			req.Header.Set(retryhttp.Priority, "critical-plus")
			_, _ = read2(s.transport.RoundTrip(req))(t)
		}
		want := []string{"", "sheddable"}
		if !internal {
			want = []string{"", ""}
		}
		if !slices.Equal(got, want) {
			t.Errorf("internal %v: sent %q, want %q", internal, got, want)
		}
	}
}
