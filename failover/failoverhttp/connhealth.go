package failoverhttp

import (
	"sync"
	"sync/atomic"
	"time"
)

// A caller may set a deadline that is too short for any response, so these limit when such a
// timeout counts against a connection.
const (
	minUnresponsiveTime = time.Second // without a response; it also spares a slow server many dials
	minCallerTimeouts   = 3           // in a row, unless one request has waited for all of that time
)

// connHealth tracks whether the reused connections to an endpoint are responsive. Its times are
// readings of clock.Now.
type connHealth struct {
	// These hold when a request got its connection. The next response on a reused connection ends a
	// suspicion. At an endpoint without calls it lasts, and only makes retries use new connections.
	lastResponse atomic.Int64 // of the latest request that got a response
	lastTimeout  atomic.Int64 // of the latest request that timed out while no other got a response

	// closeNext makes the next request or health check ask for a new connection, which clears it.
	closeNext atomic.Bool

	// dialFailed makes the next attempt that wants a new connection use the open ones. That attempt
	// clears it, and so does a response on a new connection.
	dialFailed atomic.Bool

	streak timeoutStreak
	check  checkHistory
}

// timeoutStreak counts consecutive requests that have ended by their callers' deadlines. A response
// restarts it, and so does a timeout that counts against the connection. It does not expire,
// because a caller with rare requests would then never leave a dead connection.
type timeoutStreak struct {
	restartedAt atomic.Int64 // earlier requests do not count; atomic, so that responses take no lock

	mu    sync.Mutex
	count int
	since time.Duration // when the first of the requests got its connection
}

func (s *timeoutStreak) restart(now time.Duration) { s.restartedAt.Store(int64(now)) }

// add records the timeout of a request that got its connection at the time since. It reports
// whether the streak is now long enough to count against the connection.
func (s *timeoutStreak) add(since, now time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	restartedAt := time.Duration(s.restartedAt.Load())
	if since < restartedAt {
		return false
	}
	if s.since < restartedAt {
		s.count, s.since = 0, since
	}
	s.count++
	return s.count >= minCallerTimeouts && now-s.since >= minUnresponsiveTime
}

// reset marks the connections as healthy from now on.
func (t *connHealth) reset(now time.Duration) {
	t.lastResponse.Store(int64(now))
	t.lastTimeout.Store(int64(now))
	t.streak.restart(now)
}

// isSuspect reports whether the latest result on a reused connection is a timeout.
func (t *connHealth) isSuspect() bool { return t.lastTimeout.Load() > t.lastResponse.Load() }

// recordCallerTimeout records that a request, which got its connection at the time since, has ended
// by its caller's deadline. It reports whether that counts as a timeout of the connection: either
// this request or a streak of them has had no response for minUnresponsiveTime.
func (t *connHealth) recordCallerTimeout(since, now time.Duration) bool {
	counts := now-since >= minUnresponsiveTime
	if !counts {
		counts = t.streak.add(since, now)
	}
	if counts {
		t.streak.restart(now)
	}
	return counts
}

// recordTimeout records the timeout of a request that got its connection at the time since. It
// reports whether all connections to the endpoint should be replaced. shared means that the
// connection may carry other requests, as with HTTP/2.
func (t *connHealth) recordTimeout(since time.Duration, shared bool) bool {
	if t.lastResponse.Load() >= int64(since) {
		return false
	}
	again := t.isSuspect()
	t.lastTimeout.Store(int64(since))
	return again || shared
}
