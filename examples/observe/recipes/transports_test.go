package recipes

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

// failingRegions returns a group that tries eu and then us. It replaces http.DefaultTransport with a
// mock that responds with 503, and records the host, signatures and body of each request.
func failingRegions(t *testing.T) (_ *failover.Group, seen *[]string) {
	group, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{URL: "https://eu"}, {URL: "https://us", Priority: 1}},
		Retry:     retry.Policy{MaxAttempts: 2},
	})
	if err != nil {
		t.Fatal(err)
	}
	old, seen := http.DefaultTransport, new([]string)
	t.Cleanup(func() { _ = group.Close(); http.DefaultTransport = old })
	http.DefaultTransport = roundTripFunc(func(r *http.Request) (*http.Response, error) {
		body, _ := io.ReadAll(r.Body)
		_ = r.Body.Close()
		*seen = append(*seen, fmt.Sprintf("%s %v %s", r.Host, r.Header["Signature"], body))
		return respond(503, "")(r)
	})
	return group, seen
}

func wantSent(t *testing.T, client *http.Client, method string, seen *[]string, want ...string) {
	t.Helper()
	req, _ := http.NewRequestWithContext(t.Context(), method, "https://payments/", strings.NewReader("data"))
	resp, err := client.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if !slices.Equal(*seen, want) {
		t.Errorf("%s sent %q, want %q", method, *seen, want)
	}
}

func TestSigning(t *testing.T) {
	for method, attempts := range map[string]int{"PUT": 2, "DELETE": 2, "POST": 1} {
		synctest.Test(t, func(t *testing.T) {
			group, seen := failingRegions(t)
			client := signedClient(group, func(r *http.Request) error {
				body, err := r.GetBody()
				if err != nil {
					return err
				}
				data, _ := io.ReadAll(body)
				r.Header.Add("Signature", fmt.Sprintf("%d/%s/%s", len(*seen), r.Host, data))
				return body.Close()
			})
			wantSent(t, client, method, seen, []string{"eu [0/eu/data] data", "us [1/us/data] data"}[:attempts]...)
		})
		synctest.Test(t, func(t *testing.T) { // without Resend
			group, seen := failingRegions(t)
			wantSent(t, &http.Client{Transport: failoverhttp.NewTransport(group, nil)}, method, seen, "eu [] data")
		})
	}
}

func TestStackWithOtelhttp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		group, seen := failingRegions(t)
		payments := failoverhttp.NewTransport(group, otelhttp.NewTransport(failoverhttp.StandardClient().Transport)).Only("payments")
		hosts, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: otelhttp.NewTransport(payments)})
		if err != nil {
			t.Fatal(err)
		}
		wantSent(t, &http.Client{Transport: hosts}, "GET", seen, "eu [] data", "us [] data")
	})
}
