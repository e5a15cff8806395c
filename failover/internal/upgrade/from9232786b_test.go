package upgrade

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/lastgood"
)

// This file has the steps from 9232786b.

func pairWithTimeout(d time.Duration) failover.Config {
	return failover.Config{Endpoints: pair(), Retry: retry.Policy{AttemptTimeout: d}}
}

// The standby is a paid provider, and the primary has no fault. Now and then four reports of 5 s follow each other.
func TestSlowReportsSendNothingToAPaidStandby(t *testing.T) {
	withGroup(t, pairWithTimeout(30*sec), func(t *testing.T, g *failover.Group) {
		var paid atomic.Int32
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			if !atPrimary(r) {
				paid.Add(1)
			}
			if r.URL.Path == "/report" {
				return 5 * sec, 200
			}
			return 30 * ms, 200
		}))
		load(2000, 500*ms, 30*sec, func(ctx context.Context, i int) error {
			if i%200 >= 196 {
				return send(ctx, transport, "POST", "/report")
			}
			return send(ctx, transport, "POST", "/")
		})
		atMost(t, 0, paid.Load(), "of 2000 calls go to the standby")
	})
}

// The standby is a provider with a small plan, and throttles every second request. The primary pauses for 3 s.
func TestAPauseLosesNoWriteAtAThrottlingStandby(t *testing.T) {
	withGroup(t, pairWithTimeout(10*sec), func(t *testing.T, g *failover.Group) {
		var requests atomic.Int32
		primary := pausing(3 * sec)
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			if atPrimary(r) {
				return primary(), 200
			}
			return 20 * ms, []int{200, 429}[requests.Add(1)%2]
		}))
		atMost(t, 7, load(1500, 10*ms, 10*sec, func(ctx context.Context, _ int) error { return send(ctx, transport, "POST", "/") }), "of 1500 writes fail")
	})
}

// The standby serves five of the 100 calls a second, and queues the others. The primary pauses for 3 s.
func TestAPauseLosesNoCallAtASmallStandby(t *testing.T) {
	c := failover.Config{Endpoints: pair()}
	c.Endpoints[1].Capacity = 5
	withGroup(t, c, func(t *testing.T, g *failover.Group) {
		primary, worker := pausing(3*sec), make(chan struct{}, 1)
		atMost(t, 7, load(1500, 10*ms, 10*sec, func(ctx context.Context, _ int) error {
			return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "primary" {
					return sleep(ctx, primary())
				}
				worker <- struct{}{}
				defer func() { <-worker }()
				return sleep(ctx, 200*ms)
			})
		}), "of 1500 calls fail")
	})
}

// A function must not run twice, so it marks its errors as permanent. The primary pauses for 19 s, and calls have a minute.
func TestALongPauseCancelsNoAttempt(t *testing.T) {
	withGroup(t, pairWithTimeout(time.Minute), func(t *testing.T, g *failover.Group) {
		primary := pausing(19 * sec)
		atMost(t, 0, load(700, 50*ms, time.Minute, func(ctx context.Context, _ int) error {
			return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "primary" {
					return retry.Permanent(sleep(ctx, primary()))
				}
				return sleep(ctx, 20*ms)
			})
		}), "of 700 calls fail")
	})
}

// RetryStatus selects 423, and an item is locked for 4 s of its caller's 10 s. Other calls succeed meanwhile, one a second.
func TestALockedItemIsWaitedOut(t *testing.T) {
	withGroup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 10, MinDelay: sec, MaxDelay: sec}}, func(t *testing.T, g *failover.Group) {
		var locked atomic.Bool
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			if r.URL.Path == "/item" && locked.Load() {
				return 20 * ms, 423
			}
			return 20 * ms, 200
		}))
		transport.RetryStatus = func(code int) bool { return code == 423 }
		atMost(t, 2, load(800, sec, 10*sec, func(ctx context.Context, i int) error {
			if i%20 != 7 {
				return send(ctx, transport, "GET", "/")
			}
			locked.Store(true)
			time.AfterFunc(4*sec, func() { locked.Store(false) })
			return send(ctx, transport, "GET", "/item")
		}), "of 40 reads of the item fail")
	})
}

// A cache only coalesces the reads of a busy key, which have 1 s. Three requests in a row are lost, once in a hundred.
func TestReadersOutlastThreeLostLoads(t *testing.T) {
	withGroup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: 200 * ms}}, func(t *testing.T, g *failover.Group) {
		var requests atomic.Int32
		cache := must(lastgood.New(func(ctx context.Context, key int) (int, error) {
			return key, g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
				if requests.Add(1)%100 >= 97 {
					return sleep(ctx, time.Hour)
				}
				return sleep(ctx, 50*ms)
			})
		}, lastgood.Config{}))
		atMost(t, 10, load(2000, 20*ms, sec, func(ctx context.Context, _ int) error {
			_, _, err := cache.Get(ctx, 0)
			return err
		}), "of 2000 reads fail")
	})
}

// An API of 10 s refuses connections for 3 s, and then loses its requests for 5 s. A plain client loses 80 calls.
func TestASlowAPIThatIsNotReadyGetsFewWrites(t *testing.T) {
	var c failover.Config
	c.Breaker.OpenTimeout = sec
	c.Queue.MaxWait = 30 * sec
	withGroup(t, c, func(t *testing.T, g *failover.Group) {
		stops := time.Now().Add(30 * sec)
		transport := failoverhttp.NewTransport(g, server(func(*http.Request) (time.Duration, int) {
			switch age := time.Since(stops); {
			case age < 0 || age >= 8*sec:
				return 10 * sec, 200
			case age < 3*sec:
				return 0, refuses
			}
			return time.Hour, 200
		}))
		atMost(t, 20, load(900, 100*ms, time.Minute, func(ctx context.Context, _ int) error { return send(ctx, transport, "POST", "/") }), "of 900 writes fail")
	})
}

// Reads are hedged at a replica that lacks the newest items. One response of the primary in ten takes 200 ms, and one
// read in a hundred is for an item that exists nowhere.
func TestAReplicasHedgeHidesNoNewItem(t *testing.T) {
	c := failover.Config{Endpoints: pair(), Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 30 * ms}}}
	withGroup(t, c, func(t *testing.T, g *failover.Group) {
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			latency := 10 * ms
			if atPrimary(r) && random.N(10) == 0 {
				latency = 200 * ms
			}
			if r.URL.Path == "/missing" || r.URL.Path == "/new" && !atPrimary(r) {
				return latency, 404
			}
			return latency, 200
		}))
		atMost(t, 20, load(8000, 10*ms, 5*sec, func(ctx context.Context, i int) error {
			switch {
			case i%10 == 4:
				return send(retry.WithoutHedge(ctx), transport, "GET", "/new")
			case i%100 == 0:
				_ = send(ctx, transport, "GET", "/missing")
				return nil
			}
			return send(ctx, transport, "GET", "/")
		}), "of 800 reads of a new item get 404")
	})
}

// The primary returns 503 for 3 s, and the standby serves three of the ten writes a second.
// A plain client loses 30 writes, and a group without the Capacity about 70.
func TestWritesReturnFromASmallStandbyWithAHealthCheck(t *testing.T) {
	c := failover.Config{Endpoints: pair(), HealthCheck: failoverhttp.HealthCheck("/healthz")}
	c.HealthCheck.Interval = 500 * ms
	c.Endpoints[1].Capacity = 3
	withGroup(t, c, func(t *testing.T, g *failover.Group) {
		fails := time.Now().Add(5 * sec)
		var mu sync.Mutex
		var idleAt time.Time
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			if !atPrimary(r) {
				mu.Lock()
				defer mu.Unlock()
				latency := max(time.Until(idleAt), 0) + 300*ms
				idleAt = time.Now().Add(latency)
				return latency, 200
			}
			if age := time.Since(fails); age >= 0 && age < 3*sec {
				return 3 * ms, 503
			}
			return 30 * ms, 200
		}))
		atMost(t, 30, load(200, 100*ms, 5*sec, func(ctx context.Context, _ int) error { return send(ctx, transport, "POST", "/") }), "of 200 writes fail")
	})
}
