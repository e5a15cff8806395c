package world

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// Server is a zone's server or a pod: a queue that follows the State of a scenario.
type Server struct {
	testbed.Queue
	URL    string // for HTTP
	Addr   string // for gRPC
	plan   *Plan
	index  int          // of the zone or the pod
	close  func()       // nil until it listens
	cached atomic.Int64 // successes since the onset, which refill the cache
}

// deepQueueLength is the number of requests above which a deep queue rejects.
const deepQueueLength = 20000

// NewServer returns a server that does not listen yet.
func NewServer(p *Plan, index int) *Server {
	s := &Server{plan: p, index: index}
	s.Queue = testbed.Queue{
		Capacity: p.CapacityOf(index), MaxQueued: deepQueueLength, StateAt: s.stateAt,
		Rand: rand.New(rand.NewPCG(p.Seed, uint64(1000+index))),
	}
	if p.Short {
		s.MaxQueued = max(int(s.Capacity/10), 2)
	}
	s.Begin(time.Now())
	return s
}

// Listen starts the server on loopback, over HTTP or gRPC. It listens at Addr if that is set.
func (s *Server) Listen(overGRPC bool) error {
	l := &testbed.Server{Handler: s.serve, GRPC: overGRPC, Addr: s.Addr}
	if err := l.Start(context.Background()); err != nil {
		return err
	}
	s.Addr, s.URL = l.Addr, "http://"+l.Addr
	s.close = l.Close
	return nil
}

// serve is a testbed.Handler.
func (s *Server) serve(ctx context.Context, path string) error {
	err := s.Handle(ctx, path)
	if err == nil {
		s.recordSuccess()
	}
	return err
}

// recordSuccess counts a successful request.
func (s *Server) recordSuccess() {
	if s.Now() >= s.plan.Onset {
		s.cached.Add(1)
	}
}

// stateAt returns the state of the server at t. After the loss of the cache, its capacity depends
// on the number of successes since then.
func (s *Server) stateAt(t time.Duration) State {
	state := s.plan.At(s.index, t-s.plan.Onset)
	if s.plan.Cache > 0 && t >= s.plan.Onset {
		refilled := float64(s.cached.Load()) / (s.plan.Cache.Seconds() * s.Capacity)
		state.Share = testbed.WarmingUp(refilled).Share
	}
	return state
}

// Close stops the server and aborts its in-flight requests.
func (s *Server) Close() {
	if s.close != nil {
		s.close()
	}
}

// InFault reports whether the fault is active.
func (s *Server) InFault() bool {
	t := s.Now()
	return t >= s.plan.Onset && t < s.plan.End()
}
