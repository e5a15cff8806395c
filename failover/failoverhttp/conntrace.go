package failoverhttp

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/failover/internal/dialtimeout"
	"github.com/murmuration-go/murmuration/failover/internal/lifetime"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
)

// connTrace is the context of an attempt that the base gets. It records what net/http reports through
// a httptrace.ClientTrace: whether it asked for a connection, and whether it got one. The trace
// is made only when net/http looks for it in the context, so a base that reports nothing costs
// nothing.
//
// connTrace also stops two kinds of repetition by net/http:
//
//   - An HTTP/2 server can refuse a request that it has not looked at, because there are too many on a connection or because it
//     shuts down. net/http would send the request again, on the same connection or another one, up to six times within a minute, or on
//     one new connection after the other without an end. Here the attempt sends it again; see askedOne.
//   - If a connection that had been idle breaks, net/http would send the request again on the
//     next idle connection, and so on through all of them. Here, if the second one breaks, too, the request is sent
//     again only on a new connection. This one works with any base that sends requests by net/http.
type connTrace struct {
	context.Context
	cut   context.CancelFunc // ends the context; set if the connection may use HTTP/2
	conns *conns
	via   http.RoundTripper // sends the attempt, if the base is a wrapper; see viaChosen

	secure bool // the endpoint's URL is https

	// at is set for a base that is no *http.Transport. It may send other requests with this context too, for
	// an access token, say. They are told apart by their addresses, except where there may be a proxy.
	at *baseURL

	mu    sync.Mutex
	hooks httptrace.ClientTrace
	progress
}

// progress is what the base has reported so far.
type progress struct {
	trace      *httptrace.ClientTrace // nil until the base has looked for a trace
	asked, got bool                   // whether the base asked for a connection, and got the one that it asked for last
	dials      bool                   // it has begun to make that connection
	answered   bool                   // somebody has accepted that connection, and the TLS handshake has begun
	conn       net.Conn               // the last one that the base got
	own, here  bool                   // the base asked for a connection to at, and did so last
	refused    bool                   // an HTTP/2 server refused the request without looking at it
	full       bool                   // it did so on a connection that goes on, as it does if there are too many requests on it
	reused     bool                   // an earlier request has used conn
	idle       bool                   // and had been idle since
	spare      bool                   // conn was idle, and no request had used it
	broke      bool                   // a connection that had been idle has broken
	since      time.Duration          // when the base got conn
	began      time.Duration          // when it asked for conn, if it may have had to wait for other requests to end
	queued     time.Duration          // how long it did wait for them
}

var errRefused = errors.New("the server refused the request before working on it (HTTP/2)")

// traceKey is the context key of a ClientTrace. Package httptrace does not export it.
var traceKey = lifetime.KeyOf(httptrace.ContextClientTrace)

// Value implements context.Context.
func (s *connTrace) Value(key any) any {
	switch {
	case attempts.IsKey(key):
		return attempts.Of(s.Context).Untimed()
	case key == (viaKey{}) && s.via != nil:
		return s.via
	case dialtimeout.IsPatienceKey(key):
		return s.patience()
	case key == (limits.BelowKey{}): // later attempts get one
		s.conns.quotas.Store(true)
		return nil
	case key != traceKey:
		return s.Context.Value(key)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.asked && !s.got && !s.dials { // net/http looks for the trace again when it begins to make a connection
		s.dials = true
		s.leaveQueue(clock.Now())
		s.conns.dials.Store(true)
	}
	if s.trace == nil {
		s.hooks = httptrace.ClientTrace{GetConn: s.getConn, GotConn: s.gotConn}
		if s.secure {
			s.hooks.TLSHandshakeStart = s.handshakeStart
		}
		if s.conns.plain == nil {
			s.hooks.GotFirstResponseByte = s.firstByte
		}
		s.trace = &s.hooks
		if httptrace.ContextClientTrace(s.Context) != nil { // call the caller's own trace too
			s.trace = httptrace.ContextClientTrace(httptrace.WithClientTrace(s.Context, s.trace))
		}
	}
	return s.trace
}

// patience returns how long a pod may take to accept the connection that the attempt needs.
func (s *connTrace) patience() time.Duration {
	until, ok := s.Deadline()
	if !ok || !dialtimeout.Several(s.conns.group) {
		return dialtimeout.Limit
	}
	return dialtimeout.Patience(time.Until(until))
}

// getConn is the trace's GetConn: the base asks for a connection.
func (s *connTrace) getConn(addr string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.asked, s.dials = true, false
	if !s.conns.copies() {
		s.began = clock.Now()
	}
	s.here = s.at != nil && s.at.addr == addr
	if s.here && !s.own {
		s.own, s.got = true, false // what it got before was a connection to somebody else
	}
	if !s.got || s.conns.plain == nil {
		return
	}
	// A *http.Transport gives a connection up and asks for another one only if the request may be
	// repeated, or if the server has not looked at it. So what was sent before does not count. (It takes
	// a stream that was reset with PROTOCOL_ERROR for one that the server has not looked at.)
	s.got, s.answered, s.spare = false, false, false
	if s.cut != nil && s.conns.shares(s.conn) {
		s.refused, s.full = true, true
		s.cut()
	}
}

// handshakeStart is the trace's TLSHandshakeStart: somebody has accepted a connection.
func (s *connTrace) handshakeStart() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.answered = true
}

// firstByte is the trace's GotFirstResponseByte. What a base that is no *http.Transport sends after an answer, such as one that
// asks for a login, is another request.
func (s *connTrace) firstByte() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.conn = nil
}

// gotConn is the trace's GotConn: the base has got a connection.
func (s *connTrace) gotConn(c httptrace.GotConnInfo) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.conn == nil:
	case s.conns.plain == nil:
		// Without TLS the connection may be for HTTP/2, but then the one before it has hardly been idle.
		if s.here && s.idle && c.Reused && c.WasIdle && !speaksHTTP2(c.Conn) {
			s.again(c.Conn)
		}
	case s.cut != nil && s.conns.shares(s.conn):
		s.refused, s.full = true, true
		s.cut()
	case c.Reused && !s.conns.shares(c.Conn):
		s.again(c.Conn)
	}
	now := clock.Now()
	if !s.dials {
		s.leaveQueue(now)
	}
	s.got, s.since = true, now
	if s.conns.plain != nil || s.here { // any other base may send requests to somebody else too
		s.conn = c.Conn
	}
	s.reused, s.idle, s.spare = c.Reused, c.Reused && c.WasIdle, c.WasIdle && !c.Reused
}

// again is called when a request is about to be sent again on a connection that has been idle, before anything is written to it. A
// server may have closed a single connection just as the request came. If two break, the others will, too.
//
// Closing conn makes net/http go on until it opens a new connection. A call that may make only one attempt goes there at
// once, so that it never sends three requests. For other calls the third takes the place of a retry.
func (s *connTrace) again(conn net.Conn) {
	if s.broke || dialtimeout.SingleAttempt(s.Context, s.conns.group) {
		_ = conn.Close()
	}
	s.broke = true
}

// leaveQueue notes that the base need not wait any longer for other requests to end.
func (s *connTrace) leaveQueue(now time.Duration) {
	if s.began != 0 {
		s.queued = now - s.began
	}
}

// The methods below may be called on a nil connTrace, which has seen nothing.

// read returns what the base has reported so far.
func (s *connTrace) read() progress {
	if s == nil {
		return progress{}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.progress
}

// seen returns what the base has done for the endpoint: told is whether it has looked for a trace, as net/http
// does, and asked and got are whether it asked for a connection and got one.
func (s *connTrace) seen() (told, asked, got bool) {
	p := s.read()
	if s != nil && s.at != nil && !p.own && s.at.direct.Load() { // all of its connections were to others
		return p.trace != nil, false, false
	}
	return p.trace != nil, p.asked, p.got
}

// connected reports whether the base has got a connection to the endpoint.
func (s *connTrace) connected() bool {
	_, _, got := s.seen()
	return got
}

// untraced reports whether the base never reports its connections. If it has done so once, it does so for each
// request that it sends, and may answer others from a cache.
func (t *Transport) untraced() bool { return t.skipsTrace.Load() && !t.traces.Load() && !t.wraps }

// learn notes whether the base has reported the connection of an attempt that got a response.
func (t *Transport) learn(s *connTrace) {
	does := &t.skipsTrace
	if told, _, _ := s.seen(); told {
		does = &t.traces
	}
	if !does.Load() { // the check spares most calls the write
		does.Store(true)
	}
	if s.at != nil && !s.at.direct.Load() && s.read().own {
		s.at.direct.Store(true)
	}
}

// unaccepted reports whether the attempt with the context ctx has timed out before anybody accepted a
// connection, as happens if an address leads nowhere.
func (s *connTrace) unaccepted(ctx context.Context) bool {
	p := s.read()
	return p.asked && !p.got && !p.answered && errors.Is(context.Cause(ctx), context.DeadlineExceeded) && !s.waits() &&
		!dialsTLS(s.conns.plain) // else it may have waited for a handshake that is not reported
}

// waits reports whether the attempt has spent most of its time waiting for a connection of one's own, because the base
// may make no more of them (see http.Transport.MaxConnsPerHost). That says nothing about the endpoint.
func (s *connTrace) waits() bool {
	if s == nil || s.conns.copies() {
		return false
	}
	p := s.read()
	if p.got || p.dials {
		return p.queued > clock.Now()-p.began-p.queued
	}
	return p.asked && (s.conns.plain != nil || s.conns.dials.Load())
}

// waited returns for how long the attempt has waited like that before it got its connection.
func (s *connTrace) waited() time.Duration {
	p := s.read()
	if p.queued < time.Millisecond { // a free connection takes some time too
		return 0
	}
	return p.queued
}

// outlived reports whether the attempt failed with err because the server had closed the connection
// while that was idle, as servers do when they shut down. If an earlier request had used it, net/http
// has sent the request again by itself. But it takes a spare connection, which was made and then not
// needed, for a new one.
func (s *connTrace) outlived(err error) bool {
	return s.read().spare && (errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) ||
		strings.HasSuffix(err.Error(), "server closed idle connection"))
}

// silence is how long a connection must have been silent before the deadline of the whole call
// counts against it. The caller may set a deadline that is too short for any answer.
const silence = time.Second

// silent reports whether the attempt with the context ctx has timed out on a connection that an
// earlier request had used. all says that the time for the whole call was up, and not only for
// the attempt.
func (s *connTrace) silent(ctx context.Context, all bool) bool {
	p := s.read()
	return p.got && p.reused && errors.Is(context.Cause(ctx), context.DeadlineExceeded) &&
		(!all || clock.Now()-p.since >= silence)
}

// answeredBy notes that the attempt was answered, if an earlier request had used its connection.
func (s *connTrace) answeredBy(t *trust) {
	p := s.read()
	if p.got && p.reused && t.answered.Load() < int64(p.since) {
		t.answered.Store(int64(p.since))
	}
}

// shares reports whether there may be other requests on the connection of the attempt.
func (s *connTrace) shares() bool { return s.conns.shares(s.read().conn) }

// lost returns when the attempt got its connection, or 0 if it has none. An error that is not an answer of
// the endpoint means that the connection is lost, for all attempts that are on it.
func (s *connTrace) lost() time.Duration {
	p := s.read()
	if !p.got {
		return 0
	}
	return p.since
}
