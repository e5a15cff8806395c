package golden

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	serviceURL = "http://service"
	keys       = 20 // that keyed calls use in turn
	rareCalls  = 5  // One call in this many is a write among reads, or a read among watches.
)

// client returns the function that makes a call of the scenario's kind.
func (s scenario) client(t *testing.T, group *failover.Group, servers *servers) func(context.Context) error {
	t.Helper()
	if s.usesGRPC() {
		return s.grpcClient(t, group, servers)
	}
	if s.kind == "Do" {
		return func(ctx context.Context) error {
			return group.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
				return send(ctx, servers, http.MethodGet, e.URL)
			})
		}
	}
	transport := failoverhttp.NewTransport(group, servers)
	if s.setting == "resume" {
		transport.Resume = true
		transport.StallTimeout = 811 * time.Millisecond
	}
	return func(ctx context.Context) error {
		number := callOf(ctx).number
		switch s.kind {
		case "download":
			return download(ctx, transport)
		case "keyed":
			ctx = failover.WithAffinity(ctx, strconv.FormatUint(number%keys, 10))
		case "poll":
			if number%100 < 30 { // For a while, there are only long polls.
				return send(breaker.WithLongPoll(ctx), transport, http.MethodGet, serviceURL+pollPath)
			}
		case "watch":
			if number%rareCalls != 0 {
				return watch(ctx, transport)
			}
		case "mixed":
			if number%rareCalls == 0 {
				return send(ctx, transport, http.MethodPost, serviceURL)
			}
		case "POST":
			return send(ctx, transport, http.MethodPost, serviceURL)
		}
		return send(ctx, transport, http.MethodGet, serviceURL)
	}
}

func send(ctx context.Context, via http.RoundTripper, method, url string) error {
	_, err := fetch(ctx, via, method, url)
	return err
}

// watch makes a long poll with a deadline and a timeout of its own.
func watch(ctx context.Context, via http.RoundTripper) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*watchLength+991)
	defer cancel()
	ctx = retry.WithAttemptTimeout(breaker.WithLongPoll(ctx), 3*watchLength)
	return send(ctx, via, http.MethodGet, serviceURL+watchPath)
}

func download(ctx context.Context, via http.RoundTripper) error {
	body, err := fetch(ctx, via, http.MethodGet, serviceURL+filePath)
	if err == nil && string(body) != file {
		panic("a download has succeeded with the wrong content: " + string(body))
	}
	return err
}

// fetch returns the body of a response with status 200, or else an error.
func fetch(ctx context.Context, via http.RoundTripper, method, url string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return nil, err
	}
	resp, err := via.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil, errors.New(http.StatusText(resp.StatusCode))
	}
	return io.ReadAll(resp.Body)
}
