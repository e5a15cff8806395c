package quotahttp_test

import (
	"fmt"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// meter counts a call against a provider's limit, and returns what the headers report.
type meter func() (accepted bool, left int, reset time.Duration)

// slidingWindow resets when its oldest call expires.
func slidingWindow(count int, period time.Duration) meter {
	var calls []time.Time
	return func() (bool, int, time.Duration) {
		for len(calls) > 0 && time.Since(calls[0]) >= period {
			calls = calls[1:]
		}
		accepted := len(calls) < count
		if accepted {
			calls = append(calls, time.Now())
		}
		return accepted, count - len(calls), period - time.Since(calls[0])
	}
}

// bucketUntilFull is a token bucket that resets when it is full.
func bucketUntilFull(count int, period time.Duration) meter {
	interval := period / time.Duration(count)
	full := time.Now()
	return func() (bool, int, time.Duration) {
		debt := max(time.Until(full), 0)
		accepted := debt+interval <= period
		if accepted {
			debt += interval
		}
		full = time.Now().Add(debt)
		return accepted, int((period - debt) / interval), debt
	}
}

// bucketUntilToken is a token bucket that resets when it gains its next token.
func bucketUntilToken(count int, period time.Duration) meter {
	take := bucketUntilFull(count, period)
	return func() (bool, int, time.Duration) {
		accepted, left, debt := take()
		return accepted, left, (debt-1)%(period/time.Duration(count)) + 1
	}
}

// meteredProvider sends the same headers as fixedWindows.
type meteredProvider struct {
	count  int
	format func(left time.Duration) string

	mu       sync.Mutex
	take     meter
	rejected int
}

func (p *meteredProvider) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(20 * time.Millisecond) // The request is on its way.
	p.mu.Lock()
	defer p.mu.Unlock()
	accepted, left, reset := p.take()
	status := http.StatusOK
	if !accepted {
		status = http.StatusTooManyRequests
		p.rejected++
	}
	return &http.Response{StatusCode: status, Body: http.NoBody, Request: r, Header: http.Header{
		"X-Ratelimit-Limit":     {fmt.Sprint(p.count)},
		"X-Ratelimit-Remaining": {fmt.Sprint(left)},
		"X-Ratelimit-Reset":     {p.format(reset)},
	}}, nil
}

// TestGradualRefillIsNotTakenForAShortWindow runs a batch job after a quiet period. A restarted
// program finds the calls of its predecessor in the provider's count.
func TestGradualRefillIsNotTakenForAShortWindow(t *testing.T) {
	for _, tc := range []struct {
		name        string
		meter       func(count int, period time.Duration) meter
		count       int
		period      time.Duration
		format      string
		restarted   bool
		maxRejected int
	}{
		{"sliding window", slidingWindow, 60, time.Minute, "rounded up", true, 25},
		{"sliding window", slidingWindow, 60, time.Hour, "Unix time", true, 25},
		{"sliding window", slidingWindow, 50, 10 * time.Second, "rounded up", true, 5},
		{"next token", bucketUntilToken, 60, time.Minute, "Unix time", false, 5},
		{"next token", bucketUntilToken, 20, time.Minute, "rounded up", false, 5},
		{"full bucket", bucketUntilFull, 60, time.Minute, "rounded up", true, 2},
		{"full bucket", bucketUntilFull, 20, time.Minute, "Unix time", false, 2},
	} {
		t.Run(fmt.Sprint(tc.name, " of ", tc.count, " in ", tc.period), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				p := &meteredProvider{count: tc.count, format: resetFormats[tc.format], take: tc.meter(tc.count, tc.period)}
				if tc.restarted {
					for range 5 {
						for range tc.count / 3 {
							p.take()
						}
						time.Sleep(tc.period / 4)
					}
				}
				limiters := []*quota.Limiter{learner(t, nil)}
				client := &http.Client{Transport: quotahttp.NewTransport(p, func(*http.Request) []*quota.Limiter { return limiters })}
				call := func() {
					req, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://provider.test", nil)
					resp, err := client.Do(req)
					if err != nil {
						t.Error(err)
						return
					}
					_ = resp.Body.Close()
				}
				var calls sync.WaitGroup
				for range tc.count / 5 {
					calls.Go(call)
					time.Sleep(5 * tc.period / time.Duration(tc.count))
				}
				const workers = 8
				for range workers {
					calls.Go(func() {
						for range 4 * tc.count / workers {
							call()
						}
					})
				}
				calls.Wait()
				t.Logf("%d rejections", p.rejected)
				if p.rejected > tc.maxRejected {
					t.Errorf("want at most %d under the limit %+v", tc.maxRejected, limiters[0].Explain().Limit)
				}
			})
		})
	}
}
