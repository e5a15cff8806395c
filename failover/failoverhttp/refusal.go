package failoverhttp

import (
	"net"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/base/random"
)

// This file decides how often a request is sent if an HTTP/2 server refuses its stream.

// An HTTP/2 server refuses requests unprocessed if a connection has too many streams. net/http
// learns the limit only after it has started to use a new connection, so a healthy server refuses
// part of a burst. The attempt then resends its request. These constants limit its sends.
const (
	maxSendsSingleEndpoint = 10 // takes a second at most
	maxSendsWithFailover   = 3  // lower, because another endpoint can take the request
)

// maxDoubtfulRefusals ends the call of a request that must not run twice. A refusal is doubtful if
// the connection is neither full nor shutting down. HAProxy 2.6 sends one after a handler has run
// and panicked. The limit is what net/http sends within 10 s.
//
// Other refusals have no limit for the call, because a burst or a restart can cause many of them.
const maxDoubtfulRefusals = 5

// refusalBackoff is net/http's delay after the second refusal. It doubles after each further one.
const refusalBackoff = time.Second

// doubtfulRefusals are those of one call. Such a call has no hedge, so they need no lock.
type doubtfulRefusals struct {
	count int
	conn  net.Conn // of the last one
}

// total returns their number. r may be nil.
func (r *doubtfulRefusals) total() int {
	if r == nil {
		return 0
	}
	return r.count
}

// noteRefusal records whether the send has ended in a doubtful refusal of a request that must not
// run twice, and reports whether the call has reached the limit for those.
func (a *attempt) noteRefusal() (exhausted bool) {
	p := a.trace.read()
	if a.idempotent || !p.connStillUsable {
		return false
	}
	if a.refusals == nil {
		a.refusals = new(doubtfulRefusals)
	}
	r := a.refusals
	// In a burst, a full connection may have room again by the time net/http looks. It then knows the
	// limit, so that connection does not refuse twice. A fresh send has avoided it on purpose.
	if r.count == 1 && !a.fresh && !mayBeSameConn(r.conn, p.conn) {
		r.count = 0
	}
	r.count++
	r.conn = p.conn
	return r.count >= maxDoubtfulRefusals
}

// resendDelay returns the wait after the nth send of an attempt, or false if the attempt should end.
// doubtful says that the call has counted this send's refusal as doubtful.
func (x *exchange) resendDelay(nth int, doubtful bool) (time.Duration, bool) {
	// Exponential backoff, because many requests compete for the streams.
	delay := random.N(time.Millisecond << nth)
	if access.To(x.group).HasSeveralEndpoints() {
		if doubtful && x.refusals.total() >= maxSendsWithFailover {
			return 0, false // Each of the call's remaining sends is kept for another endpoint.
		}
		return delay, nth < maxSendsWithFailover
	}
	if doubtful && x.refusals.total() > 1 {
		// The few remaining sends must outlast a brief overload.
		delay = refusalBackoff << (x.refusals.total() - 2)
	}
	return delay, nth < maxSendsSingleEndpoint
}
