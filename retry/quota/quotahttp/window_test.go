package quotahttp_test

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/quota/quotahttp"
)

// resetFormats are the ways in which providers state the time until a window ends.
var resetFormats = map[string]func(left time.Duration) string{
	"rounded up": func(left time.Duration) string { return fmt.Sprint(math.Ceil(left.Seconds())) },
	"exact":      func(left time.Duration) string { return fmt.Sprintf("%.3f", left.Seconds()) },
	"Unix time":  func(left time.Duration) string { return fmt.Sprint(time.Now().Add(left + time.Second - 1).Unix()) },
}

// fixedWindows is a provider whose headers say when a window ends, but not how long it is.
type fixedWindows struct {
	count  int
	length time.Duration
	format func(left time.Duration) string

	mu             sync.Mutex
	ends           time.Time
	used, rejected int
}

func (p *fixedWindows) RoundTrip(r *http.Request) (*http.Response, error) {
	time.Sleep(10 * time.Millisecond)
	p.mu.Lock()
	defer p.mu.Unlock()
	for !time.Now().Before(p.ends) {
		p.ends = p.ends.Add(p.length)
		p.used = 0
	}
	status := http.StatusTooManyRequests
	if p.used < p.count {
		status = http.StatusOK
		p.used++
	} else {
		p.rejected++
	}
	return &http.Response{StatusCode: status, Body: http.NoBody, Request: r, Header: http.Header{
		"X-Ratelimit-Limit":     {fmt.Sprint(p.count)},
		"X-Ratelimit-Remaining": {fmt.Sprint(p.count - p.used)},
		"X-Ratelimit-Reset":     {p.format(time.Until(p.ends))},
	}}, nil
}

// learner returns a limiter without a configured limit. The cluster may be nil.
func learner(t testing.TB, cluster *gossip.Cluster) *quota.Limiter {
	t.Helper()
	l, err := quota.New("requests", quota.Config{Cluster: cluster})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	return l
}

// call makes steady calls at the given multiple of the limit, through each limiter in turn. The first
// window ends after firstEnds. It returns the number of failed calls.
func (p *fixedWindows) call(t testing.TB, load float64, firstEnds time.Duration, limiters ...*quota.Limiter) int64 {
	var turn atomic.Int64
	client := &http.Client{Transport: quotahttp.NewTransport(p, func(*http.Request) []*quota.Limiter {
		return []*quota.Limiter{limiters[int(turn.Add(1))%len(limiters)]}
	})}
	p.ends = time.Now().Add(firstEnds)
	gap := time.Duration(float64(p.length) / (load * float64(p.count)))
	var calls sync.WaitGroup
	var failed atomic.Int64
	for end := time.Now().Add(max(5*p.length, time.Minute)); time.Now().Before(end); time.Sleep(gap) {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			defer cancel()
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "http://provider.test", nil)
			resp, err := client.Do(req)
			if err != nil {
				failed.Add(1)
				return
			}
			_ = resp.Body.Close()
			if resp.StatusCode != http.StatusOK {
				failed.Add(1)
			}
		})
	}
	calls.Wait()
	return failed.Load()
}

// TestCallsWithinAnyWindowSucceed checks that the limiter learns the length of a window, and fails
// no call that the provider would serve.
func TestCallsWithinAnyWindowSucceed(t *testing.T) {
	for _, tc := range []struct{ count, seconds int }{
		{30, 2}, {10, 3}, {20, 5}, {100, 10}, {30, 15}, {100, 20}, {60, 30}, {60, 60},
		{100, 120}, {100, 300}, {200, 600}, {100, 900},
	} {
		want := quota.Limit{Count: float64(tc.count), Per: time.Duration(tc.seconds) * time.Second}
		for name, format := range resetFormats {
			t.Run(fmt.Sprint(want.Per, " ", name), func(t *testing.T) {
				for _, firstEnds := range []time.Duration{want.Per, want.Per * 3 / 10} {
					virtualtime.Test(t, func(t *testing.T) {
						p := fixedWindows{count: tc.count, length: want.Per, format: format}
						l := learner(t, nil)
						failed := p.call(t, .8, firstEnds, l)
						if got := l.Explain().Limit; failed > 0 || got != want {
							t.Errorf("with %v left at first, %d calls fail and the limit is %+v", firstEnds, failed, got)
						}
					})
				}
			})
		}
	}
}

// TestFleetLearnsShortWindow covers members that each see only some of the responses.
func TestFleetLearnsShortWindow(t *testing.T) {
	for _, want := range []quota.Limit{{Count: 20, Per: 5 * time.Second}, {Count: 100, Per: 15 * time.Second}} {
		live.InFleet(t, 4, gossip.Config{Cluster: "shop"}, func(t testing.TB, members []*gossip.Cluster) {
			var limiters []*quota.Limiter
			for _, m := range members {
				limiters = append(limiters, learner(t, m))
			}
			p := fixedWindows{count: int(want.Count), length: want.Per, format: resetFormats["rounded up"]}
			// A call may fail at the start, while most members still assume a minute.
			if failed := p.call(t, .7, want.Per/2, limiters...); failed > 3 {
				t.Errorf("%+v: %d calls fail", want, failed)
			}
			for i, l := range limiters {
				if got := l.Explain().Limit; got != want {
					t.Errorf("member %d has learned %+v, want %+v", i, got, want)
				}
			}
		})
	}
}

// TestLongWindowSeenNearItsEnd checks that a long window is not taken for a short one, which would
// cause many rejections when the calls exceed the limit. The calls in flight when a window is used
// up explain a few.
func TestLongWindowSeenNearItsEnd(t *testing.T) {
	for _, length := range []time.Duration{time.Minute, 5 * time.Minute, 15 * time.Minute} {
		for _, firstEnds := range []time.Duration{2 * time.Second, 4 * time.Second, 30 * time.Second} {
			virtualtime.Test(t, func(t *testing.T) {
				p := fixedWindows{count: 60, length: length, format: resetFormats["rounded up"]}
				p.call(t, 5, firstEnds, learner(t, nil))
				if p.rejected > 35 {
					t.Errorf("%v with %v left: %d rejections, want at most 35", length, firstEnds, p.rejected)
				}
			})
		}
	}
}
