package heterogeneous

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func transport(t *testing.T, a, b string, base roundTripper) *failoverhttp.Transport {
	g, err := failover.New("svc", failover.Config{Endpoints: []failover.Endpoint{{URL: a}, {URL: b}}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	return failoverhttp.NewTransport(g, base)
}

func response(code int, location string) (*http.Response, error) {
	return &http.Response{StatusCode: code, Header: http.Header{"Location": {location}}, Body: http.NoBody}, nil
}

func getTenTimes(t *testing.T, via http.RoundTripper, url string) {
	t.Helper()
	for range 10 {
		resp, err := (&http.Client{Transport: via, Timeout: time.Minute}).Get(url)
		if err != nil || resp.StatusCode != 200 {
			t.Fatalf("got %v, %v", resp, err)
		}
		resp.Body.Close()
	}
}

func TestRedirectBeginsAtTheEndpointThatItNames(t *testing.T) {
	for _, location := range []string{"http://SELF/SELF", "/SELF", "http://a.test/a.test", "http://b.test/b.test"} {
		getTenTimes(t, transport(t, "http://a.test", "http://b.test", func(r *http.Request) (*http.Response, error) {
			switch r.URL.Path {
			case "/":
				return response(303, strings.ReplaceAll(location, "SELF", r.URL.Host))
			case "/" + r.URL.Host:
				return response(200, "")
			}
			return response(404, "")
		}), "http://a.test/")
	}
}

// Each endpoint repeats its query in a redirect, after which a.test fails.
func TestQueryGoesOnlyToItsEndpoint(t *testing.T) {
	for _, url := range []string{"http://svc/?page=2", "http://a.test/?page=2&key=s%2Fa"} {
		virtualtime.Test(t, func(t *testing.T) {
			getTenTimes(t, transport(t, "http://a.test?key=s/a", "http://b.test?v=1", func(r *http.Request) (*http.Response, error) {
				if want := map[string]string{"a.test": "key=s/a&page=2", "b.test": "v=1&page=2"}[r.URL.Host]; r.URL.RawQuery != want {
					t.Errorf("got a request for %v, want the query %s", r.URL, want)
				}
				switch {
				case r.URL.Path == "/":
					return response(302, "/next?"+r.URL.Query().Encode())
				case r.URL.Host == "a.test":
					return response(503, "")
				case strings.Contains(r.Referer(), "key"):
					t.Errorf("b.test got the Referer %s", r.Referer())
				}
				return response(200, "")
			}), url)
		})
	}
}

func TestStallTimeoutLimitsRetryResponse(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		via := transport(t, "http://a.test", "http://b.test", func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "b.test" {
				return response(200, "")
			}
			body, w := io.Pipe()
			context.AfterFunc(r.Context(), func() { w.CloseWithError(context.Canceled) })
			return &http.Response{StatusCode: 206, Body: body}, nil
		})
		via.StallTimeout = sec
		via.RetryResponse = func(resp *http.Response) bool {
			io.Copy(io.Discard, resp.Body)
			return false
		}
		getTenTimes(t, via, "http://svc/")
	})
}

func TestQueryFollowsNoRedirectOfAnotherHost(t *testing.T) {
	next := map[string]string{
		"http://a.test/v1/?key=a":    "/files?key=a",
		"http://b.test/v1/?key=b":    "http://a.test/files?key=b",
		"http://a.test/files?key=a":  "/files/?key=a",
		"http://a.test/files/?key=a": "http://cdn.test/",
		"http://cdn.test/":           "http://b.test/admin",
	}
	getTenTimes(t, transport(t, "http://a.test/v1?key=a", "http://b.test/v1?key=b", func(r *http.Request) (*http.Response, error) {
		switch to := next[r.URL.String()]; {
		case strings.Contains(r.Referer(), "key"):
			t.Errorf("%v got the Referer %s", r.URL, r.Referer())
		case to != "":
			return response(302, to)
		case r.URL.String() != "http://b.test/admin":
			t.Errorf("got a request for %v", r.URL)
		}
		return response(200, "")
	}), "http://svc/")
}

func TestQueryIsNeverDowngradedToPlainHTTP(t *testing.T) {
	next := map[string]string{"/v1/": "/files", "/files": "/files/"}
	getTenTimes(t, transport(t, "https://a.test/v1?key=a", "https://b.test/v1?key=b", func(r *http.Request) (*http.Response, error) {
		if r.URL.Scheme != "https" || !r.URL.Query().Has("key") {
			t.Errorf("got a request for %v", r.URL)
		}
		if path := next[r.URL.Path]; path != "" {
			return response(302, "http://"+r.URL.Host+path+"?"+r.URL.RawQuery)
		}
		return response(200, "")
	}), "http://svc/")
}

func TestQueryStaysOutOfLinks(t *testing.T) {
	via := transport(t, "http://a.test/v1?key=a", "http://b.test/v1?key=b", func(r *http.Request) (*http.Response, error) {
		ref := "/v2/items?" + r.URL.RawQuery
		header := http.Header{"Link": {"<" + ref + ">; rel=next"}, "Content-Location": {ref}}
		return &http.Response{StatusCode: http.StatusOK, Header: header, Body: http.NoBody}, nil
	})
	req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://svc/", nil)
	resp, err := via.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	for _, name := range []string{"Link", "Content-Location"} {
		if value := resp.Header.Get(name); !strings.Contains(value, "/v2/items") || strings.Contains(value, "key") {
			t.Errorf("%s is %q", name, value)
		}
	}
}

func TestQueryFollowsNoRedirectToAnotherSchemeOrPort(t *testing.T) {
	for _, origin := range []string{"http://b.test", "http://a.test:443", "http://a.test:8080"} {
		getTenTimes(t, transport(t, "https://a.test/v1?key=a", "https://b.test/v1?key=b", func(r *http.Request) (*http.Response, error) {
			if r.URL.Scheme != "https" && r.URL.Query().Has("key") {
				t.Errorf("got a request for %v", r.URL)
			}
			switch r.URL.Path {
			case "/v1/":
				return response(302, "/files")
			case "/files":
				return response(302, origin+"/done?"+r.URL.RawQuery)
			}
			return response(200, "")
		}), "http://svc/")
	}
}
