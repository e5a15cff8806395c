package calltest

import (
	"sync"
	"time"
)

// A FIFOServer has one worker, which also works on requests whose callers have left. The zero value
// is idle. Its methods are safe for concurrent use.
type FIFOServer struct {
	mu        sync.Mutex
	busyUntil time.Time
	longest   time.Duration
}

// Occupy adds work to the server's queue, and returns the time until it is done.
func (s *FIFOServer) Occupy(work time.Duration) time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	latency := max(time.Until(s.busyUntil), 0) + work
	s.busyUntil = time.Now().Add(latency)
	s.longest = max(s.longest, latency)
	return latency
}

// Longest returns the longest time that Occupy has returned.
func (s *FIFOServer) Longest() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.longest
}
