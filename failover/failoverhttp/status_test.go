package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// fixedResponse is a server that gives each request the same response.
type fixedResponse struct {
	status   int
	requests int
}

func (s *fixedResponse) RoundTrip(r *http.Request) (*http.Response, error) {
	s.requests++
	return &http.Response{StatusCode: s.status, Body: http.NoBody, Request: r, Header: http.Header{
		"Retry-After": {"3"}, "Ratelimit-Policy": {`"default";q=500;w=60`}, "Ratelimit": {`"default";r=400;t=30`},
	}}, nil
}

// TestCheckResponseAgreesWithTheTransport compares what each status makes a group and its quota do.
func TestCheckResponseAgreesWithTheTransport(t *testing.T) {
	effects := func(t *testing.T, status int, send func(*failover.Group, *fixedResponse)) (text string) {
		virtualtime.Test(t, func(t *testing.T) {
			l, err := quota.New("api", quota.Config{})
			if err != nil {
				t.Fatal(err)
			}
			g := grouptest.New(t, failover.Config{
				Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a.test"}}, Quotas: []*quota.Limiter{l}, Retry: retry.Policy{MaxAttempts: 2},
			})
			server, began := &fixedResponse{status: status}, time.Now()
			send(g, server)
			took, q := time.Since(began), l.Explain()
			time.Sleep(time.Second)
			text = fmt.Sprintf("%d requests, waited %t, failed calls %d, limit %+v, quota %+v", server.requests, took >= 3*time.Second, g.Status().Calls.Failed, q.Limit, q.Sums.Refused)
		})
		return text
	}
	for _, status := range []int{200, 304, 400, 401, 402, 403, 404, 408, 429, 500, 501, 502, 503, 504, 505, 507, 520, 522, 524, 529} {
		want := effects(t, status, func(g *failover.Group, s *fixedResponse) {
			req, _ := http.NewRequestWithContext(context.Background(), http.MethodGet, "http://a.test", http.NoBody)
			if resp, err := failoverhttp.NewTransport(g, s).RoundTrip(req); err == nil {
				_ = resp.Body.Close()
			}
		})
		got := effects(t, status, func(g *failover.Group, s *fixedResponse) {
			_ = g.Do(context.Background(), func(ctx context.Context, _ failover.Endpoint) error {
				resp, err := s.RoundTrip(nil)
				return failoverhttp.CheckResponse(ctx, resp, err)
			})
		})
		if got != want {
			t.Errorf("status %d:\n got %s\nwant %s", status, got, want)
		}
	}
}

func TestCheckResponseKeepsTheError(t *testing.T) {
	own := errors.New("the SDK's error")
	for _, resp := range []*http.Response{nil, {StatusCode: http.StatusOK}, {StatusCode: http.StatusForbidden}, {StatusCode: http.StatusBadGateway}} {
		err := failoverhttp.CheckResponse(t.Context(), resp, own)
		status, hasStatus := errors.AsType[*failoverhttp.StatusError](err)
		failed := resp != nil && resp.StatusCode != http.StatusOK
		if !errors.Is(err, own) || hasStatus != failed {
			t.Errorf("%+v: got %v", resp, err)
		}
		if hasStatus && status.StatusCode != resp.StatusCode {
			t.Errorf("%+v: got %v", resp, status)
		}
	}
}
