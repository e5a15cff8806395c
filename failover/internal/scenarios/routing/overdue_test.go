package routing

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// pausingPrimary holds the requests that reach the endpoint a from 5 s on for a time.
type pausingPrimary struct {
	ends      time.Time
	begins    time.Time
	standby   func() time.Duration // the latency of b
	atStandby atomic.Int32
}

func pauseFor(d time.Duration) *pausingPrimary {
	begins := time.Now().Add(5 * time.Second)
	return &pausingPrimary{begins: begins, ends: begins.Add(d), standby: func() time.Duration { return 20 * ms }}
}

func (p *pausingPrimary) serve(ctx context.Context, e failover.Endpoint) error {
	if e.Name == "b" {
		p.atStandby.Add(1)
		return calltest.Sleep(ctx, p.standby())
	}
	if time.Now().After(p.begins) {
		return calltest.Sleep(ctx, max(time.Until(p.ends), 0)+20*ms)
	}
	return calltest.Sleep(ctx, 20*ms)
}

func (p *pausingPrimary) calls(g *failover.Group) func(context.Context) error {
	return func(ctx context.Context) error { return g.Do(ctx, p.serve) }
}

func TestNewCallsLeaveAnOverdueEndpointWhateverTheirDeadline(t *testing.T) {
	for _, deadline := range []time.Duration{2 * time.Second, time.Minute} {
		calltest.InVirtualTime(t, deadline.String(), func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{})
			if n := calltest.Failures(600, 50*ms, deadline, pauseFor(time.Hour).calls(g)); n > 15 {
				t.Errorf("%d calls have failed, which is more than those of 750 ms", n)
			}
		})
	}
}

func TestTheStatusAndTheLogNameAnOverdueEndpoint(t *testing.T) {
	calltest.InVirtualTime(t, "a pause of 4 s", func(t *testing.T) {
		var log warnings
		g := log.group(t, failover.Config{})
		time.AfterFunc(8*time.Second, func() {
			if s := g.Status(); s.Cause != inspect.CauseUnresponsive || !s.FailedOver || s.Endpoints[0].State != inspect.Closed {
				t.Errorf("the status is %+v", s)
			}
		})
		if n := calltest.Failures(300, 50*ms, 10*time.Second, pauseFor(4*time.Second).calls(g)); n > 0 {
			t.Errorf("%d calls have failed", n)
		}
		log.want(t, 1, "a is unresponsive")
	})
}

func TestWhichCallsLeaveAnOverdueEndpoint(t *testing.T) {
	for name, c := range map[string]struct {
		config   failover.Config
		pause    time.Duration
		mark     func(context.Context) context.Context
		queues   bool
		min, max int32 // of the calls that go to the standby
	}{
		"a pause of 400 ms":      {pause: 400 * ms},
		"a pause of 3 s":         {pause: 3 * time.Second, min: 45, max: 52},
		"a standby with a queue": {pause: 3 * time.Second, queues: true, min: 1, max: 15},
		"long polls":             {pause: 3 * time.Second, mark: breaker.WithLongPoll},
		"an AttemptTimeout":      {pause: 3 * time.Second, config: failover.Config{Retry: retry.Policy{AttemptTimeout: 8 * time.Second}}},
		"breaker thresholds":     {pause: 3 * time.Second, config: failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 5}}, min: 45, max: 52},
		"active/passive":         {pause: 3 * time.Second, config: failover.Config{ActivePassive: &failover.ActivePassive{TwoWay: true}}},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			p := pauseFor(c.pause)
			if c.queues {
				p.standby = func() time.Duration { return 5 * time.Second }
			}
			call := p.calls(calltest.NewGroup(t, c.config))
			failed := calltest.Failures(300, 50*ms, 10*time.Second, func(ctx context.Context) error {
				if c.mark != nil && time.Now().After(p.begins) {
					ctx = c.mark(ctx)
				}
				return call(ctx)
			})
			if n := p.atStandby.Load(); failed > 0 || n < c.min || n > c.max {
				t.Errorf("%d calls have failed, and the standby has got %d; want %d to %d", failed, n, c.min, c.max)
			}
		})
	}
}

// Only a call can show that an unused standby hangs. It should cost no more than one that returns errors.
func TestAPauseLosesFewCallsToAHangingStandby(t *testing.T) {
	calltest.InVirtualTime(t, "500 calls a second", func(t *testing.T) {
		p := pauseFor(3 * time.Second)
		p.standby = func() time.Duration { return time.Hour }
		if n := calltest.Failures(4500, 2*ms, 10*time.Second, p.calls(calltest.NewGroup(t, failover.Config{}))); n > 7 {
			t.Errorf("%d calls have failed, want at most 7", n)
		}
	})
}

// with404s returns GET requests through g. The standby b returns 404 while broken reports true.
func (p *pausingPrimary) with404s(g *failover.Group, broken func() bool) func(context.Context) error {
	return calltest.Request(failoverhttp.NewTransport(g, calltest.Transport(func(r *http.Request) (*http.Response, error) {
		status := http.StatusOK
		if r.URL.Host == "b" && broken() {
			status = http.StatusNotFound
		}
		if r.URL.Host == "c" {
			time.Sleep(20 * ms)
		} else if err := p.serve(r.Context(), failover.Endpoint{Name: r.URL.Host}); err != nil {
			return nil, err
		}
		return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	})), http.MethodGet)
}

func TestAStandbyThatReturnsOnly404(t *testing.T) {
	a, b := failover.Endpoint{Name: "a", URL: "http://a"}, failover.Endpoint{Name: "b", URL: "http://b", Priority: 1}
	c := failover.Endpoint{Name: "c", URL: "http://c", Priority: 1}
	for name, endpoints := range map[string][]failover.Endpoint{"alone": {a, b}, "beside a healthy sibling": {a, b, c}} {
		calltest.InVirtualTime(t, "it gets few calls of a pause "+name, func(t *testing.T) {
			call := pauseFor(3*time.Second).with404s(calltest.NewGroup(t, failover.Config{Endpoints: endpoints}), func() bool { return true })
			if n := calltest.Failures(1000, 10*ms, 10*time.Second, call); n > 7 {
				t.Errorf("%d calls have failed, want at most 7", n)
			}
		})
	}
	calltest.InVirtualTime(t, "it gets the calls of a hang after its repair", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{})
		calltest.Failures(200, 50*ms, 10*time.Second, pauseFor(3*time.Second).with404s(g, func() bool { return true }))
		if n := calltest.Failures(600, 50*ms, 10*time.Second, pauseFor(time.Hour).with404s(g, func() bool { return false })); n > 15 {
			t.Errorf("%d calls have failed, which is more than those of 750 ms", n)
		}
	})
}

// One call in five is a write, and the standby serves the others.
func TestAReadOnlyStandby(t *testing.T) {
	// load returns the numbers of failed reads and writes. The standby responds to writes with a status.
	load := func(g *failover.Group, p *pausingPrimary, writeStatus int) (reads, writes int32) {
		via := failoverhttp.NewTransport(g, calltest.Transport(func(r *http.Request) (*http.Response, error) {
			status := http.StatusOK
			if r.URL.Host == "b" && r.Method == http.MethodPost {
				status = writeStatus
			}
			if err := p.serve(r.Context(), failover.Endpoint{Name: r.URL.Host}); err != nil {
				return nil, err
			}
			return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
		}))
		var calls, failedWrites atomic.Int32
		failed := calltest.Failures(2000, 10*ms, 10*time.Second, func(ctx context.Context) error {
			if calls.Add(1)%5 != 0 {
				return calltest.Request(via, http.MethodGet)(ctx)
			}
			err := calltest.Request(via, http.MethodPost)(ctx)
			if err != nil {
				failedWrites.Add(1)
			}
			return err
		})
		return int32(failed) - failedWrites.Load(), failedWrites.Load()
	}
	for _, status := range []int{http.StatusForbidden, http.StatusMethodNotAllowed, http.StatusInternalServerError} {
		calltest.InVirtualTime(t, "few writes of a pause fail with "+http.StatusText(status), func(t *testing.T) {
			g := calltest.NewGroup(t, failover.Config{})
			for pause := range 3 {
				if reads, writes := load(g, pauseFor(3*time.Second), status); reads > 0 || writes > 7 {
					t.Errorf("pause %d: %d reads and %d writes have failed, want 0 and at most 7", pause, reads, writes)
				}
			}
		})
	}
	calltest.InVirtualTime(t, "it gets the reads of a hang", func(t *testing.T) {
		if reads, _ := load(calltest.NewGroup(t, failover.Config{}), pauseFor(time.Hour), http.StatusForbidden); reads > 60 {
			t.Errorf("%d reads have failed, which is more than those of 750 ms", reads)
		}
	})
	calltest.InVirtualTime(t, "it gets the writes of a hang after its promotion", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{})
		load(g, pauseFor(3*time.Second), http.StatusForbidden)
		if _, writes := load(g, pauseFor(time.Hour), http.StatusOK); writes > 15 {
			t.Errorf("%d writes have failed, which is more than those of 750 ms", writes)
		}
	})
}

// The primary hangs, and the standby throttles all requests for its first 400 ms.
func TestWritesMoveToAStandbyThatHasWarmedUp(t *testing.T) {
	calltest.InVirtualTime(t, "20 writes a second", func(t *testing.T) {
		p := pauseFor(time.Hour)
		warm := sync.OnceValue(func() time.Time { return time.Now().Add(400 * ms) })
		via := failoverhttp.NewTransport(calltest.NewGroup(t, failover.Config{}), calltest.Transport(func(r *http.Request) (*http.Response, error) {
			resp := &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}
			if r.URL.Host == "b" && time.Now().Before(warm()) {
				resp.StatusCode = http.StatusTooManyRequests
			}
			if err := p.serve(r.Context(), failover.Endpoint{Name: r.URL.Host}); err != nil {
				return nil, err
			}
			return resp, nil
		}))
		if n := calltest.Failures(600, 50*ms, 10*time.Second, calltest.Request(via, http.MethodPost)); n > 25 {
			t.Errorf("%d writes have failed, which is more than those of 1.25 s", n)
		}
	})
}

// The pause holds the primary's health checks too, so that the check soon fails everywhere.
func TestWhichHealthChecksKeepTheCallsOfAPauseFromTheStandby(t *testing.T) {
	for name, c := range map[string]struct {
		standby  error // the result of its check
		route    string
		min, max int32 // of the calls that go to the standby
	}{
		"the standby passes":            {min: 45, max: 60},
		"the standby fails":             {standby: errors.New("unhealthy")},
		"the standby fails for a route": {standby: errors.New("unhealthy"), route: "reports"},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			p := pauseFor(3 * time.Second)
			g := calltest.NewGroup(t, failover.Config{HealthCheck: failover.HealthCheck{Check: func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "b" {
					return c.standby
				}
				return p.serve(ctx, e)
			}}})
			if c.route != "" {
				g = g.Route(c.route)
			}
			failed := calltest.Failures(300, 50*ms, 10*time.Second, p.calls(g))
			if n := p.atStandby.Load(); failed > 0 || n < c.min || n > c.max {
				t.Errorf("%d calls have failed, and the standby has got %d; want %d to %d", failed, n, c.min, c.max)
			}
		})
	}
}

// The standby serves one request at a time, and five a second. Its queue would outlast the deadline.
func TestACapacityKeepsTheCallsOfAPauseFromASmallStandby(t *testing.T) {
	calltest.InVirtualTime(t, "100 calls a second", func(t *testing.T) {
		var standby calltest.FIFOServer
		p := pauseFor(3 * time.Second)
		p.standby = func() time.Duration { return standby.Occupy(200 * ms) }
		g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b", Priority: 1, Capacity: 5}}})
		if n := calltest.Failures(1000, 10*ms, 5*time.Second, p.calls(g)); n > 0 {
			t.Errorf("%d calls have failed, and the standby has got %d", n, p.atStandby.Load())
		}
	})
}

// A NAT may have dropped the standby's idle connection.
func TestCallsMoveToAStandbyThatHasLostItsFirstRequest(t *testing.T) {
	calltest.InVirtualTime(t, "10 calls a second", func(t *testing.T) {
		p := pauseFor(time.Hour)
		p.standby = func() time.Duration {
			if p.atStandby.Load() == 1 {
				return time.Hour
			}
			return 20 * ms
		}
		if n := calltest.Failures(200, 100*ms, 10*time.Second, p.calls(calltest.NewGroup(t, failover.Config{}))); n > 10 {
			t.Errorf("%d calls have failed, which is more than those of a second", n)
		}
	})
}

// Each second brings two calls, and the standby responds to the later one first. It is idle in between.
func TestCallsStayAtAStandbyThatRespondsOutOfOrder(t *testing.T) {
	calltest.InVirtualTime(t, "a hanging primary", func(t *testing.T) {
		p := pauseFor(time.Hour)
		p.standby = func() time.Duration {
			if p.atStandby.Load()%2 == 1 {
				return 25 * ms
			}
			return 15 * ms
		}
		call := p.calls(calltest.NewGroup(t, failover.Config{}))
		var failed atomic.Int32
		var pairs sync.WaitGroup
		for range 30 {
			pairs.Go(func() { failed.Add(int32(calltest.Failures(2, 2*ms, time.Minute, call))) })
			time.Sleep(time.Second)
		}
		pairs.Wait()
		if n := failed.Load(); n > 8 {
			t.Errorf("%d calls have failed, which is more than those of 4 s", n)
		}
	})
}

// The endpoint c has no queue, but it is b that would get the calls.
func TestTheNearestStandbyDecidesWhetherCallsLeave(t *testing.T) {
	calltest.InVirtualTime(t, "b has a queue", func(t *testing.T) {
		p := pauseFor(3 * time.Second)
		p.standby = func() time.Duration { return 5 * time.Second }
		g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}, {Name: "b", Priority: 1}, {Name: "c", Priority: 2}}})
		failed := calltest.Failures(300, 50*ms, 10*time.Second, p.calls(g))
		if n := p.atStandby.Load(); failed > 0 || n > 15 {
			t.Errorf("%d calls have failed, and b has got %d; want at most 15", failed, n)
		}
	})
}

// withSmallStandbyQuota returns a group whose endpoint b allows a call a minute.
func withSmallStandbyQuota(t *testing.T) *failover.Group {
	small := must(quota.New("b", quota.Config{Limit: quota.Limit{Count: 1, Per: time.Minute}}))
	t.Cleanup(small.Close)
	return calltest.NewGroup(t, failover.Config{QuotasOf: func(e failover.Endpoint) []*quota.Limiter {
		if e.Name == "b" {
			return []*quota.Limiter{small}
		}
		return nil
	}})
}

func TestAStandbyWithoutQuota(t *testing.T) {
	calltest.InVirtualTime(t, "calls stay at an overdue primary", func(t *testing.T) {
		if n := calltest.Failures(300, 50*ms, 10*time.Second, pauseFor(3*time.Second).calls(withSmallStandbyQuota(t))); n > 0 {
			t.Errorf("%d calls have failed", n)
		}
	})
	calltest.InVirtualTime(t, "calls end if the primary is down", func(t *testing.T) {
		g := withSmallStandbyQuota(t)
		n := calltest.Failures(100, 50*ms, 10*time.Second, func(ctx context.Context) error {
			return g.Do(ctx, func(_ context.Context, e failover.Endpoint) error {
				if e.Name == "a" {
					return errors.New("down")
				}
				return nil
			})
		})
		if n != 99 {
			t.Errorf("%d calls have failed, want all but the one that had quota", n)
		}
	})
}

func TestACallMovesOnAfterAnAttemptTimeoutThatIsCloseToItsDeadline(t *testing.T) {
	calltest.InVirtualTime(t, "920 ms of 1 s", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: 920 * ms}})
		n := calltest.Failures(1, 0, time.Second, func(ctx context.Context) error {
			return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
				if e.Name == "a" {
					return calltest.Sleep(ctx, time.Hour)
				}
				return calltest.Sleep(ctx, 5*ms)
			})
		})
		if n > 0 {
			t.Error("the call has failed")
		}
	})
}
