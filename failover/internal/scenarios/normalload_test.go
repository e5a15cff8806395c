package scenarios

import (
	"context"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/retry"
)

// TestBursts has a server with unlimited capacity whose latency is about a third of the timeout, so
// that some responses exceed the target by chance. Now and then a hundred calls arrive at once,
// both in normal operation and a while after a stall.
func TestBursts(t *testing.T) {
	for _, stalls := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			g, start := grouptest.New(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Second}}), time.Now()
			var all sync.WaitGroup
			var failed atomic.Int64
			r := rand.New(rand.NewPCG(1, 2))
			call := func() {
				takes, counts := time.Duration(float64(300*time.Millisecond)*math.Exp(.3*r.NormFloat64())), time.Since(start) > 80*time.Second
				all.Go(func() {
					err := g.Do(t.Context(), func(ctx context.Context, _ failover.Endpoint) error {
						if at := time.Since(start); stalls && 20*time.Second < at && at < 30*time.Second {
							return answerIn(ctx, never, nil)
						}
						return answerIn(ctx, min(takes, 900*time.Millisecond), nil)
					})
					if err != nil && counts {
						failed.Add(1)
					}
				})
			}
			for i := range 2000 {
				time.Sleep(100 * time.Millisecond)
				if call(); i > 800 && i%400 == 0 {
					for range 100 {
						call()
					}
				}
			}
			if all.Wait(); failed.Load() > 0 {
				t.Errorf("after a stall: %v; %d calls have failed", stalls, failed.Load())
			}
		})
	}
}

// TestLongResponsesAfterAnOutage has nine of ten responses take over half of the timeout at any
// load, while the tenth comes from a cache. The concurrency limit must still be lifted. The call
// rates vary at which point of the recovery the cache hits arrive.
func TestLongResponsesAfterAnOutage(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	serve := func(ctx context.Context, r request) error {
		switch {
		case r.troubled():
			return answerIn(ctx, never, nil)
		case r.luck < .1:
			return answerIn(ctx, 50*time.Millisecond, nil)
		}
		return answerIn(ctx, 2200*time.Millisecond+time.Duration(r.luck*float64(1600*time.Millisecond)), nil)
	}
	for rate := 4.0; rate < 8; rate += .5 {
		day{rate: rate, timeout: 5 * time.Second, from: 100 * time.Second, to: 3 * time.Minute, serve: serve}.wants(t, .99)
	}
}

// TestBehindAProxy has a proxy return 504 after a second, while the server keeps working.
func TestBehindAProxy(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	proxy := func(ctx context.Context, takes time.Duration) error {
		if takes > time.Second {
			return answerIn(ctx, time.Second, &failoverhttp.StatusError{StatusCode: http.StatusGatewayTimeout})
		}
		return answerIn(ctx, takes, nil)
	}
	t.Run("one request in 20 takes too long, and is not sent again and again", func(t *testing.T) {
		var long, sent atomic.Int64
		var seen sync.Map
		day{rate: 30, timeout: 10 * time.Second, to: 3 * time.Minute, serve: func(ctx context.Context, r request) error {
			if r.luck >= .05 {
				return proxy(ctx, 30*time.Millisecond)
			}
			if _, again := seen.LoadOrStore(r.luck, true); !again {
				long.Add(1)
			}
			sent.Add(1)
			return proxy(ctx, 3*time.Second)
		}}.wants(t, .93)
		if sent.Load() > 2*long.Load() {
			t.Errorf("%d such requests were sent %d times", long.Load(), sent.Load())
		}
	})
	t.Run("calls do not queue up behind such requests", func(t *testing.T) {
		day{pods: 10, rate: 20, timeout: 10 * time.Second, from: time.Minute, to: 4 * time.Minute, serve: func(ctx context.Context, r request) error {
			if r.luck < .05 {
				return proxy(ctx, r.pod.Occupy(3*time.Second))
			}
			return proxy(ctx, r.pod.Occupy(100*time.Millisecond))
		}}.wants(t, .57) // about 0.45 succeed if the limiter uses the configured timeout
	})
	t.Run("the 504 is the server's own, and other answers take longer", func(t *testing.T) {
		day{rate: 30, timeout: 5 * time.Second, to: 2 * time.Minute, serve: func(ctx context.Context, r request) error {
			switch {
			case random.N(10) == 0:
				return answerIn(ctx, 150*time.Millisecond, &failoverhttp.StatusError{StatusCode: http.StatusGatewayTimeout})
			case r.luck < .6:
				return answerIn(ctx, 30*time.Millisecond, nil)
			}
			return answerIn(ctx, 3*time.Second, nil)
		}}.wants(t, .99)
	})
}
