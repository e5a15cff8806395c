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
)

// delayedResponses is a transport that responds with 200 after the delay that it returns for a request.
type delayedResponses func() time.Duration

func (delay delayedResponses) RoundTrip(r *http.Request) (*http.Response, error) {
	if err := answerIn(r.Context(), delay(), nil); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody, Request: r}, nil
}

// postEvery makes a POST request after each interval, for 20 s. It returns how many have failed, and
// how many have taken over 100 ms.
func postEvery(t *testing.T, interval time.Duration, server delayedResponses) (failed, delayed int64) {
	g := group(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a.invalid"}}, Retry: withTimeout})
	client := &http.Client{Transport: failoverhttp.NewTransport(g, server)}
	var all sync.WaitGroup
	var failures, delays atomic.Int64
	for range 20 * time.Second / interval {
		time.Sleep(interval)
		all.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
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
		failed, _ := postEvery(t, 50*time.Millisecond, func() time.Duration {
			if now := time.Now(); now.After(from) && now.Before(to) {
				return time.Until(to)
			}
			return 5 * time.Millisecond
		})
		if failed > 3 {
			t.Errorf("%d calls have failed; 18 do if none waits", failed)
		}
	})
}

func TestOneSlowRequestHoldsNoCallBack(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var requests atomic.Int64
		failed, delayed := postEvery(t, 50*time.Millisecond, func() time.Duration {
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
