// Package attempts keeps what a server learns about a request from the calls that it makes while it serves
// it: whether another try of the request would be useless, and whether the request fails because a service
// below does. A server that is well should not be blamed, and restricted, for a service that it calls.
package attempts

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model/criticality"
)

// Request is what is known about one request. The zero Request is ready to use, and safe for concurrent use. A nil
// Request stands for none, and keeps nothing.
type Request struct {
	inVain atomic.Int64              // until when another try would be useless, by clock.Now; 0: it would not
	later  atomic.Bool               // see Postpone
	final  atomic.Bool               // see Forbid
	unsure atomic.Bool               // see Unsure
	failed atomic.Pointer[[]Failure] // the last calls to services if they have failed; nil if there are none

	waited, waitedUntil atomic.Int64 // see Waited

	turn atomic.Uint32 // see Turn
}

// Discourage notes that another try of the request would be useless at present, whichever server it reached.
func (r *Request) Discourage() {
	if r != nil {
		r.inVain.Store(int64(clock.Now() + inVainFor))
	}
}

// Forbid is Discourage on behalf of the program, which Postpone does not overrule.
func (r *Request) Forbid() {
	if r != nil {
		r.final.Store(true)
		r.Discourage()
	}
}

// Postpone notes that a call made for the request has failed in an outage that is still short. An
// immediate retry of the request would be useless, but one from a wait queue may succeed.
func (r *Request) Postpone() {
	if r != nil {
		r.later.Store(true)
	}
}

// The key and the value of the gRPC trailer by which a server says that a request is Postponed.
const (
	RetryTrailer = "murmuration-retry"
	RetryLater   = "later"
)

// Postponed reports whether Postpone was called, and Forbid was not.
func (r *Request) Postponed() bool { return r != nil && r.later.Load() && !r.final.Load() }

// inVainFor is how long that holds. A stream may last for days after one of the calls made for it had no retry.
const inVainFor = time.Minute

// Discouraged reports whether Discourage was called within the last minute.
func (r *Request) Discouraged() bool {
	if r == nil {
		return false
	}
	until := time.Duration(r.inVain.Load())
	return until != 0 && clock.Now() < until
}

// Turn returns a turn for all calls that are made for the request, since the answer needs all of them. It is 0 without a
// request.
func (r *Request) Turn() criticality.Turn {
	if r == nil {
		return 0
	}
	if r.turn.Load() == 0 {
		r.turn.CompareAndSwap(0, uint32(criticality.DrawnTurn(rand.Uint32())))
	}
	return criticality.Turn(r.turn.Load())
}

// Long is how long a call must take for the wait to count.
const Long = 10 * time.Millisecond

// Waited notes that the server has waited for another service from one time until another, by the same clock. Of calls
// that are made at the same time, each moment counts once.
func (r *Request) Waited(from, to time.Duration) {
	if r == nil || to-from < Long {
		return
	}
	for {
		until, begin := r.waitedUntil.Load(), int64(from)
		if until != 0 { // there was one before
			begin = max(begin, until)
		}
		if begin >= int64(to) {
			return
		}
		if r.waitedUntil.CompareAndSwap(until, int64(to)) {
			r.waited.Add(int64(to) - begin)
			return
		}
	}
}

// WaitedFor returns for how long the server has waited for other services while it served the request.
func (r *Request) WaitedFor() time.Duration {
	if r == nil {
		return 0
	}
	return time.Duration(r.waited.Load())
}

// Margin is the part of its time that a client keeps for the way of the answer. Otherwise client and server
// would give up at the same moment, and what the server has to say would be lost.
func Margin(d time.Duration) time.Duration { return min(max(d, 0)/20, 50*time.Millisecond) }
