package failoverhttp_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// standbyOnly fails all requests to a.test, and records what other hosts receive.
type standbyOnly struct{ received []string }

func (s *standbyOnly) RoundTrip(r *http.Request) (*http.Response, error) {
	resp := &http.Response{StatusCode: http.StatusServiceUnavailable, Header: http.Header{}, Body: http.NoBody, Request: r}
	if r.URL.Host == "a.test" {
		return resp, nil
	}
	s.received = append(s.received, r.URL.String()+r.Referer()+r.Header.Get("Authorization"))
	resp.StatusCode = http.StatusOK
	if to := r.URL.Query().Get("to"); to != "" {
		resp.StatusCode = http.StatusFound
		resp.Header.Set("Location", to)
	}
	return resp, nil
}

func TestStandbyGetsNothingOfThePrimarysURL(t *testing.T) {
	const a, b = "https://a.test/v3/key-a", "https://b.test/rpc/key-b"
	for name, c := range map[string]struct{ primary, standby, request, want string }{
		"the URL itself":        {a, b, a, b},
		"an escaped path":       {a + "/", b, a + "/x%2Fy?page=2", b + "/x%2Fy?page=2"},
		"another spelling":      {"a.test/v3/key-a", b, "https://A.test.:443/v3/key%2Da/x", b + "/x"},
		"a bare standby":        {a, "https://b.test", a + "/x", "https://b.test/x"},
		"a bare standby's /v1":  {"https://a.test/v1", "https://b.test", "https://a.test/v1/x", "https://b.test/v1/x"},
		"a longer plain prefix": {"https://a.test/order-api/v1beta", "https://b.test", "https://a.test/order-api/v1beta", "https://b.test/order-api/v1beta"},
		"equal prefixes":        {"https://a.test/v1", "https://b.test/v1", "https://a.test/v1/x", "https://b.test/v1/x"},
		"a longer segment":      {"https://a.test/v1", b, "https://a.test/v10", b + "/v10"},
		"an alias":              {"https://a.test/v1", b, "https://api/v1/x", b + "/v1/x"},
		"a redirect":            {a, b, a + "/x?to=y", b + "/x?to=y " + b + "/y"},
		"a redirect outside":    {a, b, a + "?to=/y", b + "?to=/y https://b.test/y"},
		"a query":               {"https://a.test/?key=a", b, "https://a.test/x?key=a&page=2", b + "/x?page=2"},
		"a login":               {"https://app:a@a.test", b, "https://app:a@a.test/x", b + "/x"},
	} {
		for _, mode := range []string{"priorities", "active/passive", "removed"} {
			if strings.ContainsAny(c.primary, "?@") && mode != "removed" {
				continue // Calls end at an endpoint whose URL is unusable.
			}
			virtualtime.Test(t, func(t *testing.T) {
				config := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: c.primary}, {Name: "b", URL: c.standby, Priority: 1}}}
				if mode == "active/passive" {
					config.ActivePassive = &failover.ActivePassive{TwoWay: true}
				}
				g, err := failover.New("api", config)
				if err == nil && mode == "removed" {
					err = g.Update(config.Endpoints[1:])
				}
				if err != nil {
					t.Fatal(err)
				}
				defer g.Close()
				var servers standbyOnly
				req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, c.request, nil)
				resp, err := (&http.Client{Transport: failoverhttp.NewTransport(g, &servers)}).Do(req)
				if err != nil {
					t.Fatalf("%s, %s: %v", name, mode, err)
				}
				defer resp.Body.Close()
				if got := strings.Join(servers.received, " "); got != c.want {
					t.Errorf("%s, %s: the standby receives %s, want %s", name, mode, got, c.want)
				}
			})
		}
	}
}
