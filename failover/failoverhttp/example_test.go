package failoverhttp_test

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

func ExampleNewTransport() {
	west := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(http.StatusServiceUnavailable)
	}))
	defer west.Close()
	east := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintln(w, "paid by east:", r.URL)
	}))
	defer east.Close()

	group, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{
			{Name: "west", URL: west.URL + "/v1"},
			{Name: "east", URL: east.URL + "/v1", Priority: 1},
		},
		Retry: retry.Policy{AttemptTimeout: 2 * time.Second},
		Queue: failover.QueueConfig{MaxWait: 10 * time.Second},
	})
	if err != nil {
		log.Fatal(err)
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(group, nil)}

	resp, err := client.Get("http://payments/invoices/7") // west or east fills in the host
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	fmt.Print(string(body))
	client.CloseIdleConnections()
	// Output: paid by east: /v1/invoices/7
}

func ExampleStandardClient() {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()

	client := failoverhttp.StandardClient()
	defer client.CloseIdleConnections()

	resp, err := client.Get(server.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status, "after", requests.Load(), "attempts")
	// Output: 200 OK after 2 attempts
}

func ExampleNewPerHost() {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusInternalServerError)
		}
	}))
	defer server.Close()

	transport, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
		// Each host gets its own circuit breaker and retry budget with these settings.
		Default: failover.Config{Retry: retry.Policy{AttemptTimeout: 2 * time.Second}},
		Configure: func(_ string, t *failoverhttp.Transport) {
			t.RetryStatus = func(code int) bool { return code == 429 || code >= 500 }
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer transport.Close()
	client := &http.Client{Transport: transport}
	defer client.CloseIdleConnections()

	resp, err := client.Get(server.URL)
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status, "after", requests.Load(), "attempts")
	// Output: 200 OK after 2 attempts
}

// logging stands for instrumentation such as otelhttp.NewTransport.
type logging struct{ next http.RoundTripper }

func (l logging) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := l.next.RoundTrip(r)
	if err == nil {
		fmt.Println("attempt:", resp.Status)
	}
	return resp, err
}

func ExampleWrap() {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()

	group, err := failover.New("payments", failover.Config{
		Endpoints: []failover.Endpoint{{URL: server.URL}},
	})
	if err != nil {
		log.Fatal(err)
	}
	defer group.Close()
	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper { return logging{next} })
	client := &http.Client{Transport: failoverhttp.NewTransport(group, base).Only("payments")}
	defer client.CloseIdleConnections()

	resp, err := client.Get("http://payments/invoices/7")
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	// Output:
	// attempt: 503 Service Unavailable
	// attempt: 200 OK
}
