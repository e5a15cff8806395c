package failoverhttp

import (
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/attempts"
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

// These constants time the sends that follow doubtful refusals.
const (
	quickDoubtfulSends    = 3               // are as close together as after other refusals
	maxLateSendDelay      = 4 * time.Second // before each further send
	lateSendJitterDivisor = 4               // up to a quarter is deducted, to break up a burst
)

// doubtfulRefusals are those of one call that must not run twice, which attempts.MaxDoubtfulRefusals
// limits. Such a call has no hedge, so they need no lock.
//
// A refusal is doubtful if the connection is neither full nor shutting down. A single-use connection
// is never full, and net/http does not reveal whether it is shutting down, so all its refusals are
// doubtful. Other refusals have no limit for the call, because a burst or a restart can cause many.
type doubtfulRefusals struct {
	count     int
	conn      net.Conn // of the last one
	endpoints []string // that have refused
}

// total returns their number. r may be nil.
func (r *doubtfulRefusals) total() int {
	if r == nil {
		return 0
	}
	return r.count
}

// watchSingleUse makes the trace report whether out is written, if its refusal would be doubtful
// only because its connection takes no further request. In a burst, net/http offers such a
// connection to several requests and then moves all but one unsent, which looks like a refusal.
func (a *attempt) watchSingleUse(out *http.Request) {
	if a.idempotent || a.trace == nil || a.trace.cut == nil {
		return
	}
	a.trace.singleUse = closesConn(a.via, out)
}

// closesConn reports whether a request is the last one on its connection.
func closesConn(via http.RoundTripper, r *http.Request) bool {
	if t, ok := via.(*http.Transport); ok && t.DisableKeepAlives {
		return true
	}
	return r.Close || strings.EqualFold(r.Header.Get("Connection"), "close")
}

// noteRefusal records whether the send has ended in a doubtful refusal of a request that must not
// run twice, and reports whether the call has reached the limit for those.
func (a *attempt) noteRefusal() (exhausted bool) {
	p := a.trace.read()
	if a.idempotent || !p.refused {
		return false
	}
	if !p.connStillUsable && !p.sentOnSingleUse {
		return false
	}
	if a.refusals == nil {
		a.refusals = new(doubtfulRefusals)
	}
	r := a.refusals
	// In a burst, a full connection may have capacity again by the time net/http looks. It then knows the
	// limit, so that connection does not refuse twice. A fresh send has left it on purpose.
	mayBeBurst := !a.fresh && !p.sentOnSingleUse
	if r.count == 1 && mayBeBurst && !mayBeSameConn(r.conn, p.conn) {
		r.count = 0
	}
	r.count++
	r.conn = p.conn
	if !slices.Contains(r.endpoints, a.endpoint) {
		r.endpoints = append(r.endpoints, a.endpoint)
	}
	return r.count >= attempts.MaxDoubtfulRefusals
}

// resendDelay returns the wait after the nth send of an attempt, and whether the attempt then sends
// again. doubtful says that the call has counted this send's refusal as doubtful.
func (x *exchange) resendDelay(nth int, doubtful bool) (_ time.Duration, again bool) {
	several := access.To(x.group).HasSeveralEndpoints()
	if doubtful && x.refusals.total() >= quickDoubtfulSends {
		return x.lateSendDelay(), !several // With several, the group chooses the next endpoint.
	}
	limit := maxSendsSingleEndpoint
	if several {
		limit = maxSendsWithFailover
	}
	if nth >= limit {
		return 0, false
	}
	// Exponential backoff, because many requests compete for the streams.
	return random.N(time.Millisecond << nth), true
}

// lateSendDelay returns the wait before one of the call's last sends. They are spread over its
// remaining time, so that they outlast a brief overload.
func (x *exchange) lateSendDelay() time.Duration {
	if len(x.refusals.endpoints) < len(access.To(x.group).Endpoints()) {
		return 0 // Another endpoint may take the request at once.
	}
	delay := maxLateSendDelay
	if deadline, ok := attempts.Deadline(x.ctx); ok {
		// Each send gets a share of the time, and so does the response to the last one.
		shares := attempts.MaxDoubtfulRefusals - x.refusals.total() + 1
		delay = min(delay, time.Until(deadline)/time.Duration(shares))
	}
	maxJitter := delay / lateSendJitterDivisor
	if maxJitter <= 0 {
		return 0
	}
	return delay - random.N(maxJitter)
}
