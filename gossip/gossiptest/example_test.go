package gossiptest_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip/gossiptest"
	"github.com/murmuration-go/murmuration/retry"
)

// A page omits its suggestions while their service is throttled, and still shows everything else.
func Example() {
	cluster := gossiptest.New() // in a test use For(t), which fails it if a name is misspelt
	suggestions, err := failover.New("suggestions", failover.Config{
		Cluster: cluster, Endpoints: []failover.Endpoint{{Name: "primary"}},
	})
	if err != nil {
		panic(err)
	}
	page := func() string {
		list := "you may also like: tea"
		ctx := retry.WithFailFast(context.Background()) // or the page waits for the service
		err := suggestions.Do(ctx, func(context.Context, failover.Endpoint) error { return nil })
		if err != nil {
			list = "" // the page is fine without them
		}
		return "coffee " + list
	}
	fmt.Println(page())
	cluster.Dim("suggestions", "primary", 0)
	fmt.Println(page())
	// Output:
	// coffee you may also like: tea
	// coffee
}

// A checkout takes the order and charges it later while payments is down.
func ExampleCluster_Dim() {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer server.Close()
	cluster := gossiptest.New() // in a test use For(t), which fails it if a name is misspelt
	payments, err := failover.New("payments", failover.Config{
		Cluster: cluster, Endpoints: []failover.Endpoint{{Name: "primary", URL: server.URL}},
	})
	if err != nil {
		panic(err)
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(payments, nil).Only("payments")}
	checkout := func(w http.ResponseWriter, r *http.Request) {
		ctx := retry.WithFailFast(r.Context()) // or the checkout waits for payments
		charge, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://payments/charge", nil)
		if err != nil {
			panic(err)
		}
		resp, err := client.Do(charge)
		switch {
		case errors.Is(err, breaker.ErrOpen):
			w.WriteHeader(http.StatusAccepted) // to be charged later
		case err != nil:
			w.WriteHeader(http.StatusBadGateway)
		default:
			_ = resp.Body.Close()
			w.WriteHeader(resp.StatusCode)
		}
	}
	try := func() {
		answer := httptest.NewRecorder()
		checkout(answer, httptest.NewRequest(http.MethodPost, "/checkout", nil))
		fmt.Println(answer.Code)
	}
	try()
	cluster.Dim("payments", "primary", 0)
	try()
	// Output:
	// 200
	// 202
}
