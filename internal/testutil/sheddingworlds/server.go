package sheddingworlds

import (
	"cmp"
	"context"
	"math"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	maxQueueDelay = 100 * time.Millisecond
	rejectionTime = time.Millisecond
)

// A Server works off one queue, and rejects the requests that would wait too long.
type Server struct {
	world
	start time.Time

	mu       sync.Mutex
	rand     *rand.Rand
	idleAt   time.Time
	requests int // during the fault
}

// Handle waits for the response to a request, and reports whether it is a success or a rejection.
func (s *Server) Handle(ctx context.Context) (served bool, err error) {
	served, latency := s.enqueue()
	return served, testbed.Sleep(ctx, latency)
}

// RoundTrip is Handle for HTTP.
func (s *Server) RoundTrip(r *http.Request) (*http.Response, error) {
	served, err := s.Handle(r.Context())
	if err != nil {
		return nil, err
	}
	status := cmp.Or(s.Status, http.StatusServiceUnavailable)
	if served {
		status = http.StatusOK
	}
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: http.NoBody, Request: r}, nil
}

func (s *Server) enqueue() (served bool, latency time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	capacity, median := s.rate/cmp.Or(s.Utilization, 0.25), float64(s.latency)
	if inFault(time.Since(s.start)) {
		s.requests++
		median *= cmp.Or(s.Slowdown, 1)
		if !s.Random {
			capacity = s.served * s.rate
		} else if s.rand.Float64() > s.served {
			return false, rejectionTime
		}
	}
	work := time.Duration(float64(time.Second) / capacity)
	wait := max(time.Until(s.idleAt), 0)
	if wait > max(maxQueueDelay, 2*work) {
		s.idleAt = s.idleAt.Add(time.Duration(s.RejectionCost * float64(work)))
		return false, rejectionTime
	}
	s.idleAt = time.Now().Add(wait + work)
	return true, wait + time.Duration(math.Exp(s.Spread*s.rand.NormFloat64())*median)
}
