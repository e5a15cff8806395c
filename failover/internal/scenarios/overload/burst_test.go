package overload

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
	"github.com/murmuration-go/murmuration/internal/base/random"
	pace "github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// A queueingServer is a healthy server with a queue. It skips the requests whose callers have left.
type queueingServer struct {
	workers chan struct{}
	median  time.Duration // of the work for one request
}

func (p queueingServer) serve(ctx context.Context) error {
	select {
	case p.workers <- struct{}{}:
		defer func() { <-p.workers }()
	case <-ctx.Done():
		return ctx.Err()
	}
	return calltest.Sleep(ctx, time.Duration(float64(p.median)*math.Exp(random.Float64()-0.5)))
}

// viaDo and viaHTTP return the call of a new replica.
func (p queueingServer) viaDo(t *testing.T) func(context.Context) error {
	g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a"}}})
	return func(ctx context.Context) error {
		return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error { return p.serve(ctx) })
	}
}

func (p queueingServer) viaHTTP(t *testing.T) func(context.Context) error {
	g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://a"}}})
	return calltest.Request(failoverhttp.NewTransport(g, calltest.Transport(func(r *http.Request) (*http.Response, error) {
		if err := p.serve(r.Context()); err != nil {
			return nil, err
		}
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
	})), http.MethodPost)
}

// A phase has a steady rate of calls a second.
type phase struct {
	lasts time.Duration
	rate  float64
}

// failuresIn makes the calls of the phases, and returns how many have failed.
func failuresIn(phases []phase, deadline time.Duration, call func(context.Context) error) int32 {
	arrivals := rand.New(rand.NewPCG(random.Uint64(), 0))
	var failed atomic.Int32
	var calls sync.WaitGroup
	for _, p := range phases {
		for range pace.Poisson(context.Background(), arrivals.ExpFloat64, p.rate, p.lasts) {
			calls.Go(func() {
				ctx, cancel := context.WithTimeout(context.Background(), deadline)
				defer cancel()
				if call(ctx) != nil {
					failed.Add(1)
				}
			})
		}
	}
	calls.Wait()
	return failed.Load()
}

// The server completes about 575 requests a second, and the burst queues there for about 6 s of 10 s.
func TestABurstThatTheServerCanAbsorb(t *testing.T) {
	testenv.ThoroughOnly(t)
	burst := []phase{{time.Minute, 3}, {10 * time.Second, 575}, {5 * time.Second, 1300}, {5 * time.Second, 575}, {10 * time.Second, 250}}
	for name, client := range map[string]func(queueingServer, *testing.T) func(context.Context) error{"Do": queueingServer.viaDo, "HTTP": queueingServer.viaHTTP} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			server := queueingServer{make(chan struct{}, 12), 20 * ms}
			if n := failuresIn(burst, 10*time.Second, client(server, t)); n > 30 {
				t.Errorf("%d of about 17,800 calls have failed", n)
			}
		})
	}
}

// Each server completes about 77 requests a second. The primary alone would lose over a third of the
// calls.
func TestASpikeSpillsOverToTheStandby(t *testing.T) {
	calltest.InVirtualTime(t, "a deadline of 1 s", func(t *testing.T) {
		servers := map[string]queueingServer{
			"primary": {make(chan struct{}, 8), 100 * ms},
			"standby": {make(chan struct{}, 8), 100 * ms},
		}
		g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "primary"}, {Name: "standby", Priority: 1}}})
		n := failuresIn([]phase{{30 * time.Second, 5}, {30 * time.Second, 140}}, time.Second, func(ctx context.Context) error {
			return g.Do(ctx, func(ctx context.Context, e failover.Endpoint) error { return servers[e.Name].serve(ctx) })
		})
		if n > 400 {
			t.Errorf("%d of about 4,350 calls have failed", n)
		}
	})
}

// The server completes about 150 requests a second. If the runaway replica aimed at the same latency as the
// others, they would lose over half.
func TestARunawayReplicaSparesTheOthers(t *testing.T) {
	calltest.InVirtualTime(t, "three others", func(t *testing.T) {
		server := queueingServer{make(chan struct{}, 8), 50 * ms}
		var failed atomic.Int32
		var replicas sync.WaitGroup
		for range 3 {
			call := server.viaDo(t)
			replicas.Go(func() { failed.Add(failuresIn([]phase{{2 * time.Minute, 15}}, 5*time.Second, call)) })
		}
		failuresIn([]phase{{time.Minute, 15}, {time.Minute, 170}}, 5*time.Second, server.viaDo(t))
		replicas.Wait()
		if n := failed.Load(); n > 200 {
			t.Errorf("%d of the others' 2,700 calls in that minute have failed", n)
		}
	})
}
