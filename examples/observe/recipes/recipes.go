// Package recipes has tested code to copy. docs/recipes.md shows a part of it.
package recipes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"time"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/otel"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// suggestions returns the fallback if the service has no usable response within 300 ms.
func suggestions(ctx context.Context, client *http.Client, url string, fallback []string) []string {
	ctx, cancel := context.WithTimeout(retry.WithFailFast(ctx), 300*time.Millisecond)
	defer cancel()
	var items []string
	if err := getJSON(ctx, client, url, &items); err != nil {
		slog.DebugContext(ctx, "using the fallback suggestions", "error", err)
		return fallback
	}
	return items
}

func getJSON(ctx context.Context, client *http.Client, url string, into any) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	resp, err := client.Do(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK { // a 503 that retries did not cure comes with a nil error
		return fmt.Errorf("unexpected status %s", resp.Status)
	}
	return json.NewDecoder(resp.Body).Decode(into)
}

// poll calls ready every second until it reports true, fails, or the deadline is near.
//
// Poll outside the group, because "not ready" is not a failure of the endpoint.
func poll(ctx context.Context, ready func(context.Context) (bool, error)) error {
	policy := retry.Policy{MinDelay: time.Second, MaxDelay: time.Second, KeepTrying: true}
	return retry.Do(ctx, policy, func(ctx context.Context) error {
		done, err := ready(ctx)
		if done || err != nil {
			return retry.Permanent(err)
		}
		return errors.New("not ready yet")
	})
}

// withBulkhead allows n attempts in flight and n calls in the queue, and rejects further calls.
//
// A quota limits only the attempts in flight. Limit the wait queue too, or an outage holds thousands of
// callers.
func withBulkhead(config *failover.Config, name string, n int) error {
	slots, err := quota.New(name, quota.Config{Limit: quota.Limit{Count: float64(n)}, MaxWait: -1})
	if err != nil {
		return err
	}
	config.Quotas = append(config.Quotas, slots)
	config.Queue.MaxCalls = n
	return nil
}

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) {
	return f(r)
}

// belowCache returns the transport to give to the cache. guarded is the group's transport.
//
// Put a cache that honours stale-if-error above the group, where it cannot hide an outage. Its requests must
// fail fast, or a stale response comes only after the wait.
func belowCache(guarded http.RoundTripper) http.RoundTripper {
	return roundTripFunc(func(r *http.Request) (*http.Response, error) {
		return guarded.RoundTrip(r.WithContext(retry.WithFailFast(r.Context())))
	})
}

// signer signs each attempt. Its function sign may set headers, and reads the body from GetBody.
//
// A signature that covers the host, the time or a nonce is valid for only one attempt, so it belongs below the
// group, where each attempt has its endpoint's URL and Host. Health checks, redirects and requests for other
// hosts also pass the signer, so sign should check req.URL.Host.
type signer struct {
	next http.RoundTripper
	sign func(*http.Request) error
}

func (s signer) RoundTrip(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context()) // a RoundTripper must not change the request that it gets
	if err := s.sign(req); err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	return s.next.RoundTrip(req)
}

func signedClient(group *failover.Group, sign func(*http.Request) error) *http.Client {
	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper { return signer{next, sign} })
	transport := failoverhttp.NewTransport(group, base).Only("payments")
	transport.Resend = func(r *http.Request) bool { return r.Method == http.MethodPut || r.Method == http.MethodDelete }
	return &http.Client{Transport: transport}
}

func tracedGroup(telemetry *otel.Telemetry, url string) (*failover.Group, error) {
	config := failover.Config{Endpoints: []failover.Endpoint{{URL: url}}}
	telemetry.Instrument(&config)
	return failover.New("payments", config)
}

func tracedClient(telemetry *otel.Telemetry, group *failover.Group) *http.Client {
	base := failoverhttp.Wrap(nil, func(next http.RoundTripper) http.RoundTripper {
		return otelhttp.NewTransport(telemetry.Resends(next))
	})
	return &http.Client{Transport: failoverhttp.NewTransport(group, base).Only("payments")}
}

func tracedConn(group *failover.Group, creds credentials.TransportCredentials) (*failovergrpc.Conn, error) {
	return failovergrpc.NewClient(group,
		grpc.WithTransportCredentials(creds),
		grpc.WithStatsHandler(otelgrpc.NewClientHandler()),
	)
}
