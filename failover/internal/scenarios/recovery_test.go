package scenarios

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/base/random"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// The guarantee: once the server is healthy, calls succeed again after recoveryTime or
// recoveryRounds, whichever takes longer.
const (
	recoveryTime   = time.Minute
	recoveryRounds = 3
)

// recoveryHistory is a program with one pattern of calls, and an outage that it meets.
type recoveryHistory struct {
	Client  string
	Fault   string
	Outage  time.Duration
	Workers int           // calls in each round
	Period  time.Duration // between the rounds
	Overlap bool          // a round begins although the last one has not ended
	Nesting string
	cluster failover.Cluster
	Sleepy  bool // the server fails the first request after a pause

	NoTimeout bool                 // the group has no AttemptTimeout
	latency   func() time.Duration // of the healthy server; nil means 5 ms
}

func drawRecoveryHistory(seed uint64) recoveryHistory {
	r := rand.New(rand.NewPCG(seed, 0))
	pick := func(all ...string) string { return all[r.IntN(len(all))] }
	h := recoveryHistory{
		Client: pick("breaker", "group", "group without waiting", "two endpoints"), Fault: pick("refused", "hang", "503", "error"),
		Outage: time.Duration(1+r.IntN(90)) * time.Second, Workers: []int{1, 1, 4, 30}[r.IntN(4)], Overlap: r.IntN(2) == 0,
		Period:  []time.Duration{200 * time.Millisecond, 2 * time.Second, 7 * time.Second, 30 * time.Second, time.Hour}[r.IntN(5)],
		Nesting: pick("", "", "same context", "own context", "fan-out"),
	}
	if h.Workers > 4 {
		h.Period = max(h.Period, 2*time.Second)
	}
	h.Sleepy = h.Workers == 1 && h.Nesting == "" && h.Period > time.Second
	return h
}

type guard func(context.Context, func(context.Context) error) error

func (h *recoveryHistory) guard(t *testing.T) guard {
	c := failover.Config{Cluster: h.cluster, Endpoints: grouptest.Named("a"), Retry: retry.Policy{AttemptTimeout: time.Second}}
	if h.NoTimeout {
		c.Retry.AttemptTimeout = 0
	}
	switch h.Client {
	case "breaker":
		b := breaker.New("a", breaker.Config{Service: "svc", Cluster: h.cluster})
		return func(ctx context.Context, fn func(context.Context) error) error {
			return retry.Do(ctx, c.Retry, func(ctx context.Context) error { return b.Do(ctx, fn) })
		}
	case "group without waiting":
		c.Retry.MaxAttempts = 3
	case "two endpoints":
		c.Endpoints = grouptest.Named("a", "b")
	}
	g := grouptest.New(t, c)
	return func(ctx context.Context, fn func(context.Context) error) error {
		return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return fn(ctx) })
	}
}

func (h *recoveryHistory) call(ctx context.Context, do guard, serve func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	return do(ctx, func(attempt context.Context) error {
		switch h.Nesting {
		case "same context":
			return do(attempt, serve)
		case "own context":
			if err := do(ctx, serve); err != nil {
				return fmt.Errorf("no access token: %w", err)
			}
		case "fan-out":
			var all sync.WaitGroup
			errs := make([]error, 3)
			for i := range errs {
				all.Go(func() { errs[i] = do(attempt, serve) })
			}
			all.Wait()
			return errors.Join(errs...)
		}
		return serve(attempt)
	})
}

func (h *recoveryHistory) run(t *testing.T) {
	do, start := h.guard(t), time.Now().Add(max(5*time.Second, 2*h.Period))
	end := start.Add(max(h.Outage, 12*h.Period))
	recovered := end.Add(max(recoveryTime, recoveryRounds*h.Period))
	var mu sync.Mutex
	var lastRequest time.Time
	var failure error
	calls := 0
	serve := func(ctx context.Context) error {
		mu.Lock()
		now := time.Now()
		asleep := h.Sleepy && now.Sub(lastRequest) > time.Second
		lastRequest = now
		mu.Unlock()
		switch {
		case now.After(start) && now.Before(end):
			return serverFaults[h.Fault](ctx)
		case asleep:
			return errors.New("the database is resuming")
		}
		if h.latency != nil {
			return answerIn(ctx, h.latency(), nil)
		}
		return answerIn(ctx, 5*time.Millisecond, nil)
	}
	var all sync.WaitGroup
	for last := recovered.Add(max(10*time.Second, 4*h.Period)); time.Now().Before(last); time.Sleep(h.Period) {
		counts := time.Now().After(recovered)
		for range h.Workers {
			all.Go(func() {
				err := h.call(t.Context(), do, serve)
				mu.Lock()
				defer mu.Unlock()
				// Each call to a sleepy server needs a retry, which the budget may deny.
				if counts && !(h.Sleepy && errors.Is(err, retry.ErrBudgetExhausted)) {
					if calls++; err != nil {
						failure = err
					}
				}
			})
		}
		if !h.Overlap {
			all.Wait()
		}
	}
	if all.Wait(); failure != nil || calls == 0 && !h.Sleepy {
		t.Errorf("%+v: of %d calls after the recovery, one has failed: %v", *h, calls, failure)
	}
}

func TestEveryPatternOfCallsRecovers(t *testing.T) {
	seeds := testenv.Size[uint64](30, 150)
	if testenv.Slow() {
		seeds = 2000
	}
	for seed := range seeds {
		h := drawRecoveryHistory(seed)
		t.Run(fmt.Sprint(seed), func(t *testing.T) { virtualtime.Test(t, h.run) })
	}
}

// Outer calls must not take all the slots that their inner calls need.
func TestManyNestedCallsRecover(t *testing.T) {
	for _, fault := range []string{"error", "503", "hang"} {
		h := recoveryHistory{
			Client: "group", Fault: fault, Outage: 24 * time.Second,
			Workers: 100, Period: 2 * time.Second, Overlap: true, Nesting: "own context",
		}
		t.Run(fault, func(t *testing.T) { virtualtime.Test(t, h.run) })
		h.latency = func() time.Duration { return 200 * time.Millisecond }
		t.Run(fault+" at a slow server", func(t *testing.T) { virtualtime.Test(t, h.run) })
	}
}

// Inner calls need their slots whatever the latency of the server is.
func TestNestedCallsRecoverIfTheLatencyVaries(t *testing.T) {
	t.Run("hang", func(t *testing.T) {
		h := recoveryHistory{
			Client: "group", Fault: "hang", Outage: 24 * time.Second,
			Workers: 100, Period: 2 * time.Second, Overlap: true, Nesting: "own context",
		}
		h.latency = func() time.Duration { // It is exponential, with a mean of 100 ms, and two fit into an attempt.
			return min(time.Duration(-math.Log(1-random.Float64())*float64(100*time.Millisecond)), 400*time.Millisecond)
		}
		virtualtime.Test(t, h.run)
	})
	for _, fault := range []string{"error", "503"} {
		h := recoveryHistory{
			Client: "group", Fault: fault, Outage: 24 * time.Second, NoTimeout: true,
			Workers: 100, Period: 2 * time.Second, Overlap: true, Nesting: "own context",
		}
		h.latency = func() time.Duration { // It is exponential, with a mean of 30 ms.
			return time.Duration(-math.Log(1-random.Float64()) * float64(30*time.Millisecond))
		}
		t.Run(fault, func(t *testing.T) { virtualtime.Test(t, h.run) })
	}
}

// The slots for inner calls are exempt from the concurrency limit, so they must be in proportion to it.
func TestNestedCallsKeepTheLimitInAnOverload(t *testing.T) {
	const (
		interval = time.Second / 80 // between calls
		healthy  = time.Second / 250
		slow     = time.Second / 50 // These are the server's times for a request.
		overload = time.Minute
	)
	virtualtime.Test(t, func(t *testing.T) {
		h := recoveryHistory{Client: "group"}
		do, start := h.guard(t), time.Now().Add(20*time.Second)
		var server calltest.FIFOServer
		serve := func(ctx context.Context) error {
			work := healthy
			if time.Now().After(start) {
				work = slow
			}
			return answerIn(ctx, server.Occupy(work)+20*time.Millisecond, nil)
		}
		var all sync.WaitGroup
		for i := 0; time.Since(start) < overload; i++ {
			var caller recoveryHistory
			if i%10 == 0 {
				caller.Nesting = "own context"
			}
			all.Go(func() { _ = caller.call(t.Context(), do, serve) })
			time.Sleep(interval)
		}
		all.Wait()
		if longest := server.Longest(); longest > 4*time.Second {
			t.Errorf("the server's queue grew to %v", longest)
		}
	})
}

func TestEveryPatternOfCallsRecoversInACluster(t *testing.T) {
	seeds := testenv.Size[uint64](4, 10)
	if testenv.Slow() {
		seeds = 100
	}
	for seed := range seeds {
		h := drawRecoveryHistory(seed)
		if h.Period > 7*time.Second { // gossip for hours takes too long
			continue
		}
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			inPairFleet(t, 3, &pairFleet{rate: 0.01, config: twoWay}, func(t *testing.T, f *pairFleet) {
				var all sync.WaitGroup
				for _, r := range f.replicas {
					own := h
					own.cluster = r.member
					all.Go(func() { own.run(t) })
				}
				all.Wait()
			})
		})
	}
}
