package failoverhttp_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// guide redirects requests for /go, under any prefix, to the URL in the query, in which SELF stands
// for the requested host. For all other requests it returns the server's name and the request.
func guide(tb testing.TB, name string) (url string) {
	return server(tb, func(_ int, w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/go") {
			w.Header().Set("Location", strings.ReplaceAll(r.URL.Query().Get("to"), "SELF", r.Host))
			w.WriteHeader(http.StatusFound)
			return
		}
		w.Header().Set(retryhttp.Retry, "no")
		fmt.Fprint(w, name, " ", r.URL.Path, " ", r.Header.Get("Authorization"), r.Header.Get(retryhttp.PreviousAttempts))
	}).URL
}

func TestRedirects(t *testing.T) {
	ours, other := guide(t, "ours"), guide(t, "other")
	for _, tc := range []struct {
		name, prefix, to, want string
		preserve               bool
	}{
		{name: "path", to: "/new", want: "ours /new secret"},
		{name: "itself", to: "http://SELF/new", want: "ours /new secret"},
		{name: "itself, as the caller calls it", to: "http://SELF/new", preserve: true, want: "ours /new secret"},
		{name: "path below the prefix", prefix: "/api", to: "/api/new", want: "ours /api/new secret"},
		{name: "relative below the prefix", prefix: "/api", to: "new", want: "ours /api/new secret"},
		{name: "itself below the prefix", prefix: "/api", to: "http://SELF/api/new", want: "ours /api/new secret"},
		{name: "the same, as the caller calls it", prefix: "/api", to: "http://SELF/api/new", preserve: true, want: "ours /api/new secret"},
		{name: "beyond the prefix", prefix: "/api", to: "/login", want: "ours /login "},
		{name: "chain", prefix: "/api", to: "/api/go?to=new", want: "ours /api/new secret"},

		{name: "elsewhere", to: other + "/new", want: "other /new "},
		{name: "elsewhere, and on", prefix: "/api", to: other + "/go?to=/new", want: "other /new "},
		{name: "elsewhere, and back", prefix: "/api", to: other + "/go?to=" + ours + "/api/new", want: "ours /api/new "},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newSetup(t, failover.Config{}, nil, ours+tc.prefix)
			s.transport.PreserveHost = tc.preserve
			req := request(t, "GET", "http://svc/go?to="+tc.to, "")
			req.Header.Set("Authorization", "secret")
			resp, err := s.client.Do(req)
			if _, got := read(t, resp, err); got != tc.want {
				t.Errorf("got %q, want %q", got, tc.want)
			}
			if resp.Header.Get(retryhttp.Retry) != "" {
				t.Error("somebody else's word on retries is passed on")
			}
			ends := s.Seen()
			if within := strings.HasSuffix(tc.want, "secret"); within != (len(ends) > 1) {
				t.Errorf("%d requests went through the group", len(ends))
			}
		})
	}
}

// TestRedirectLeavesTheGroup checks that a request that leaves the group by a redirect does not
// count against an endpoint, is not retried, and does not carry the number of previous attempts.
func TestRedirectLeavesTheGroup(t *testing.T) {
	tries := 0
	other := server(t, func(n int, w http.ResponseWriter, r *http.Request) {
		if tries = n; r.Header.Get(retryhttp.PreviousAttempts) != "" {
			t.Error("a stranger is told of earlier attempts")
		}
		w.WriteHeader(503)
	})
	s := newSetup(t, failover.Config{}, nil, guide(t, "ours"))
	req := request(t, "GET", "http://svc/go?to="+other.URL, "")
	req.Header.Set(retryhttp.PreviousAttempts, "1")
	if code, _ := read2(s.client.Do(req))(t); code != 503 || tries != 1 {
		t.Errorf("got %d after %d tries", code, tries)
	}
	s.Want(t, success)
	if code, _ := read2(s.client.Get("http://svc/"))(t); code != 200 {
		t.Errorf("the next call got %d", code)
	}
	s.Want(t, success, success)
}

// A redirect back to the group can lead to any endpoint, and not only to the one that sent it.
func TestRedirectToAnotherEndpoint(t *testing.T) {
	n := 0
	a := server(t, func(k int, w http.ResponseWriter, r *http.Request) {
		if n = k; k == 1 {
			http.Redirect(w, r, "/a/new", http.StatusTemporaryRedirect)
			return
		}
		w.WriteHeader(503)
	})
	s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 2}}, nil, a.URL+"/a", guide(t, "b")+"/b")
	if _, got := read2(s.client.Get("http://svc/old"))(t); got != "b /b/new " || n != 2 {
		t.Errorf("got %q", got)
	}
}

// If a client uses two groups, a redirect out of one group may lead into the other.
func TestRedirectToAnotherGroup(t *testing.T) {
	a := newSetup(t, failover.Config{}, nil, guide(t, "a"))
	b := newSetup(t, failover.Config{}, nil, guide(t, "b"))
	both := &http.Client{Transport: stub(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == "a" {
			return a.transport.Only("a").RoundTrip(r)
		}
		return b.transport.Only("b").RoundTrip(r)
	})}
	if _, got := read2(both.Get("http://a/go?to=http://b/new"))(t); got != "b /new " {
		t.Errorf("got %q", got)
	}
}

// TestLocationWithoutRedirect checks that the URLs in a response are rewritten for the caller even
// if it is not a redirect.
func TestLocationWithoutRedirect(t *testing.T) {
	srv := server(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Location", "http://"+r.Host+"/api/things/1")
		w.Header().Set("Content-Location", "/api/things/1?full")
		w.WriteHeader(http.StatusCreated)
	})
	s := newSetup(t, failover.Config{}, nil, srv.URL+"/api")
	req := request(t, "POST", "http://svc/things", "thing")
	resp, err := s.transport.RoundTrip(req)
	read(t, resp, err)
	if at, err := resp.Location(); err != nil || at.String() != "http://svc/things/1" {
		t.Errorf("made at %v, %v", at, err)
	}
	if at := resp.Header.Get("Content-Location"); at != "/things/1?full" || resp.Request != req {
		t.Errorf("content at %q, response to %v", at, resp.Request.URL)
	}
}

// TestHostOfTheCaller has the caller set a Host. As with net/http, redirects within that host keep
// it, and redirects to the endpoint's own name do not.
func TestHostOfTheCaller(t *testing.T) {
	srv := server(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		if to := r.URL.Query().Get("to"); to != "" {
			http.Redirect(w, r, to, http.StatusFound)
			return
		}
		fmt.Fprint(w, r.Host)
	})
	own := strings.TrimPrefix(srv.URL, "http://")
	for to, want := range map[string]string{"/new": "tenant.example", "http://tenant.example/new": "tenant.example", srv.URL + "/new": own} {
		s := newSetup(t, failover.Config{}, nil, srv.URL)
		req := request(t, "GET", srv.URL+"/?to="+to, "")
		req.Host = "tenant.example"
		if _, got := read2(s.client.Do(req))(t); got != want {
			t.Errorf("redirected to %s, the endpoint is called %q, want %q", to, got, want)
		}
	}
}

func TestRedirectOutsideDropsReservedHeaders(t *testing.T) {
	s := newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
		if r.URL.Host == "a.test" {
			return respond(302, "Location", "http://outside.test/"), nil
		}
		return respond(503, "Murmuration-Retry", "no", "Murmuration-Fault", "below", "Murmuration-Waited", "100", "Murmuration-Because", "db"), nil
	}), "http://a.test")
	resp, err := s.client.Get("http://svc/")
	code, _ := read(t, resp, err)
	if code != 503 || len(resp.Header) != 0 {
		t.Errorf("got %d with %v, want 503 without headers", code, resp.Header)
	}
}
