package combinations

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/retry"
)

var (
	errUnavailable = errors.New("unavailable")
	errBroken      = errors.New("broken")
)

// A server is one endpoint of a service.
type server struct {
	*service
	index  int
	addr   string
	host   *host
	phases []phase

	working       atomic.Int64 // concurrent requests
	firstAttempts atomic.Int64 // calls that have arrived here first
}

// start serves the protocol of the service's entry point, if it has one.
func (s *server) start() (stop func()) {
	switch {
	case s.usesHTTP():
		return s.startHTTP()
	case s.usesGRPC():
		return s.startGRPC()
	}
	return func() {}
}

func (s *server) healthy() bool { return s.currentPhase().share < 1 }

// An arrival is a request that has reached a server.
type arrival struct {
	*call
	fault   fault
	latency time.Duration
	dice    dice
}

// arrive counts a request, and draws what happens to it.
func (s *server) arrive(x *call) arrival {
	s.w.requests.Add(1)
	n := x.arrivals.Add(1)
	if n == 1 {
		s.firstAttempts.Add(1)
	}
	a := arrival{call: x, dice: newDice(s.w.seed+3, x.id<<16|uint64(n))}
	a.fault, a.latency = s.drawFault(a.dice)
	if a.fault != noFault {
		s.w.faults.Add(1)
	}
	return a
}

// work takes the time of a request, and calls the next service if there is one.
func (s *server) work(ctx context.Context, a arrival) error {
	s.working.Add(1)
	defer s.working.Add(-1)
	if !sleep(ctx, a.latency) {
		return ctx.Err()
	}
	if err := s.callNext(ctx, a); err != nil {
		return err
	}
	a.finished.Store(true)
	return nil
}

// stopsSilently reports whether the handler returns as after a success, because it takes the end of
// its context to mean that the client has gone.
func (s *server) stopsSilently(ctx context.Context) bool { return s.silent && ctx.Err() != nil }

func (s *server) callNext(ctx context.Context, a arrival) error {
	if s.next == nil {
		return nil
	}
	if a.mustSucceed {
		return nil // Its result must not depend on the next service.
	}
	w := s.w
	r := w.replicas[len(w.replicas)-1-s.index%w.servingReplicas()].Load()
	if err := r.call(ctx, s.next.newNestedCall()); err != nil {
		return downstreamError{err}
	}
	return nil
}

// downstreamError is the failure of a server's own call. Its text omits that call's private text.
type downstreamError struct{ cause error }

func (downstreamError) Error() string          { return "the next service has failed" }
func (e downstreamError) Is(target error) bool { return errors.Is(e.cause, target) }
func (e downstreamError) As(target any) bool   { return errors.As(e.cause, target) }

// serveFunc is the server for calls that use no connection.
func (s *server) serveFunc(ctx context.Context, x *call) error {
	a := s.arrive(x)
	x.recordRun()
	switch a.fault {
	case noFault, slow, slowing, queueing, hanging:
		return s.work(ctx, a)
	case failingAfterWork, losingResponse:
		s.work(ctx, a)
	case dropping, stalling:
		sleep(ctx, 30*time.Second)
		return errors.Join(ctx.Err(), errUnavailable)
	case shedding, pausing, throttling:
		return retry.After(errUnavailable, time.Second)
	case broken:
		return errBroken
	}
	return errUnavailable
}
