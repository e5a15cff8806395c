package failover_test

import (
	"context"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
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
func postEvery(t *testing.T, interval time.Duration, c failover.Config, server delayedResponses) (failed, delayed int64) {
	c.Endpoints = []failover.Endpoint{{Name: "a", URL: "http://a.invalid"}}
	g := group(t, c)
	client := &http.Client{Transport: failoverhttp.NewTransport(g, server)}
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
		failed, _ := postEvery(t, 50*time.Millisecond, failover.Config{Retry: withTimeout}, func() time.Duration {
			if now := time.Now(); now.After(from) && now.Before(to) {
				return time.Until(to)
			}
			return 5 * time.Millisecond
		})
		if failed > 3 {
			t.Errorf("%d calls have failed; want at most 3", failed)
		}
	})
}

func TestOneSlowRequestHoldsNoCallBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var requests atomic.Int64
		failed, delayed := postEvery(t, 50*time.Millisecond, failover.Config{Retry: withTimeout}, func() time.Duration {
			if requests.Add(1)%100 == 99 {
				return 800 * time.Millisecond
			}
			return 5 * time.Millisecond
		})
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
			failed, delayed := postEvery(t, 50*time.Millisecond, c, func() time.Duration {
				if n := requests.Add(1); n == 100 || n == 101 {
					return 20 * time.Second
				}
				return 5 * time.Millisecond
			})
			if failed != 0 || delayed > 25 {
				t.Errorf("with a MaxWait of %v, %d calls have failed and %d were delayed; want none, and those of one second", maxWait, failed, delayed)
			}
		})
	}
}
