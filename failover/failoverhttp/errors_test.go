package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// TestErrorsOfTheBase checks which errors are the base's own, as clients find them in the
// *url.Error.
func TestErrorsOfTheBase(t *testing.T) {
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	for _, c := range []struct {
		name, method string
		base         error
		config       failover.Config
		ctx          context.Context
		typed, same  bool
	}{
		{name: "a request that is sent once", method: "POST", base: io.EOF, same: true},
		{name: "of a program that looks for the type", method: "POST", base: io.EOF, typed: true},
		{name: "several attempts", method: "GET", base: io.EOF},
		{name: "one attempt by the policy", method: "GET", base: io.EOF, config: failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, same: true},
		{name: "the caller gives up", method: "GET", base: context.Canceled, ctx: cancelled, same: true},
		{name: "an attempt has no more time", method: "POST", config: failover.Config{Retry: retry.Policy{AttemptTimeout: 10 * time.Millisecond}}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.config.Retry.BaseDelay = -1
			s := newSetup(t, c.config, stub(func(r *http.Request) (*http.Response, error) {
				if c.base == nil {
					<-r.Context().Done()
					return nil, r.Context().Err()
				}
				return nil, c.base
			}), "http://a")
			s.transport.RetryErrors = c.typed
			req := request(t, c.method, "http://a/", "")
			if c.ctx != nil {
				req = req.WithContext(c.ctx)
			}
			_, err := s.client.Do(req)
			var u *url.Error
			var e *retry.Error
			if !errors.As(err, &u) || (u.Err == c.base) != c.same || errors.As(err, &e) == c.same {
				t.Errorf("got a %T: %v", u.Err, err)
			}
			if retry.NotSent(err) {
				t.Errorf("%v counts as not sent", err)
			}
		})
	}
}

// TestCallersCancellationCause covers net/http returning the cause with which a context has ended.
func TestCallersCancellationCause(t *testing.T) {
	mine := errors.New("mine")
	for _, limit := range []time.Duration{0, time.Hour} {
		for _, method := range []string{"GET", "POST"} {
			virtualtime.Test(t, func(t *testing.T) {
				s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: limit}}, stub(func(r *http.Request) (*http.Response, error) {
					<-r.Context().Done()
					return nil, context.Cause(r.Context())
				}), "http://a")
				late, stop := context.WithTimeoutCause(t.Context(), time.Second, mine)
				defer stop()
				cancelled, cancel := context.WithCancelCause(t.Context())
				time.AfterFunc(2*time.Second, func() { cancel(mine) })
				for _, ctx := range []context.Context{late, cancelled} {
					if _, err := s.transport.RoundTrip(request(t, method, "http://a/", "").WithContext(ctx)); err != mine {
						t.Errorf("%s with AttemptTimeout %v: got a %T: %v", method, limit, err, err)
					}
				}
			})
		}
	}
}

// TestErrorOfInvalidRequest checks that the error of an invalid request has the text of net/http's
// error, wraps it, and satisfies retry.NotSent.
func TestErrorOfInvalidRequest(t *testing.T) {
	srv := server(t, statuses(200))
	for _, spoil := range []func(*http.Request){
		func(r *http.Request) { r.Header["a b"] = []string{"c"} },
		func(r *http.Request) { r.Header["A"] = []string{"b\nc"} },
		func(r *http.Request) { r.Header = nil },
		func(r *http.Request) { r.Trailer = http.Header{"A\x00": nil} },
		func(r *http.Request) { r.Method = "G T" },
		func(r *http.Request) { r.URL.Scheme = "gopher" },
		func(r *http.Request) { r.URL.Host = "" },
	} {
		req := request(t, "GET", srv.URL, "")
		spoil(req)
		_, want := new(http.Transport).RoundTrip(req)
		_, err := newSetup(t, failover.Config{}, nil, "").transport.RoundTrip(req)
		if err.Error() != want.Error() || !reflect.DeepEqual(errors.Unwrap(err), want) || !retry.NotSent(&url.Error{Err: err}) {
			t.Errorf("got a %T: %v, not sent: %v; want %v", err, err, retry.NotSent(err), want)
		}
	}
}

// TestClientTimeoutIsNamed checks that the error names the Timeout of an http.Client. The Client
// does that only if its own timer has fired when the error arrives, and the context's deadline
// expires at the same moment.
func TestClientTimeoutIsNamed(t *testing.T) {
	base := stub(func(r *http.Request) (*http.Response, error) {
		switch r.URL.Path {
		case "/away":
			return respond(302, "Location", "http://elsewhere/"), nil
		case "/body":
			resp := respond(200)
			body, w := io.Pipe()
			context.AfterFunc(r.Context(), func() { w.CloseWithError(r.Context().Err()) })
			resp.Body = body
			return resp, nil
		}
		<-r.Context().Done()
		return nil, r.Context().Err()
	})
	for _, path := range []string{"/", "/away", "/body"} {
		virtualtime.Test(t, func(t *testing.T) {
			for range 50 {
				s := newSetup(t, failover.Config{}, base, "http://a")
				s.client.Timeout = time.Second
				resp, err := s.client.Get("http://svc" + path)
				if err == nil {
					_, err = io.ReadAll(resp.Body)
					_ = resp.Body.Close()
				}
				if err == nil || !strings.Contains(err.Error(), "Client.Timeout") {
					t.Errorf("%s: got %v", path, err)
					return
				}
			}
		})
	}
}
