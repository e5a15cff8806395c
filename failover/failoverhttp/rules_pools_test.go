package failoverhttp

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/base/clock"
)

// wire serves HTTP/1 in memory, and counts its connections.
type wire struct {
	dials, open atomic.Int32
	// status returns the status for a request on the connection with the given number, from 1. Nil means 200.
	status func(conn int32, r *http.Request) int
}

func (w *wire) transport(t *testing.T) *http.Transport {
	return &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		context.AfterFunc(t.Context(), func() { server.Close() })
		w.open.Add(1)
		go w.serve(server, w.dials.Add(1))
		return client, nil
	}}
}

func (w *wire) serve(conn net.Conn, number int32) {
	defer w.open.Add(-1)
	defer conn.Close()
	for in := bufio.NewReader(conn); ; {
		r, err := http.ReadRequest(in)
		if err != nil {
			return
		}
		status := http.StatusOK
		if w.status != nil {
			status = w.status(number, r)
		}
		if status != 0 { // Otherwise the request hangs.
			fmt.Fprintf(conn, "HTTP/1.1 %d Status\r\nContent-Length: 2\r\n\r\nok", status)
		}
	}
}

func (w *wire) stillOpen() int32 {
	synctest.Wait()
	return w.open.Load()
}

// connect leaves an idle connection in a pool, and returns the pool.
func connect(t *testing.T, pool http.RoundTripper) http.RoundTripper {
	resp, err := pool.RoundTrip(getOf("http://a.test/"))
	if err != nil {
		t.Fatal(err)
	}
	io.Copy(io.Discard, resp.Body)
	resp.Body.Close()
	synctest.Wait()
	return pool
}

func poolsFor(base *http.Transport) *connPools { return newConnPools(nil, base, base) }

func TestWhenTimeoutsReplaceConnections(t *testing.T) {
	checkRules(t, func(*testing.T) []rule {
		healthy := func() *connHealth { return with(new(connHealth), func(h *connHealth) { h.reset(sec) }) }
		suspect := func() *connHealth { return with(healthy(), func(h *connHealth) { h.recordTimeout(2*sec, false) }) }
		responded := func(h *connHealth) { h.lastResponse.Store(int64(3 * sec)) }
		return []rule{
			{"one does not", healthy().recordTimeout(2*sec, false), false},
			{"two do", suspect().recordTimeout(3*sec, false), true},
			{"one does with HTTP/2", healthy().recordTimeout(2*sec, true), true},
			{"not if a request that is as new has got a response", healthy().recordTimeout(sec, true), false},
			{"a response between two starts again", with(suspect(), responded).recordTimeout(4*sec, false), false},
			{"a reset ends the suspicion", with(suspect(), func(h *connHealth) { h.reset(3 * sec / 2) }).isSuspect(), false},
		}
	})
}

func TestWhenDeadlinesOfCallersCount(t *testing.T) {
	checkRules(t, func(*testing.T) []rule {
		// counted returns which requests count. They begin at the given times, and wait equally
		// long.
		counted := func(wait time.Duration, starts ...time.Duration) (all []bool) {
			h := with(new(connHealth), func(h *connHealth) { h.reset(sec) })
			for _, start := range starts {
				all = append(all, h.recordCallerTimeout(sec+start, sec+start+wait))
			}
			return all
		}
		return []rule{
			{"one does after a second", counted(sec, 0), "[true]"},
			{"it does not sooner", counted(sec-1, 0), "[false]"},
			{"three do after a second", counted(100*ms, 0, 500*ms, 900*ms), "[false false true]"},
			{"they do not sooner", counted(100*ms, 0, 500*ms, 899*ms), "[false false false]"},
			{"two do not, however far apart", counted(100*ms, 0, time.Hour), "[false false]"},
			{"then the streak starts again", counted(100*ms, 0, sec, 2*sec, 3*sec, 4*sec, 5*sec), "[false false true false false true]"},
			{"it omits the requests that were in flight", counted(500*ms, 0, 0, sec, sec, 2*sec, 3*sec), "[false false true false false false]"},
		}
	})
}

func TestCopiesOfTheBase(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		protocols := func(http1, cleartext bool) *connPools {
			p := new(http.Protocols)
			p.SetHTTP1(http1)
			p.SetUnencryptedHTTP2(cleartext)
			return poolsFor(&http.Transport{Protocols: p})
		}
		plain, opaque := poolsFor(new(http.Transport)), newConnPools(nil, responding(200), nil)
		limited := poolsFor(&http.Transport{MaxConnsPerHost: 1})
		registered := poolsFor(with(new(http.Transport), func(b *http.Transport) { b.RegisterProtocol("http", responding(200)) }))
		configured := clone(&http.Transport{TLSNextProto: map[string]func(string, *tls.Conn) http.RoundTripper{http2: nil}})
		cleartext, secure := urlOf("http://a.test"), urlOf("https://a.test")
		tr := transportOf(t, "http://a.test")
		first := new(http.Transport)
		kept := tr.poolsOf(first)
		afterBases := func(n int) bool {
			for range n {
				tr.poolsOf(new(http.Transport))
			}
			return tr.poolsOf(first) == kept
		}
		return []rule{
			{"a copy closes idle connections", clone(new(http.Transport)).IdleConnTimeout, defaultIdleConnTimeout},
			{"it keeps the base's own limit", clone(&http.Transport{IdleConnTimeout: sec}).IdleConnTimeout, sec},
			{"it sets up HTTP/2 by itself", list(configured.TLSNextProto == nil, configured.ForceAttemptHTTP2), list(true, true)},
			{"one for single use keeps no connection", plain.unpooled().(*http.Transport).DisableKeepAlives, true},
			{"a limited base has none", limited.unpooled() == limited.base, true},
			{"the checks keep theirs", plain.forChecks() == plain.forChecks(), true},
			{"a copy makes Request.Close unnecessary", plain.needsClose(cleartext), false},
			{"a limited base needs that", limited.needsClose(cleartext), true},
			{"so does a registered protocol", registered.needsClose(cleartext), true},
			{"https may multiplex", plain.mayMultiplex(secure), true},
			{"http does not", plain.mayMultiplex(cleartext), false},
			{"it does with only unencrypted HTTP/2", protocols(false, true).mayMultiplex(cleartext), true},
			{"HTTP/1 takes precedence", protocols(true, true).mayMultiplex(cleartext), false},
			{"no protocol is not HTTP/2", protocols(false, false).mayMultiplex(cleartext), false},
			{"an opaque base may send several requests", opaque.mayMultiplex(secure), false},
			{"its connections may be shared", opaque.multiplexes(nil), true},
			{"so are those of unencrypted HTTP/2", protocols(false, true).multiplexes(nil), true},
			{"the pools of 16 bases are kept", afterBases(maxBases - 1), true},
			{"a further base discards them", afterBases(1), false},
		}
	})
}

func TestRenewalOfConnections(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		type step = func(*connPools)
		// openWith returns how many connections remain after the base has made one, and the given steps.
		openWith := func(maxConns int, steps ...step) int32 {
			w := new(wire)
			base := w.transport(t)
			base.MaxConnsPerHost = maxConns
			connect(t, base)
			with(poolsFor(base), steps...)
			return w.stillOpen()
		}
		open := func(steps ...step) int32 { return openWith(0, steps...) }
		renew := func(c *connPools) { c.renew("a", c.forEndpoint("a")) }
		use := func(c *connPools) { connect(t, c.forEndpoint("a")) }
		commit := func(c *connPools) { c.commit("a", c.forEndpoint("a")) }
		commitOther := func(c *connPools) { c.commit("a", c.base) }
		rollBack := func(c *connPools) { c.rollBack("a", c.forEndpoint("a")) }
		shared := func(c *connPools) { c.sharedBase = true }
		check := func(c *connPools) { connect(t, c.forChecks()) }
		named := func(c *connPools) { connect(t, c.forHost("h").base); with(c.forHost("h"), renew, use) }
		closeCopies := (*connPools).closeCopies
		after := func(steps ...step) *connPools { return with(poolsFor(new(http.Transport)), steps...) }
		usesBase := func(c *connPools) bool { return c.forEndpoint("a") == c.base }
		rollsBack := func(c *connPools) bool { return c.rollBack("a", c.forEndpoint("a")) }
		stale := after(renew)
		current := stale.forEndpoint("a")
		return []rule{
			{"the base's connections always stay", open(renew, use, commit), 2},
			{"those of a copy stay until the next has one", open(renew, use, commit, renew, use), 3},
			{"they are then closed", open(renew, use, commit, renew, use, commit), 2},
			{"a response through another pool closes none", open(renew, use, commit, renew, use, commitOther), 3},
			{"an unproven copy is closed when it is replaced", open(renew, use, renew), 1},
			{"it is closed by a rollback too", open(renew, use, rollBack), 1},
			{"a limited base closes its own", openWith(1, renew), 0},
			{"unless other hosts use it", openWith(1, shared, renew), 1},
			{"closing the copies leaves the base", open(renew, use, commit, renew, use, check, named, closeCopies), 1},
			{"a renewal by a late request changes nothing", stale.renew("a", stale.base) == current, true},
			{"nor does its rollback", stale.rollBack("a", stale.base), false},
			{"a rollback is reported", rollsBack(after(renew)), true},
			{"it returns to the base", usesBase(after(renew, renew, rollBack)), true},
			{"it does not after a copy was proven", usesBase(after(renew, commit, renew, rollBack)), false},
			{"it returns to a proven copy", open(renew, use, commit, renew, rollBack, use), 2},
			{"a proven copy has none", rollsBack(after(renew, commit)), false},
			{"nor has the base", rollsBack(after()), false},
		}
	})
}

func TestWhichPoolAnAttemptUses(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		pool := func(changes ...attemptChange) string {
			a := attemptOf(t, changes...)
			via, fresh := a.choosePool()
			switch {
			case !fresh:
				return "pooled"
			case via == a.pools.base:
				return "base"
			case via == a.pools.unpooled():
				return "single use"
			}
			return "renewed"
		}
		held := func(endpoint string, code int) attemptChange {
			return func(a *attempt) { a.responses[0] = heldResponse{resp: responseOf(code), endpoint: endpoint} }
		}
		retrying := func(a *attempt) { a.attempts = 1 }
		dialFailed := func(a *attempt) { a.health.dialFailed.Store(true) }
		asked := func(a *attempt) { a.choosePool() }
		return []rule{
			{"a retry uses the pool", pool(retrying), "pooled"},
			{"after a 503 it needs a new connection", pool(held("a", 503)), "single use"},
			{"not after a 500", pool(held("a", 500)), "pooled"},
			{"not after a 503 elsewhere", pool(held("b", 503)), "pooled"},
			{"after a timeout it needs one", pool(retrying, suspectConns), "single use"},
			{"a first attempt does not", pool(suspectConns), "pooled"},
			{"nor does one with a limited base", pool(retrying, suspectConns, reported(limitedBase)), "pooled"},
			{"a probe replaces the pool", pool(asProbe), "renewed"},
			{"a probe after a 503 does not", pool(asProbe, held("a", 503)), "single use"},
			{"after a failed dial the open connections are used", pool(asProbe, dialFailed), "pooled"},
			{"that applies once", pool(asProbe, dialFailed, asked), "renewed"},
		}
	})
}

func suspectConns(a *attempt) { a.health.lastTimeout.Store(int64(clock.Now())) }
func asProbe(a *attempt)      { a.loop = attempts.WithProbe(a.loop) }

func TestReturnToOpenConnectionsAfterAFailedDial(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		renewed := func(a *attempt) { a.via = a.pools.renew("a", a.pools.base) }
		resends := func(fresh bool, changes ...attemptChange) bool {
			return attemptOf(t, changes...).settleRenewal(errNoRoute, fresh)
		}
		noted := func(err error, changes ...attemptChange) bool {
			a := attemptOf(t, changes...)
			a.settleRenewal(err, true)
			return a.health.dialFailed.Load()
		}
		dialed := reported(asks)
		connected := attemptOf(t, renewed, reported(asks, getsNew))
		connected.settleRenewal(errBroken, true)
		return []rule{
			{"the request is resent after a renewal", resends(false, renewed, dialed), true},
			{"so it is after a connection for single use", resends(true, dialed), true},
			{"it is not if no connection was passed over", resends(false, dialed), false},
			{"a limited base passes over none", resends(true, reported(limitedBase, asks)), false},
			{"it is not if it got a connection", resends(true, reported(asks, getsNew)), false},
			{"nor if it asked for none", resends(true), false},
			{"nor after its timeout", resends(true, dialed, timedOut), false},
			{"nor if its body is spent", resends(true, dialed, spentBody), false},
			{"nor on suspect connections", resends(true, dialed, suspectConns, asProbe), false},
			{"a connection proves the new pool", connected.pools.rollBack("a", connected.via), false},
			{"the next attempt uses the open connections", noted(errNoRoute, dialed), true},
			{"it does not if they are suspect", noted(errNoRoute, dialed, suspectConns), false},
			{"it does if the fault is local", noted(errors.New("too many open files"), dialed, suspectConns), true},
			{"it does after a probe", noted(errNoRoute, dialed, suspectConns, asProbe), true},
			{"unless that cannot be repeated", noted(errNoRoute, dialed, suspectConns, asProbe, asPost), false},
		}
	})
}

func TestPoolsForAnEndpointWithAHost(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		dial := func(context.Context, string, string) (net.Conn, error) { return nil, errBroken }
		oldDial := func(string, string) (net.Conn, error) { return nil, errBroken }
		named := func(base *http.Transport) *http.Transport { return withServerName(base, "api.test:8443") }
		proxyOf := func(base *http.Transport, proxy string) *url.URL {
			base.Proxy = func(r *http.Request) (*url.URL, error) { return urlOf(proxy + "/" + r.URL.Host), nil }
			u, _ := named(base).Proxy(getOf("https://192.0.2.1"))
			return u
		}
		plain, opaque := poolsFor(new(http.Transport)), newConnPools(nil, responding(200), nil)
		explains := func(c *connPools, host string, err error) bool {
			return attempts.NotSent(c.explainHost(err, &failover.Endpoint{Host: host}))
		}
		byAddress := x509.HostnameError{Certificate: new(x509.Certificate), Host: "192.0.2.1"}
		return []rule{
			{"they are shared", plain.forHost("h") == plain.forHost("h"), true},
			{"an endpoint without a Host uses the base", plain.forHost("") == plain, true},
			{"so does any with an opaque base", opaque.forHost("h") == opaque, true},
			{"the Host is the server name", named(new(http.Transport)).TLSClientConfig.ServerName, "api.test"},
			{"the program's own name stays", named(&http.Transport{TLSClientConfig: &tls.Config{ServerName: "own"}}).TLSClientConfig.ServerName, "own"},
			{"the old Dial is not overridden", named(&http.Transport{Dial: oldDial}).DialContext == nil, true},
			{"the proxy is chosen by the Host", proxyOf(new(http.Transport), "http://proxy"), "http://proxy/api.test:8443"},
			{"the pool itself secures an https proxy", proxyOf(new(http.Transport), "https://proxy"), "http://proxy:443/api.test:8443"},
			{"it keeps its port", proxyOf(&http.Transport{Dial: oldDial, DialContext: dial}, "https://proxy:1"), "http://proxy:1/api.test:8443"},
			{"a custom TLS dialer does that instead", proxyOf(&http.Transport{DialTLSContext: dial}, "https://proxy").Scheme, "https"},
			{"so does an old one", proxyOf(&http.Transport{DialTLS: oldDial}, "https://proxy").Scheme, "https"},
			{"so does net/http for a name that is not ASCII", proxyOf(new(http.Transport), "https://prøxy").Scheme, "https"},
			{"a check by the address is explained", explains(opaque, "api.test", byAddress), true},
			{"so it is with a custom TLS dialer", explains(poolsFor(&http.Transport{DialTLSContext: dial}), "api.test", byAddress), true},
			{"it is not if the base can name the server", explains(plain, "api.test", byAddress), false},
			{"nor without a Host", explains(opaque, "", byAddress), false},
			{"nor if the Host was checked", explains(opaque, "192.0.2.1:443", byAddress), false},
			{"nor is another error", explains(opaque, "api.test", errBroken), false},
		}
	})
}

func TestHandshakeWithASecureProxy(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// handshake returns the client's hello, and how a dial ends at a proxy that is silent after it.
		handshake := func(base *http.Transport, addr string) []any {
			s := &secureProxies{base: base}
			s.asPlainHTTP(urlOf("https://proxy.test"))
			client, server := net.Pipe()
			defer client.Close()
			hello := make(chan *tls.ClientHelloInfo, 1)
			go tls.Server(server, &tls.Config{GetConfigForClient: func(h *tls.ClientHelloInfo) (*tls.Config, error) {
				hello <- h
				io.Copy(io.Discard, server)
				return nil, errBroken
			}}).Handshake()
			var err error
			took := timeOf(func() {
				_, err = s.wrapDial(func(context.Context, string, string) (net.Conn, error) { return client, nil })(contextFor(t, time.Minute), "tcp", addr)
			})
			if err == nil {
				return list("plain")
			}
			h := <-hello
			return list(h.ServerName, h.SupportedProtos, took)
		}
		own := &http.Transport{TLSHandshakeTimeout: sec, TLSClientConfig: &tls.Config{ServerName: "own", NextProtos: []string{http2}}}
		return []rule{
			{"it names the proxy", handshake(new(http.Transport), "proxy.test:443"), "[proxy.test [] 1m0s]"},
			{"it has the program's settings, but no HTTP/2", handshake(own, "proxy.test:443"), "[own [] 1s]"},
			{"other addresses get none", handshake(own, "a.test:443"), "[plain]"},
		}
	})
}

func TestRegisteredProtocolComesBeforeACopy(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		pool := sender(func(r *http.Request) (*http.Response, error) {
			if r.GetBody != nil && contentOf(r.Body)[0] != "body" {
				t.Error("the copy does not get the whole body")
			}
			return responseOf(201), nil
		})
		skips := sender(func(r *http.Request) (*http.Response, error) {
			if r.Body != nil {
				io.Copy(io.Discard, r.Body)
			}
			return nil, http.ErrSkipAltProtocol
		})
		send := func(protocol sender, r *http.Request) any {
			base := new(http.Transport)
			base.RegisterProtocol(r.URL.Scheme, protocol)
			resp, err := sendVia(base, pool, "", r)
			if err != nil {
				return err
			}
			return resp.StatusCode
		}
		socket := func(scheme, upgrade, connection string) *http.Request {
			return getOf(scheme+"://a.test", "Upgrade", upgrade, "Connection", connection)
		}
		first := &source{text: "body"}
		post := func(body io.ReadCloser, err error) *http.Request {
			return with(getOf("http://a.test"), func(r *http.Request) {
				r.Body = body
				r.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader("body")), err }
			})
		}
		return []rule{
			{"it gets the request", send(responding(200), getOf("https://a.test")), 200},
			{"it may pass it on", send(skips, getOf("http://a.test")), 201},
			{"the body is then replaced", list(send(skips, post(first, nil)), first.closes.Load()), list(201, 1)},
			{"that may fail", send(skips, post(new(source), errBroken)), errBroken},
			{"a body without GetBody is passed on", send(skips, with(getOf("http://a.test"), func(r *http.Request) { r.Body = new(source) })), 201},
			{"it does not get a secure WebSocket", send(responding(200), socket("https", "WebSocket", "keep-alive,Upgrade")), 201},
			{"it gets a plain one", send(responding(200), socket("http", "websocket", "upgrade")), 200},
			{"it gets other upgrades", send(responding(200), socket("https", "other", "upgrade")), 200},
			{"only https with a Host needs a server name", list(needsServerName(getOf("https://a"), "h"), needsServerName(getOf("http://a"), "h"), needsServerName(getOf("https://a"), "")), list(true, false, false)},
		}
	})
}

func TestFallbackToTheInitialDefaultTransport(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		alert := &net.OpError{Op: "remote error", Err: errBroken}
		wrongName := x509.HostnameError{Certificate: new(x509.Certificate), Host: "192.0.2.1"}
		rightName := x509.HostnameError{Certificate: new(x509.Certificate), Host: "api.test"}
		// senders returns which transport gets each request, if the requests end with the given errors. An
		// exclamation mark shows that the sender is asked to repeat one, and a W that a warning was logged.
		senders := func(host string, results ...error) (order string) {
			var result error
			named := func(name string) sender {
				return func(*http.Request) (*http.Response, error) { order += name; return nil, result }
			}
			c, log := configOf("https://192.0.2.1")
			from := &Transport{group: groupWith(t, "svc", c), base: &nameFallback{current: named("c"), initial: named("i")}}
			for _, result = range results {
				if _, err := (&handoff{from: from, host: host}).send(getOf("https://192.0.2.1")); errors.Is(err, errNoServerName) {
					order += "!"
				}
			}
			return order + strings.Repeat("W", log.logged("previous http.DefaultTransport"))
		}
		adapted := func(global, initial http.RoundTripper) bool {
			_, is := adaptDefault(global, withSelector(initial)).(*nameFallback)
			return is
		}
		const host = "api.test"
		return []rule{
			{"a certificate for the address causes it", senders(host, wrongName, nil, nil), "c!iiW"},
			{"a wrong certificate for the Host does not", senders(host, rightName, nil), "cc"},
			{"nor does another error", senders(host, errNoRoute, errNoRoute, errNoRoute), "ccc"},
			{"nor does any without a Host", senders("", wrongName, nil), "cc"},
			{"nor any after a success", senders(host, nil, wrongName, nil), "ccc"},
			{"two alerts cause a test", senders(host, alert, alert, errBroken, nil, nil, nil), "c!c!iicc"},
			{"a third alert after its success causes it", senders(host, alert, alert, nil, alert, nil, nil), "c!c!ic!iiW"},
			{"an alert ends it", senders(host, wrongName, alert, nil), "c!icW"},
			{"so does a wrong name", senders(host, wrongName, wrongName, nil), "c!icW"},
			{"so does an unknown authority", senders(host, wrongName, x509.UnknownAuthorityError{}, nil), "c!icW"},
			{"an opaque replacement needs it", adapted(responding(200), new(http.Transport)), true},
			{"a visible one does not", adapted(new(http.Transport), new(http.Transport)), false},
			{"an opaque initial transport is no help", adapted(responding(200), responding(200)), false},
		}
	})
}
