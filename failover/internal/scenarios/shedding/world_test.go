package shedding

import (
	"context"
	"log/slog"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	ms = time.Millisecond

	// The fault lasts from onset to end, counted from the first call.
	onset = 20 * time.Second
	end   = onset + 30*time.Second

	maxQueueDelay = 100 * ms
)

// A fault is what makes the server return 503, and how the callers are configured.
type fault struct {
	random        bool    // requests fail by chance, whatever the load
	rejectionCost float64 // the work for a rejection, as a share of that for a request
	spread        float64 // the standard deviation of the logarithm of the latency
	failFast      bool
}

// A world is one service with its traffic.
type world struct {
	fault
	seed              uint64
	rate              float64 // calls a second of all replicas
	served            float64 // the share of the calls that the server can serve during the fault
	latency, deadline time.Duration
}

func draw(seed uint64, f fault) world {
	r := rand.New(rand.NewPCG(seed, 0))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, r.Float64()) }
	return world{
		fault: f, seed: seed, rate: between(20, 150), served: between(.5, .8),
		latency:  time.Duration(between(20, 150) * float64(ms)),
		deadline: time.Duration(between(1, 10) * float64(time.Second)),
	}
}

// A server works off one queue, and rejects the requests that would wait too long.
type server struct {
	world
	start time.Time

	mu       sync.Mutex
	rand     *rand.Rand
	idleAt   time.Time
	requests int // during the fault
}

func (s *server) enqueue() (status int, latency time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	capacity := 4 * s.rate
	if inFault(time.Since(s.start)) {
		s.requests++
		if !s.random {
			capacity = s.served * s.rate
		} else if s.rand.Float64() > s.served {
			return http.StatusServiceUnavailable, ms
		}
	}
	work := time.Duration(float64(time.Second) / capacity)
	wait := max(time.Until(s.idleAt), 0)
	if wait > max(maxQueueDelay, 2*work) {
		s.idleAt = s.idleAt.Add(time.Duration(s.rejectionCost * float64(work)))
		return http.StatusServiceUnavailable, ms
	}
	s.idleAt = time.Now().Add(wait + work)
	return http.StatusOK, wait + time.Duration(math.Exp(s.spread*s.rand.NormFloat64())*float64(s.latency))
}

func (s *server) RoundTrip(r *http.Request) (*http.Response, error) {
	status, latency := s.enqueue()
	if err := testbed.Sleep(r.Context(), latency); err != nil {
		return nil, err
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

func inFault(at time.Duration) bool { return onset <= at && at < end }

// A result describes the calls that begin during the fault.
type result struct {
	failed float64 // in percent
	load   float64 // requests that arrive during the fault, for each of those calls
}

// run makes the world's calls with one group for each member. A nil member is a separate replica, and
// without any members the calls are plain.
func (w world) run(t testing.TB, service string, members []*gossip.Cluster) result {
	s := &server{world: w, start: time.Now(), rand: rand.New(rand.NewPCG(w.seed, 1))}
	var replicas []http.RoundTripper
	for _, member := range members {
		group, err := failover.New(service, failover.Config{
			Cluster: member, Endpoints: []failover.Endpoint{{URL: "http://server"}}, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Error(err)
			return result{}
		}
		t.Cleanup(func() { _ = group.Close() })
		replicas = append(replicas, failoverhttp.NewTransport(group, s).AllHosts())
	}
	if len(members) == 0 {
		replicas = append(replicas, s)
	}

	times := testbed.Arrivals(w.seed, 0, w.rate, end+w.deadline)
	var failed atomic.Int32
	testbed.Drive(t.Context(), s.start, times, func(i int) {
		ctx, cancel := context.WithTimeout(context.Background(), w.deadline)
		defer cancel()
		if w.failFast {
			ctx = retry.WithFailFast(ctx)
		}
		replica := replicas[int(times[i]%time.Duration(len(replicas)))] // The arrival time is random.
		if err := calltest.Request(replica, http.MethodGet)(ctx); err != nil && inFault(times[i]) {
			failed.Add(1)
		}
	})
	calls := float64(testbed.Count(times, onset, end))
	return result{failed: 100 * float64(failed.Load()) / calls, load: float64(s.requests) / calls}
}
