//go:build linux

package main

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"

	"golang.org/x/time/rate"
)

// providerLimit is how many requests a second the provider accepts while it throttles.
const providerLimit = 5

// A provider is another company's HTTP API. It runs in the harness, and does not join the cluster.
type provider struct {
	*httptest.Server
	throttling atomic.Bool
}

func startProvider() *provider {
	p := &provider{}
	limiter := rate.NewLimiter(providerLimit, providerLimit)
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if p.throttling.Load() && !limiter.Allow() {
			w.Header().Set("Retry-After", "1")
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}))
	return p
}
