package failovergrpc

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// linkHealth is what the results of calls and streams have shown about a link. A replacement starts
// with none of it. The counts do not expire, because a caller with rare calls would then never
// leave a dead connection. An old count can cost one new connection, and no call.
type linkHealth struct {
	started        atomic.Uint64 // attempts started so far
	lastResponded  atomic.Uint64 // sequence number of the latest one that got a response; 0 if none
	lastLatency    atomic.Int64  // of the last response; the next one overwrites it
	callerTimeouts atomic.Int32  // attempts since the last response that ended by the caller's deadline
	failures       atomic.Int32  // failure responses since the last success

	timeoutsMu    sync.Mutex    // held while a timeout is counted; responses take no lock
	timeoutsSince time.Duration // when the first of callerTimeouts began, by clock.Now
}

// A connection is considered dead once maxCallerTimeouts consecutive calls have ended by the
// caller's deadline without a response. One is not enough, because a caller's deadline may be
// short. Where a slow server is the likelier cause, they must also go on for minUnresponsiveTime.
const (
	maxCallerTimeouts   = 3
	minUnresponsiveTime = time.Second
)

// Several servers may share an address, such as the pods behind a cluster IP, and only some of them
// may fail. So a connection is replaced after maxConsecutiveFailures failure responses, but only
// once it is minLinkAge old, because all of the servers may be failing.
const (
	maxConsecutiveFailures = 5
	minLinkAge             = 5 * time.Second
)

// recordStart records that an attempt is about to be sent on the link.
func (l *link) recordStart(a *attempt) {
	a.seq = l.started.Add(1)
	a.began = clock.Now()
}

// recordResult records whether an attempt got a response on the link, and renews the link if it
// seems dead. A connection that has stopped carrying responses may be dead although the endpoint is
// healthy and accepts new connections, for example because its node is gone or a firewall has
// dropped it. gRPC would notice only when the kernel gives up, a quarter of an hour later.
// (Enabling keepalive by default is no solution, because servers with default settings disconnect
// such clients.)
//
// If a later call got a response, the connection is healthy and only this call is slow. The result
// of a stream is its first response, or the error with which it has ended before that.
func (l *link) recordResult(a *attempt, err error) {
	l.settleRenewal(err)
	switch {
	case err == nil:
		if l.failures.Load() != 0 {
			l.failures.Store(0)
		}
	case a.saw(seenStatus) && isFailure(status.Code(err)):
		failures := l.failures.Add(1)
		if failures >= maxConsecutiveFailures && clock.Now()-l.createdAt >= minLinkAge {
			l.renewTentatively()
		}
	}
	if err == nil || a.saw(seenHeaders|seenStatus) {
		if l.lastResponded.Load() < a.seq { // responses may arrive out of order
			l.lastResponded.Store(a.seq)
		}
		l.lastLatency.Store(int64(clock.Now() - a.began))
		if l.unresponsive.Load() {
			l.unresponsive.Store(false)
		}
		if l.callerTimeouts.Load() != 0 {
			l.callerTimeouts.Store(0)
		}
		return
	}
	if a.Err() == nil || !l.mayExplainTimeout(a) {
		return
	}
	dead := false
	switch cause := context.Cause(a); {
	case errors.Is(cause, attempts.ErrTimeout):
		dead = true
	case errors.Is(cause, context.DeadlineExceeded):
		dead = l.recordCallerTimeout(a.began, clock.Now())
	}
	if dead {
		l.markUnresponsive()
	}
}

// markUnresponsive replaces a link that seems dead.
func (l *link) markUnresponsive() {
	l.unresponsive.Store(true)
	l.renewTentatively()
}

// mayExplainTimeout reports whether a dead connection may be why an attempt has got no response.
func (l *link) mayExplainTimeout(a *attempt) bool {
	if !a.saw(seenOpened | seenSent) {
		return false // The attempt has not waited for a response.
	}
	last := l.lastResponded.Load()
	if last > 0 {
		return last <= a.seq // Otherwise only this call is slow.
	}
	// No call has had a response on this link, so the server is probably slow. But the connection
	// may have died since its handshake, and no other rule would replace it.
	if attempts.Of(a.call.ctx).LongPoll {
		return false // Polls that see no event would replace one link after the other.
	}
	return clock.Now()-l.createdAt >= minLinkAge
}

// recordCallerTimeout records that an attempt has ended by its caller's deadline, and reports
// whether the connection seems dead.
func (l *link) recordCallerTimeout(began, now time.Duration) bool {
	l.timeoutsMu.Lock()
	defer l.timeoutsMu.Unlock()
	timeouts := l.callerTimeouts.Add(1)
	if timeouts == 1 {
		l.timeoutsSince = began
	}
	if timeouts < maxCallerTimeouts {
		return false
	}
	if now-l.timeoutsSince >= minUnresponsiveTime {
		return true
	}
	if l.isReplacement.Load() && now-l.createdAt < minUnresponsiveTime {
		return false // A slow server would otherwise get a new connection after each response.
	}
	return now-began > time.Duration(l.lastLatency.Load()) // Otherwise the deadline was too short.
}
