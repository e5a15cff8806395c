package world

import (
	"context"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Server is a zone's server or a pod. Like a testbed.Queue, it processes requests one at a time in
// FIFO order and ignores cancellation. In addition, it follows the State of a scenario. Rejections
// and errors that are unrelated to load use no capacity.
//
// A Server may listen at several addresses. It then models replicas that share one capacity, such
// as that of a common database.
type Server struct {
	URL   string // for HTTP
	Addr  string // for gRPC
	plan  *Plan
	index int // of the zone or the pod
	close []func()

	mu      sync.Mutex
	start   time.Time
	rng     *rand.Rand
	free    time.Duration   // when the queue will be empty
	queue   []time.Duration // completion times of the queued requests, including the one in progress
	arrived []time.Duration
	busy    []span
	cached  int // successes since the onset, which refill the cache
}

// The errors that the server responds with.
var (
	errRefused = errors.New("the server refuses")
	errLater   = testbed.StatusError{Code: http.StatusServiceUnavailable, RetryAfter: 2 * time.Second}
	errFailed  = testbed.StatusError{Code: http.StatusInternalServerError}
	errGone    = errors.New("the client has gone")
)

// deepQueueLength is the number of requests above which a deep queue rejects.
const deepQueueLength = 20000

// integrationStep is the time step for integrating work over a changing capacity.
const integrationStep = 5 * time.Millisecond

// NewServer returns a server that does not listen yet.
func NewServer(p *Plan, index int) *Server {
	return &Server{plan: p, index: index, start: time.Now(), rng: rand.New(rand.NewPCG(p.Seed, uint64(1000+index)))}
}

// Listen starts the server on loopback, over HTTP or gRPC. It listens at Addr if that is set.
func (s *Server) Listen(overGRPC bool) error {
	l := &testbed.Server{Handler: s.serve, GRPC: overGRPC, Addr: s.Addr}
	if err := l.Start(context.Background()); err != nil {
		return err
	}
	s.Addr, s.URL = l.Addr, "http://"+l.Addr
	s.close = append(s.close, l.Close)
	return nil
}

// Begin sets the start time of the run.
func (s *Server) Begin(start time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.start = start
}

// serve handles a request. It returns when the response is due or the client has given up.
func (s *Server) serve(ctx context.Context, _ string) error {
	s.mu.Lock()
	start := s.start
	due, err := s.take(time.Since(start))
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if due < 0 { // dropped
		<-ctx.Done()
		return errGone
	}
	if testbed.Sleep(ctx, time.Until(start.Add(due))) != nil {
		return errGone // The request keeps its place in the queue.
	}
	s.recordSuccess()
	return nil
}

// recordSuccess counts a successful request.
func (s *Server) recordSuccess() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.start) >= s.plan.Onset {
		s.cached++
	}
}

// take adds a request to the queue, and returns when it will complete. A negative time means never.
func (s *Server) take(now time.Duration) (time.Duration, error) {
	s.arrived = append(s.arrived, now)
	state := s.plan.At(s.index, now-s.plan.Onset)
	luck := s.rng.Float64()
	switch {
	case state.Refuses && luck < state.Pushback:
		return 0, errLater
	case state.Refuses:
		return 0, errRefused
	case luck < state.Fails && state.Bug:
		return 0, errFailed
	case luck < state.Fails:
		return 0, errRefused
	case luck < state.Fails+state.Loses:
		return -1, nil
	}
	for len(s.queue) > 0 && s.queue[0] <= now {
		s.queue = s.queue[1:]
	}
	maxQueued := deepQueueLength
	if s.plan.Short {
		maxQueued = max(int(s.plan.CapacityOf(s.index)/10), 2)
	}
	if len(s.queue) > maxQueued {
		return 0, errRefused
	}
	begun := max(now, s.free)
	s.free = s.work(begun)
	s.busy = append(s.busy, span{begun, s.free})
	s.queue = append(s.queue, s.free)
	return max(s.free, now+state.MinLatency), nil
}

// work returns the completion time of a request that starts at t.
func (s *Server) work(t time.Duration) time.Duration {
	left := float64(time.Second) / s.plan.CapacityOf(s.index) // at full capacity
	for {
		share := s.share(t)
		if done := share * float64(integrationStep); done < left {
			left -= done
			t += integrationStep
			continue
		}
		return t + time.Duration(left/share)
	}
}

// share returns the fraction of its capacity that the server has at t. After the loss of the cache,
// that depends on the number of successes since then.
func (s *Server) share(t time.Duration) float64 {
	if s.plan.Cache == 0 || t < s.plan.Onset {
		return s.plan.At(s.index, t-s.plan.Onset).Share
	}
	full := float64(s.cached) / (s.plan.Cache.Seconds() * s.plan.CapacityOf(s.index))
	return min(.3+.7*full, 1)
}

// Arrived returns the sorted arrival times of the requests, since the start of the run.
func (s *Server) Arrived() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := slices.Clone(s.arrived)
	slices.Sort(l)
	return l
}

// Close stops the server and aborts its in-flight requests.
func (s *Server) Close() {
	for _, f := range slices.Backward(s.close) {
		f()
	}
}

// InFault reports whether the fault is active.
func (s *Server) InFault() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := time.Since(s.start)
	return t >= s.plan.Onset && t < s.plan.End()
}
