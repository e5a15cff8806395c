package main

import (
	"net/http"
	"testing"

	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// TestFailover checks that a call goes to the other zone only while the client's own zone is down.
func TestFailover(t *testing.T) {
	east, west := startZone("east"), startZone("west")
	defer east.Close()
	defer west.Close()
	payments, err := newGroup(east.URL, west.URL)
	if err != nil {
		t.Fatal(err)
	}
	defer payments.Close()
	client := &http.Client{Transport: failoverhttp.NewTransport(payments, nil).Only("payments")}

	for i, want := range []string{"east", "east", "west", "east"} {
		east.down.Store(want == "west")
		if got, err := call(t.Context(), client); got != want || err != nil {
			t.Errorf("call %d: got %q, %v; want %q", i+1, got, err, want)
		}
	}
}
