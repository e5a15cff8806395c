package failoverhttp_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// hangingServer starts a server in memory that counts POSTs, and does not respond to requests with
// the query "hang". It returns a transport for it.
func hangingServer(t *testing.T, http2 bool, posts *atomic.Int32) *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(!http2)
	protocols.SetUnencryptedHTTP2(http2)
	srv := &http.Server{Protocols: protocols, Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			posts.Add(1)
		}
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.RawQuery == "hang" {
			<-r.Context().Done()
			panic(http.ErrAbortHandler) // Returning would send a response, which races with the timeout.
		}
	})}
	base := servePipes(t, srv)
	base.Protocols = protocols
	return base
}

// TestPostThatTimesOutInAWrapper lets a wrapper delay the first attempt of a POST beyond its timeout.
// Whether or not the call is retried, the server must get the request at most once.
func TestPostThatTimesOutInAWrapper(t *testing.T) {
	// own is a transport that the wrapper has in addition to next.
	type wrapper func(r *http.Request, next, own http.RoundTripper) (*http.Response, error)
	hanging := func(ctx context.Context, r *http.Request) *http.Request {
		r = r.Clone(ctx)
		r.URL.RawQuery = "hang"
		return r
	}
	passesLate := func(r *http.Request, next, _ http.RoundTripper) (*http.Response, error) {
		time.Sleep(2 * time.Second)
		return next.RoundTrip(r)
	}
	givesUp := func(r *http.Request, _, _ http.RoundTripper) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	asksForToken := func(r *http.Request, next, _ http.RoundTripper) (*http.Response, error) {
		return next.RoundTrip(request(t, "GET", "http://tokens/?hang", "").WithContext(r.Context()))
	}
	sendsLater := func(r *http.Request, next, own http.RoundTripper) (*http.Response, error) {
		go func() {
			if resp, err := passesLate(r.WithContext(context.WithoutCancel(r.Context())), next, own); err == nil {
				_ = resp.Body.Close()
			}
		}()
		return givesUp(r, next, own)
	}
	sendsLaterItself := func(r *http.Request, _, own http.RoundTripper) (*http.Response, error) {
		return sendsLater(r, own, own)
	}
	sends := func(r *http.Request, next, _ http.RoundTripper) (*http.Response, error) {
		return next.RoundTrip(hanging(r.Context(), r))
	}
	sendsCopyItself := func(r *http.Request, _, own http.RoundTripper) (*http.Response, error) {
		r = hanging(r.Context(), r)
		r.Body, _ = r.GetBody()
		return own.RoundTrip(r)
	}
	sendsUntraced := func(r *http.Request, _, own http.RoundTripper) (*http.Response, error) {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		return own.RoundTrip(hanging(ctx, r))
	}
	fallsBack := func(r *http.Request, next, own http.RoundTripper) (*http.Response, error) {
		_, _ = sendsUntraced(r, next, own)
		return next.RoundTrip(r)
	}
	for name, c := range map[string]struct {
		first                           wrapper
		opaque, http2, noBody, streamed bool
		cold                            bool // no call precedes the POST
		bypasses                        bool // the wrapper sends all other requests with own
		unsent                          bool // the call fails although nothing was sent, because that cannot be known
		retried                         bool
	}{
		"passes late":                  {first: passesLate, cold: true, retried: true},
		"passes late, HTTP2":           {first: passesLate, http2: true, retried: true},
		"passes late, no body":         {first: passesLate, noBody: true, retried: true},
		"passes late, streamed":        {first: passesLate, streamed: true, retried: true},
		"passes late, opaque":          {first: passesLate, opaque: true, retried: true},
		"gives up":                     {first: givesUp, unsent: true},
		"asks for a token":             {first: asksForToken, unsent: true},
		"sends later":                  {first: sendsLater, unsent: true},
		"sends later, opaque":          {first: sendsLater, opaque: true},
		"sends later itself":           {first: sendsLaterItself, bypasses: true},
		"sends later itself, cold":     {first: sendsLaterItself, cold: true},
		"sends":                        {first: sends},
		"sends a copy itself":          {first: sendsCopyItself},
		"sends untraced":               {first: sendsUntraced},
		"sends untraced, no body":      {first: sendsUntraced, noBody: true},
		"sends untraced, streamed":     {first: sendsUntraced, streamed: true},
		"sends untraced, opaque":       {first: sendsUntraced, opaque: true},
		"sends and falls back":         {first: fallsBack},
		"sends and falls back, opaque": {first: fallsBack, opaque: true},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var received, attempts atomic.Int32
				plain := hangingServer(t, c.http2, &received)
				own := plain.Clone()
				around := func(next http.RoundTripper) http.RoundTripper {
					return stub(func(r *http.Request) (*http.Response, error) {
						if r.Method == http.MethodPost && attempts.Add(1) == 1 {
							return c.first(r, next, own)
						}
						if c.bypasses {
							return own.RoundTrip(r)
						}
						return next.RoundTrip(r)
					})
				}
				base := failoverhttp.Wrap(plain, around)
				if c.opaque {
					base = around(plain)
				}
				s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}, base, "http://a")
				t.Cleanup(func() { _ = s.group.Close() })
				if !c.cold {
					read2(s.client.Get("http://svc/"))(t)
				}

				req := request(t, "POST", "http://svc/", "order")
				if c.noBody {
					req = request(t, "POST", "http://svc/", "")
				}
				if c.streamed {
					req.Body, req.GetBody = &trackedBody{Reader: strings.NewReader("order")}, nil
				}
				resp, err := s.client.Do(req)
				if err == nil {
					_ = resp.Body.Close()
				}
				if (err == nil) != c.retried {
					t.Errorf("the call ended with %v after %d attempts", err, attempts.Load())
				}
				time.Sleep(time.Minute) // The wrapper may still send the first attempt.
				if n := received.Load(); n > 1 || n == 0 && !c.unsent {
					t.Errorf("the server got the request %d times", n)
				}
			})
		})
	}
}

func TestSlowWrapperDoesNotCountAgainstTheEndpoint(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		base := failoverhttp.Wrap(hangingServer(t, false, new(atomic.Int32)), func(next http.RoundTripper) http.RoundTripper {
			return stub(func(r *http.Request) (*http.Response, error) {
				time.Sleep(2 * time.Second)
				return next.RoundTrip(r)
			})
		})
		c := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}, Breaker: breaker.Config{ConsecutiveFailures: 2}}
		s := newSetup(t, c, base, "http://a")
		t.Cleanup(func() { _ = s.group.Close() })
		if _, err := s.client.Get("http://svc/"); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("got %v, want a timeout", err)
		}
		if state := s.group.Explain().Endpoints[0].State; state != breaker.Closed {
			t.Errorf("the breaker is %v", state)
		}
	})
}
