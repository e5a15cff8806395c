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

// Server is one zone's server, or a pod. It has a finite capacity: it works requests off one
// after the other, in order of arrival. Like many real servers it does not notice
// that a client has gone: a request that timed out costs it as much as one that did
// not. Refusals and failures that have nothing to do with load cost nothing.
//
// It may listen several times. Then it is as many replicas that share the capacity, as
// those of a service with one database do.
type Server struct {
	URL   string // for HTTP
	Addr  string // for gRPC
	plan  *Plan
	index int // of the zone or the pod
	close []func()

	mu      sync.Mutex
	start   time.Time
	rng     *rand.Rand
	free    time.Duration   // when the queue will be worked off
	queue   []time.Duration // when those that wait, or are worked on, will be done
	arrived []time.Duration
	busy    []span
	cached  int // requests that have filled the cache again
}

// The errors that the server answers with.
var (
	errRefused = errors.New("the server refuses")
	errLater   = testbed.StatusError{Code: http.StatusServiceUnavailable, RetryAfter: 2 * time.Second}
	errFailed  = testbed.StatusError{Code: http.StatusInternalServerError}
	errGone    = errors.New("the client has gone")
)

// deep is how many requests wait before a deep queue refuses.
const deep = 20000

// grain is how finely work is integrated over a changing capacity.
const grain = 5 * time.Millisecond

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

// Begin says when the run starts.
func (s *Server) Begin(start time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.start = start
}

// serve takes a request, and returns when it is answered or the client has gone.
func (s *Server) serve(ctx context.Context, _ string) error {
	s.mu.Lock()
	start := s.start
	due, err := s.take(time.Since(start))
	s.mu.Unlock()
	if err != nil {
		return err
	}
	if due < 0 { // lost
		<-ctx.Done()
		return errGone
	}
	if testbed.Sleep(ctx, time.Until(start.Add(due))) != nil {
		return errGone // The request keeps its place in the queue.
	}
	s.answered()
	return nil
}

// answered notes a request that has succeeded.
func (s *Server) answered() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Since(s.start) >= s.plan.Onset {
		s.cached++
	}
}

// take books a place in the queue, and returns when the request will be done; less
// than 0 means never.
func (s *Server) take(now time.Duration) (time.Duration, error) {
	s.arrived = append(s.arrived, now)
	state := s.plan.At(s.index, now-s.plan.Onset)
	luck := s.rng.Float64()
	switch {
	case state.Refuses && luck < state.Defers:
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
	room := deep
	if s.plan.Short {
		room = max(int(s.plan.CapacityOf(s.index)/10), 2)
	}
	if len(s.queue) > room {
		return 0, errRefused
	}
	begun := max(now, s.free)
	s.free = s.work(begun)
	s.busy = append(s.busy, span{begun, s.free})
	s.queue = append(s.queue, s.free)
	return max(s.free, now+state.Takes), nil
}

// work returns when a request is done that is begun at t.
func (s *Server) work(t time.Duration) time.Duration {
	left := float64(time.Second) / s.plan.CapacityOf(s.index) // at full capacity
	for {
		share := s.share(t)
		if done := share * float64(grain); done < left {
			left -= done
			t += grain
			continue
		}
		return t + time.Duration(left/share)
	}
}

// share is how much of its capacity the server has at t. After the loss of a cache that depends on what it has
// answered since.
func (s *Server) share(t time.Duration) float64 {
	if s.plan.Cache == 0 || t < s.plan.Onset {
		return s.plan.At(s.index, t-s.plan.Onset).Share
	}
	full := float64(s.cached) / (s.plan.Cache.Seconds() * s.plan.CapacityOf(s.index))
	return min(.3+.7*full, 1)
}

// Arrived returns when requests arrived, counted from the start, in order.
func (s *Server) Arrived() []time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	l := slices.Clone(s.arrived)
	slices.Sort(l)
	return l
}

// Close ends the server and everything it has under way.
func (s *Server) Close() {
	for _, f := range slices.Backward(s.close) {
		f()
	}
}

// InFault reports whether the fault is on.
func (s *Server) InFault() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	t := time.Since(s.start)
	return t >= s.plan.Onset && t < s.plan.End()
}
