package scenarios

import (
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/retry"
)

// delayedResponses is a transport that responds with 200 after the delay that it returns for a
// request.
type delayedResponses func() time.Duration

func (delay delayedResponses) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := answerIn(r.Context(), delay(), nil); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

// postEvery makes a POST request after each interval, for 20 s. It returns how many have failed,
// and how many have taken over 100 ms.
func postEvery(t *testing.T, interval time.Duration, c failover.Config, server http.RoundTripper) (failed, delayed int64) {
	if c.Endpoints == nil {
		c.Endpoints = []failover.Endpoint{{Name: "a", URL: "http://a.invalid"}}
	}
	g := grouptest.New(t, c)
	client := &http.Client{Transport: failoverhttp.NewTransport(g, server).Only("service")}
	var all sync.WaitGroup
	var failures, delays atomic.Int64
	for range 20 * time.Second / interval {
		time.Sleep(interval)
		all.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			began := time.Now()
			request, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://service/", strings.NewReader("order"))
			if response, err := client.Do(request); err != nil {
				failures.Add(1)
			} else {
				_ = response.Body.Close()
			}
			if time.Since(began) > 100*time.Millisecond {
				delays.Add(1)
			}
		})
	}
	all.Wait()
	return failures.Load(), delays.Load()
}

func TestUnrepeatableCallsWaitOutAPause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		from := time.Now().Add(10 * time.Second)
		to := from.Add(1900 * time.Millisecond)
		failed, _ := postEvery(t, 50*time.Millisecond, failover.Config{Retry: withTimeout}, delayedResponses(func() time.Duration {
			if now := time.Now(); now.After(from) && now.Before(to) {
				return time.Until(to)
			}
			return 5 * time.Millisecond
		}))
		if failed > 3 {
			t.Errorf("%d calls have failed; want at most 3", failed)
		}
	})
}

func TestOneSlowRequestHoldsNoCallBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var requests atomic.Int64
		failed, delayed := postEvery(t, 50*time.Millisecond, failover.Config{Retry: withTimeout}, delayedResponses(func() time.Duration {
			if requests.Add(1)%100 == 99 {
				return 800 * time.Millisecond
			}
			return 5 * time.Millisecond
		}))
		if failed != 0 || delayed != 4 {
			t.Errorf("%d calls have failed and %d were delayed; want only the 4 slow requests delayed", failed, delayed)
		}
	})
}

func TestTwoSlowRequestsCostNoCall(t *testing.T) {
	for _, maxWait := range []time.Duration{0, 500 * time.Millisecond} {
		inBubble(t, func(t *testing.T) {
			var requests atomic.Int64
			c := failover.Config{Retry: retry.Policy{AttemptTimeout: 30 * time.Second}, Queue: failover.QueueConfig{MaxWait: maxWait}}
			failed, delayed := postEvery(t, 50*time.Millisecond, c, delayedResponses(func() time.Duration {
				if n := requests.Add(1); n == 100 || n == 101 {
					return 20 * time.Second
				}
				return 5 * time.Millisecond
			}))
			if failed != 0 || delayed > 25 {
				t.Errorf("with a MaxWait of %v, %d calls have failed and %d were delayed; want none, and those of one second", maxWait, failed, delayed)
			}
		})
	}
}

// byHost is a transport that passes each request to the transport for its host.
type byHost func(host string) http.RoundTripper

func (pick byHost) RoundTrip(r *http.Request) (*http.Response, error) {
	return pick(r.URL.Hostname()).RoundTrip(r)
}

type refusingTransport struct{}

func (refusingTransport) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
}

// The leader refuses connections, and the follower holds its requests until the election is over.
// The refusals must not be taken for responses.
func TestUnrepeatableCallsWaitOutAnElection(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		from := time.Now().Add(10 * time.Second)
		to := from.Add(1900 * time.Millisecond)
		follower := delayedResponses(func() time.Duration {
			if time.Now().After(from) {
				return max(time.Until(to), 5*time.Millisecond)
			}
			return 5 * time.Millisecond
		})
		c := failover.Config{Retry: withTimeout, Endpoints: []failover.Endpoint{{Name: "leader", URL: "http://leader.invalid"}, {Name: "follower", URL: "http://follower.invalid"}}}
		failed, _ := postEvery(t, 100*time.Millisecond, c, byHost(func(host string) http.RoundTripper {
			if host == "leader.invalid" && time.Now().After(from) {
				return refusingTransport{}
			}
			return follower
		}))
		if failed > 2 {
			t.Errorf("%d calls have failed; want at most 2", failed)
		}
	})
}
