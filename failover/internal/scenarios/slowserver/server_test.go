package slowserver

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A server models the pods of a world. In an overload, each has workers behind a FIFO queue.
type server struct {
	world
	origin time.Time // when the change begins

	mu   sync.Mutex
	free [][]time.Duration // by pod: when each worker has finished what is queued
}

func newServer(w world, origin time.Time) *server {
	s := &server{world: w, origin: origin}
	for range w.pods {
		s.free = append(s.free, slices.Repeat([]time.Duration{-warmUp}, w.workers))
	}
	return s
}

// accept returns when a pod responds to a request that arrives now, and whose caller leaves at the
// given time.
func (s *server) accept(now, leaves time.Duration, c call, pod int) time.Duration {
	if !s.queues() {
		return now + time.Duration(c.size*float64(s.meanWork(now, c.replica)))
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	free := s.free[pod]
	worker := slices.Index(free, slices.Min(free))
	start := max(now, free[worker])
	done := start + time.Duration(c.size*float64(s.meanWork(start, c.replica)))
	if !s.skips || start < leaves {
		free[worker] = done
	}
	return done
}

// serve handles a request in virtual time.
func (s *server) serve(ctx context.Context, c call, pod int) error {
	now := time.Since(s.origin)
	if s.change == restart && -restartLength <= now && now < 0 {
		return testbed.ErrRefused
	}
	leaves := min(now+s.deadline, c.at+s.callDeadline())
	return testbed.Sleep(ctx, s.accept(now, leaves, c, pod)-now)
}

// callDeadline returns how long a call may take with all its attempts.
func (w world) callDeadline() time.Duration {
	if w.timeout {
		return 2 * w.deadline
	}
	return w.deadline
}

// A tally counts the calls of a result.
type tally struct{ calls, failed int }

func (t *tally) count(failed bool) {
	t.calls++
	if failed {
		t.failed++
	}
}

func (t tally) percentFailed() float64 { return 100 * float64(t.failed) / float64(max(t.calls, 1)) }

// plain returns the result of plain calls, which make one attempt and use the pods in turn.
func (w world) plain() (result tally) {
	s := newServer(w, time.Time{})
	for i, c := range w.calls() {
		leaves := c.at + w.deadline
		done := s.accept(c.at, leaves, c, i%w.pods)
		if w.counts(c) {
			result.count(done >= leaves)
		}
	}
	return result
}
