package failoverhttp

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/base/syncutil"
)

// conns chooses the connections for attempts, so that an attempt does not fail on the same
// connection as the one before it. A connection can fall silent while the endpoint is healthy.
// And there may be many pods behind one address, while a connection leads to only one of them.
//
//   - If an attempt times out on a connection that an earlier request has used, the next attempt of
//     the call gets a connection of its own. If that happens twice, and nobody has been answered on such
//     a connection meanwhile, later requests to the endpoint use new connections. Once is enough
//     with HTTP/2, since net/http gives up a connection with HTTP/1 by itself.
//   - The same happens when a breaker sends a probe.
//   - If an attempt gets a 502, 503 or 504, the next attempt of the call at that endpoint gets a
//     connection of its own.
//
// For this conns makes copies of the base, each with its own connections, which only works with a
// base that is a *http.Transport. If that has a MaxConnsPerHost there are no copies either, because each
// would allow as many connections again. Without copies it sets Request.Close to ask for a new
// connection; with HTTP/2, net/http then makes one only for the request after that. Without this, a
// connection with HTTP/2 that has fallen silent would be used until the kernel gives it up.
type conns struct {
	group  *failover.Group // of the Transport
	base   http.RoundTripper
	guest  bool                   // the base also has the connections to other hosts, which must stay open
	plain  *http.Transport        // the base, if it is a *http.Transport
	single func() *http.Transport // returns a copy that makes a new connection for each request
	dials  atomic.Bool            // a connTrace has seen the base begin to make a connection, as it always can with net/http
	quotas atomic.Bool            // a connTrace has seen that there is a quotahttp.Transport in the base

	renewed syncutil.CopyOnWriteMap[string, *http.Transport] // the latest copy for each endpoint that has one
	hosts   syncutil.CopyOnWriteMap[string, *conns]          // for each failover.Endpoint.Host; see of
}

// trust is what is known of the connections to an endpoint that earlier requests have used. Both times are those at
// which a request got such a connection, as readings of clock.Now.
type trust struct {
	answered atomic.Int64 // of the latest request that was answered
	doubted  atomic.Int64 // of the latest one that was not answered in time while others were not answered either
	closes   atomic.Bool  // the next request is to ask for a new connection
}

// begin has the connections trusted from now on.
func (t *trust) begin(now time.Duration) {
	t.answered.Store(int64(now))
	t.doubted.Store(int64(now))
}

// isDoubted reports whether the latest news is that a request was not answered in time.
func (t *trust) isDoubted() bool { return t.doubted.Load() > t.answered.Load() }

// isLost takes in that a request was not answered in time, and reports whether all connections are to be given up.
func (t *trust) isLost(since time.Duration, shared bool) bool {
	if t.answered.Load() >= int64(since) {
		return false
	}
	again := t.isDoubted()
	t.doubted.Store(int64(since))
	return again || shared
}

// idleFor is how long a copy keeps an idle connection if the base has no such limit. Without it
// the connections might stay open for ever, since code that closes those of the base does not
// know of the copy.
const idleFor = 90 * time.Second

func newConns(g *failover.Group, base http.RoundTripper) *conns {
	c := &conns{group: g, base: base}
	c.plain, _ = base.(*http.Transport)
	c.single = sync.OnceValue(func() *http.Transport {
		t := clone(c.plain)
		t.DisableKeepAlives = true
		return t
	})
	return c
}

// clone returns a copy of a transport that has connections of its own.
func clone(t *http.Transport) *http.Transport {
	c := t.Clone()
	if _, ok := t.TLSNextProto[http2]; ok {
		// If golang.org/x/net/http2 has configured t, Clone copies a function that puts all
		// connections into one pool, by address alone. The copy would go on using those of t, even
		// if they are silent or were made for another name. So net/http sets up HTTP/2 anew.
		c.TLSNextProto = nil
		c.ForceAttemptHTTP2 = true // else the copy may offer HTTP/2 to servers without speaking it
	}
	if c.IdleConnTimeout == 0 {
		c.IdleConnTimeout = idleFor
	}
	return c
}

// copies reports whether a new connection can be had from a copy of the base. If not, requests may also have to
// wait until an old one is free.
func (c *conns) copies() bool { return c.plain != nil && c.plain.MaxConnsPerHost <= 0 }

// mayShare reports whether requests to a URL may share a connection, as HTTP/2 allows, and the
// base is a *http.Transport, which sends one request for each RoundTrip.
func (c *conns) mayShare(to *url.URL) bool {
	return c.plain != nil && (to.Scheme == "https" || c.openHTTP2())
}

// openHTTP2 reports whether the base speaks HTTP/2 without TLS. If it may speak HTTP/1 too, it does that.
func (c *conns) openHTTP2() bool {
	p := c.plain.Protocols
	return p != nil && p.UnencryptedHTTP2() && !p.HTTP1()
}

// shares reports whether several requests may be on a connection of the base at the same time.
func (c *conns) shares(conn net.Conn) bool {
	if c.plain == nil {
		return true
	}
	return speaksHTTP2(conn) || c.openHTTP2()
}

// speaksHTTP2 reports whether a connection with TLS is for HTTP/2.
func speaksHTTP2(conn net.Conn) bool {
	s, ok := conn.(interface{ ConnectionState() tls.ConnectionState })
	return ok && s.ConnectionState().NegotiatedProtocol == http2
}

// http2 is the name of HTTP/2 in the TLS handshake.
const http2 = "h2"

// changed reports whether copies of the base are in use.
func (c *conns) changed() bool { return c.renewed.All() != nil }

// to returns the RoundTripper for requests to an endpoint: the base or the latest copy.
func (c *conns) to(endpoint string) http.RoundTripper {
	if t := c.renewed.All()[endpoint]; t != nil {
		return t
	}
	return c.base
}

// renew makes later requests to an endpoint use new connections, and returns the RoundTripper for
// them. used is the RoundTripper whose connections are to be given up; if it has been replaced
// already, renew changes nothing. Requests that are under way on the old connections go on.
func (c *conns) renew(endpoint string, used http.RoundTripper) http.RoundTripper {
	if !c.copies() {
		if c.plain != nil && !c.guest {
			c.plain.CloseIdleConnections()
		}
		return c.base
	}
	c.renewed.Change(func(all map[string]*http.Transport) {
		if c.to(endpoint) != used {
			return
		}
		if old := all[endpoint]; old != nil {
			old.CloseIdleConnections()
		}
		put(all, endpoint, clone(c.plain))
	})
	return c.to(endpoint)
}

// once returns a RoundTripper that makes a new connection for each request.
func (c *conns) once() http.RoundTripper {
	if !c.copies() {
		return c.base
	}
	return c.single()
}

// closeIdle closes the idle connections of the base and its copies.
func (c *conns) closeIdle() {
	if b, ok := c.base.(interface{ CloseIdleConnections() }); ok {
		b.CloseIdleConnections()
	}
	c.closeCopies()
}

// closeCopies closes the idle connections of the copies of the base, which others do not use.
func (c *conns) closeCopies() {
	for _, t := range c.renewed.All() {
		t.CloseIdleConnections()
	}
	for _, h := range c.hosts.All() {
		h.closeIdle()
	}
}
