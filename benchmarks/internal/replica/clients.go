package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// A client calls one service.
type client struct {
	service string
	call    func(context.Context) error
}

// connect creates the quota, if there is one, and a Murmuration client for each service.
func (r *replica) connect() (err error) {
	if r.limit > 0 {
		limit := quota.Limit{Count: r.limit, Per: time.Second, Burst: r.burst}
		if r.quota, err = quota.New("vendor", quota.Config{Cluster: r.member, Limit: limit}); err != nil {
			return err
		}
	}
	for _, service := range commaList(r.services) {
		if err := r.addGroup(service, "primary"); err != nil {
			return err
		}
	}
	for i := range r.extraServices {
		service := fmt.Sprintf("another-service-with-a-long-name-%d", i+1)
		if err := r.addGroup(service, "primary-endpoint", "secondary-endpoint", "tertiary-endpoint"); err != nil {
			return err
		}
	}
	return nil
}

func (r *replica) addGroup(service string, endpoints ...string) error {
	config := failover.Config{
		Cluster: r.member,
		Retry:   retry.Policy{AttemptTimeout: r.timeout, Hooks: retry.Hooks{AttemptEnd: recordAttempt}},
		Breaker: breaker.Config{FailureRatio: 0.9}, // This default differs between the releases.
	}
	for _, name := range endpoints {
		e := failover.Endpoint{Name: name, URL: r.url}
		if r.capacity > 0 {
			e.Zone, e.Capacity, e.Internal = "a", r.capacity, true
		}
		config.Endpoints = append(config.Endpoints, e)
	}
	if r.quota != nil {
		config.Quotas = []*quota.Limiter{r.quota}
	}
	g, err := failover.New(service, config)
	if err != nil {
		return err
	}
	if strings.HasPrefix(r.requestURL(), "http") {
		r.addHTTPClient(service, failoverhttp.NewTransport(g, nil))
		return nil
	}
	conn, err := testbed.Dial(g)
	if err != nil {
		return err
	}
	call := func(ctx context.Context) error { return testbed.Check(ctx, conn, "") }
	r.traffic.clients = append(r.traffic.clients, client{service, call})
	return nil
}

func (r *replica) requestURL() string { return strings.TrimPrefix(r.url, "dns+") }

func (r *replica) addHTTPClient(service string, transport http.RoundTripper) {
	c := &http.Client{Transport: transport}
	call := func(ctx context.Context) error { return testbed.Get(ctx, c, r.requestURL()) }
	r.traffic.clients = append(r.traffic.clients, client{service, call})
}
