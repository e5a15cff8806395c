package failoverhttp_test

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"strings"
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
	})
	if err != nil {
		log.Fatal(err)
	}
	defer group.Close()
	// Without Only, the requests for any other host would go to the group too.
	client := &http.Client{Transport: failoverhttp.NewTransport(group, nil).Only("payments")}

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
		Default: failover.Config{Retry: retry.Policy{MaxAttempts: 3}},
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

// The first response breaks off after a few bytes, and the caller still reads the whole file.
func ExampleTransport_resume() {
	const file = "the whole file"
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("ETag", `"v1"`) // A download can only be resumed with a validator.
		if r.Header.Get("Range") == "" {
			w.Header().Set("Content-Length", fmt.Sprint(len(file)))
			fmt.Fprint(w, file[:4])
			return
		}
		fmt.Println("the download is resumed")
		http.ServeContent(w, r, "", time.Time{}, strings.NewReader(file))
	}))
	defer server.Close()

	group, err := failover.New("files", failover.Config{Endpoints: []failover.Endpoint{{URL: server.URL}}})
	if err != nil {
		log.Fatal(err)
	}
	defer group.Close()
	transport := failoverhttp.NewTransport(group, nil).Only("files")
	transport.Resume = true
	client := &http.Client{Transport: transport}
	defer client.CloseIdleConnections()

	resp, err := client.Get("http://files/report.txt")
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	fmt.Printf("%q %v\n", body, err)
	// Output:
	// the download is resumed
	// "the whole file" <nil>
}

// A POST is normally sent only once. This server promises that it has not processed a request to
// which it responds with 429, so such a request may be sent again. Check that before you copy this:
// a handler can return 429 after doing its work, and a proxy can return 503 after it.
func ExampleTransport_resendStatus() {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		w.WriteHeader(http.StatusCreated)
	}))
	defer server.Close()

	group, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{URL: server.URL}}})
	if err != nil {
		log.Fatal(err)
	}
	defer group.Close()
	transport := failoverhttp.NewTransport(group, nil).Only("payments")
	transport.ResendStatus = func(code int) bool { return code == http.StatusTooManyRequests }
	client := &http.Client{Transport: transport}
	defer client.CloseIdleConnections()

	resp, err := client.Post("http://payments/charges", "application/json", strings.NewReader(`{"cents": 250}`))
	if err != nil {
		log.Fatal(err)
	}
	defer resp.Body.Close()
	fmt.Println(resp.Status, "after", requests.Load(), "attempts")
	// Output: 201 Created after 2 attempts
}

func ExampleCheckResponse() {
	var requests atomic.Int32
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if requests.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer server.Close()

	err := retry.Do(context.Background(), retry.Policy{}, func(ctx context.Context) error {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, server.URL, nil)
		if err != nil {
			return err
		}
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		return failoverhttp.CheckResponse(ctx, resp, nil)
	})
	fmt.Println(err, "after", requests.Load(), "attempts")
	// Output: <nil> after 2 attempts
}
