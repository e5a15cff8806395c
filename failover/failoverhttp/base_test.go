package failoverhttp_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// TestBaseWithACache uses a base that serves some requests from a cache. A request for which it has
// no access token must still not count against the endpoint.
func TestBaseWithACache(t *testing.T) {
	srv := server(t, statuses(http.StatusOK))
	inner := new(http.Transport)
	t.Cleanup(inner.CloseIdleConnections)
	c := failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 3}}
	s := newSetup(t, c, stub(func(r *http.Request) (*http.Response, error) {
		switch r.URL.Path {
		case "/cached":
			return respond(http.StatusOK), nil
		case "/secret":
			return nil, errors.New("no access token")
		}
		return inner.RoundTrip(r)
	}), srv.URL)
	for _, path := range []string{"/", "/cached"} {
		if code, _ := read2(s.client.Get("http://svc" + path))(t); code != http.StatusOK {
			t.Errorf("%s: %d", path, code)
		}
	}
	for range 5 {
		if resp, err := s.client.Get("http://svc/secret"); err == nil {
			t.Errorf("got %s", resp.Status)
		}
	}
	if st := s.group.Explain().Endpoints[0].State; st != breaker.Closed {
		t.Errorf("the breaker is %v", st)
	}
}

func TestBaseIsGuarded(t *testing.T) {
	t.Run("nothing", func(t *testing.T) {
		s := newSetup(t, failover.Config{}, stub(func(*http.Request) (*http.Response, error) { return nil, nil }), "http://a")
		if resp, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", "")); err == nil || resp != nil {
			t.Errorf("got %v, %v", resp, err)
		}
		s.Want(t, neutral)
	})
	t.Run("both", func(t *testing.T) {
		boom := errors.New("boom")
		var body closeCounter
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, stub(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: 200, Body: &body}, boom
		}), "http://a")
		if resp, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", "")); !errors.Is(err, boom) || resp != nil {
			t.Errorf("got %v, %v", resp, err)
		}
		if body.n != 1 {
			t.Errorf("body closed %d times", body.n)
		}
	})
	t.Run("no body", func(t *testing.T) {
		s := newSetup(t, failover.Config{}, stub(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: 204}, nil
		}), "http://a")
		resp, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", ""))
		if err != nil || resp.Body != http.NoBody {
			t.Errorf("got %v, %v", resp, err)
		}
	})
	t.Run("panic", func(t *testing.T) {
		c := failover.Config{Retry: retry.Policy{AttemptTimeout: time.Hour}}
		s := newSetup(t, c, stub(func(r *http.Request) (*http.Response, error) {
			_ = r.Body.Close()
			panic("oops")
		}), "http://a")
		body := &trackedBody{}
		req := request(t, "POST", "http://svc/", "")
		req.Body = body
		defer func() {
			if v := recover(); v != "oops" {
				t.Errorf("recovered %v", v)
			}
			body.wantClosed(t)
		}()
		_, _ = s.transport.RoundTrip(req)
	})
}

type idleCloser struct {
	stub
	n int
}

func (c *idleCloser) CloseIdleConnections() { c.n++ }

func TestCloseIdleConnections(t *testing.T) {
	c := &idleCloser{}
	s := newSetup(t, failover.Config{}, c, "http://a")
	s.client.CloseIdleConnections()
	if c.n != 1 {
		t.Errorf("forwarded %d times", c.n)
	}
	s = newSetup(t, failover.Config{}, stub(nil), "http://a")
	s.client.CloseIdleConnections() // must work for a base without this method
}

func TestLiteral(t *testing.T) {
	body := &trackedBody{}
	req := request(t, "POST", "http://svc/", "")
	req.Body = body
	c := &http.Client{Transport: &failoverhttp.Transport{PreserveHost: true}}
	if _, err := c.Do(req); err == nil || !strings.Contains(err.Error(), "NewTransport") {
		t.Errorf("got %v, want an error that names NewTransport", err)
	}
	body.wantClosed(t)
	if _, err := c.Get("http://svc/"); err == nil {
		t.Error("no error without a body")
	}
	c.CloseIdleConnections()
}

// TestBaseThatGetsTokens checks that a base may fetch access tokens with the request's context. A
// failure to do so does not count against the endpoint, and a request to an unreachable endpoint
// still counts as not sent.
func TestBaseThatGetsTokens(t *testing.T) {
	srv, tokens := server(t, statuses(http.StatusOK)), server(t, statuses(http.StatusOK))
	inner := new(http.Transport)
	t.Cleanup(inner.CloseIdleConnections)
	tokenURL := tokens.URL
	base := stub(func(r *http.Request) (*http.Response, error) {
		ask, err := http.NewRequestWithContext(r.Context(), http.MethodGet, tokenURL, nil)
		if err != nil {
			return nil, err
		}
		resp, err := inner.RoundTrip(ask)
		if err != nil {
			return nil, fmt.Errorf("no access token: %w", err)
		}
		_ = resp.Body.Close()
		return inner.RoundTrip(r)
	})
	s := newSetup(t, failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 3}}, base, srv.URL)
	if code, _ := read2(s.client.Get("http://svc/"))(t); code != http.StatusOK {
		t.Errorf("got %d", code)
	}
	tokenURL = nobody(t)
	for range 5 {
		if resp, err := s.client.Get("http://svc/"); err == nil {
			t.Errorf("got %s", resp.Status)
		}
	}
	if st := s.group.Explain().Endpoints[0].State; st != breaker.Closed {
		t.Errorf("the breaker is %v", st)
	}
	tokenURL = tokens.URL
	s = newSetup(t, failover.Config{}, base, nobody(t), srv.URL)
	if code, _ := read2(s.client.Post("http://svc/", "", strings.NewReader("x")))(t); code != http.StatusOK {
		t.Errorf("got %d", code)
	}
}
