package failoverhttp

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/attempts/lifetime"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/retry"
)

type attemptChange = func(*attempt)

// attemptOf returns an attempt of a GET at the only endpoint, a, whose base is a bare *http.Transport.
func attemptOf(t *testing.T, changes ...attemptChange) *attempt {
	s := traceOf(t)
	x := &exchange{t: &Transport{group: s.pools.group}, group: s.pools.group, req: getOf("http://a.test/"), ctx: context.Background(), idempotent: true}
	return with(&attempt{exchange: x, loop: x.ctx, trace: s, endpoint: "a", pools: s.pools, via: s.pools.base, health: new(connHealth), bare: true}, changes...)
}

func reported(events ...traceEvent) attemptChange {
	return func(a *attempt) { a.pools = with(a.trace, events...).pools }
}

func asPost(a *attempt)     { a.req.Method, a.idempotent = http.MethodPost, false }
func inWrapper(a *attempt)  { a.bare = false }
func timedOut(a *attempt)   { a.loop = expiredContext() }
func callerLeft(a *attempt) { a.ctx, a.loop = cancelledContext(), cancelledContext() }

// lentBody gives the request a body without GetBody, which the base has not read.
func lentBody(a *attempt) {
	a.req.Body = &source{text: "body"}
	a.body = a.newBody(a.req.Body, new(upload))
}

func spentBody(a *attempt) {
	lentBody(a)
	a.body.Read(make([]byte, 1))
}

func TestHowAResponseIsClassified(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		of := func(code int, changes ...attemptChange) string {
			return marksOf(attemptOf(t, changes...).classifyResponse(responseOf(code), nil, false, false))
		}
		withHeader := func(internal bool, resp *http.Response, changes ...attemptChange) string {
			a := attemptOf(t, changes...)
			return marksOf(a.classifyResponse(a.detectGRPC(resp), nil, internal, true))
		}
		all := func(int) bool { return true }
		failStatus := func(a *attempt) { a.t.FailStatus = all }
		retryStatus := func(a *attempt) { a.t.RetryStatus = all }
		retryNoStatus := func(a *attempt) { a.t.RetryStatus = func(int) bool { return false } }
		resendStatus := func(a *attempt) { a.t.ResendStatus = all }
		retryResponse := func(wanted bool) attemptChange {
			return func(a *attempt) { a.t.RetryResponse = func(*http.Response) bool { return wanted } }
		}
		wantedBelow := func(a *attempt) { a.wanted = true }
		keyed := func(a *attempt) { a.req.Header.Set("Idempotency-Key", "1") }
		missed := func(a *attempt) { a.missedResponse.Store(true) }
		returnedBody := func(a *attempt) { lentBody(a); a.body.Close() }
		failFast := func(a *attempt) { a.ctx = retry.WithFailFast(a.ctx) }
		grpc := func(code int, status string) *http.Response {
			return responseOf(code, "Content-Type", "application/grpc", grpcStatus, status)
		}
		below := func(retry ...string) *http.Response {
			return with(responseOf(503, httpheader.Fault, httpheader.Below), func(r *http.Response) { r.Header[httpheader.Retry] = retry })
		}
		return []rule{
			{"200", of(200), "success"},
			{"399", of(399), "success"},
			{"101, even if a retry is wanted", of(101, wantedBelow), "success"},
			{"103", of(103), "neutral final"},
			{"400", of(400), "neutral final"},
			{"401", of(401), "Denied neutral final"},
			{"402", of(402), "Denied neutral final"},
			{"403", of(403), "neutral final"},
			{"429", of(429), "Throttled neutral"},
			{"408", of(408), "MayRecur neutral"},
			{"500", of(500), "MayRecur"},
			{"501", of(501), "neutral final"},
			{"502", of(502), "Unavailable"},
			{"503", of(503), "Unavailable"},
			{"504", of(504), "Unavailable"},
			{"505", of(505), "neutral final"},
			{"520 to 524 and 529", list(of(520), of(524), of(529)), list("Unavailable", "Unavailable", "Unavailable")},
			{"their neighbours", list(of(519), of(525), of(530)), list("final", "final", "final")},
			{"599", of(599), "final"},
			{"600", of(600), "neutral final"},
			{"a POST is not retried", of(503, asPost), "Unavailable final"},
			{"unless the status allows it", of(503, asPost, resendStatus), "Unavailable"},
			{"that selects no status", of(500, asPost, resendStatus), "final"},
			{"nor is a spent body", of(503, spentBody), "Unavailable final"},
			{"nor a body that the base may still read", of(503, lentBody), "Unavailable final"},
			{"a body that it has returned is", of(503, returnedBody), "Unavailable"},
			{"a caller that has left gets no retry", of(503, callerLeft), "Unavailable final"},
			{"RetryStatus makes a status a reason to wait", of(403, retryStatus), "Selected neutral"},
			{"it does not for one request's status", list(of(404, retryStatus), of(500, retryStatus)), list("neutral", "")},
			{"nor for a POST", of(403, retryStatus, asPost), "neutral final"},
			{"it may exclude a status", of(503, retryNoStatus), "Unavailable final"},
			{"RetryResponse may reject a success", of(200, retryResponse(true)), "Selected neutral"},
			{"it overrides RetryStatus", of(503, retryStatus, retryResponse(false)), "Unavailable final"},
			{"a transport in the base may ask for a retry", of(500, wantedBelow), ""},
			{"FailStatus makes a failure", of(400, failStatus), "Selected"},
			{"it does not apply to a 429", of(429, failStatus), "Throttled neutral"},
			{"nor to a 500", of(500, failStatus), "MayRecur"},
			{"nor to a success", of(200, failStatus, wantedBelow), "Selected neutral"},
			{"a conflict with an unanswered attempt is retried", of(409, keyed, missed), "SameServer InProgress neutral"},
			{"that needs a key", of(409, missed), "neutral final"},
			{"that needs such an attempt", of(409, keyed), "neutral final"},
			{"other statuses are no conflict", of(400, keyed, missed), "neutral final"},
			{"Retry-After delays a retry", withHeader(false, responseOf(403, "Retry-After", "2"), retryStatus), "Selected neutral after 2s"},
			{"a gRPC status replaces 200", withHeader(false, grpc(200, "8")), "Throttled neutral"},
			{"it replaces no other status", withHeader(false, grpc(400, "14")), "neutral final"},
			{"an internal endpoint may blame a dependency", withHeader(true, below()), "NoFault Downstream Unavailable"},
			{"it may forbid a retry", withHeader(true, below(httpheader.No)), "NoFault Downstream Unavailable refused"},
			{"that concerns no caller that has left", withHeader(true, below(httpheader.No), callerLeft), "NoFault Downstream Unavailable final"},
			{"nor a client error", withHeader(true, responseOf(400, httpheader.Retry, httpheader.No)), "neutral final"},
			{"it does concern a 429", withHeader(true, responseOf(429, httpheader.Retry, httpheader.No)), "Throttled neutral refused"},
			{"it concerns a 500", withHeader(true, responseOf(500, httpheader.Retry, httpheader.No)), "MayRecur refused"},
			{"a postponed 500 is final", withHeader(true, responseOf(500, httpheader.Fault, httpheader.Below, httpheader.Retry, httpheader.Later)), "NoFault Downstream Postponed final"},
			{"so is INTERNAL", withHeader(false, grpc(200, "13")), "final"},
			{"another endpoint may do neither", withHeader(false, below(httpheader.No)), "Unavailable"},
			{"an internal endpoint may postpone a call", withHeader(true, below(httpheader.No, httpheader.Later)), "NoFault Downstream Unavailable Postponed"},
			{"not one that fails fast", withHeader(true, below(httpheader.No, httpheader.Later), failFast), "NoFault Downstream Unavailable refused"},
		}
	})
}

func TestDetailsOfAClassifiedResponse(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		classified := func(resp *http.Response, changes ...attemptChange) error {
			a := attemptOf(t, changes...)
			return a.classifyResponse(a.detectGRPC(resp), nil, true, true)
		}
		pause := func(code int, changes ...attemptChange) time.Duration {
			for err := classified(responseOf(code, "Retry-After", "2"), changes...); err != nil; err = errors.Unwrap(err) {
				if d, _ := attempts.Pushback(err); d > 0 {
					return d
				}
			}
			return 0
		}
		left := func(internal bool, name string) string {
			resp := responseOf(503, name, "1")
			attemptOf(t).classifyResponse(resp, nil, internal, true)
			return resp.Header.Get(name)
		}
		atServer := func(code int, told string, loop context.Context) string {
			a := attemptOf(t, func(a *attempt) { a.loop = loop })
			return marksOf(a.classifyResponse(responseOf(code), headerOf(httpheader.Timeout, told), true, false))
		}
		cause := func(internal bool, resp *http.Response, code int) []any {
			chain := takeCauseChain(resp, code, internal)
			return list(chain, resp.Status != "", len(resp.Header)+len(resp.Trailer))
		}
		inTrailer := with(responseOf(200), func(r *http.Response) { r.Trailer = headerOf(httpheader.Because, "db") })
		unselected := func(a *attempt) { a.t.RetryStatus = func(int) bool { return false } }
		return []rule{
			{"the error names the status", classified(responseOf(503)), "HTTP status 503 Service Unavailable"},
			{"it names a gRPC status", classified(responseOf(200, "Content-Type", "application/grpc", grpcStatus, "14")), "gRPC status 14: HTTP status 200 OK"},
			{"a 504 is a timeout at a proxy", list((&StatusError{504}).GatewayTimeout(), (&StatusError{503}).GatewayTimeout()), list(true, false)},
			{"so are 522 and 524", list((&StatusError{522}).GatewayTimeout(), (&StatusError{523}).GatewayTimeout(), (&StatusError{524}).GatewayTimeout()), list(true, false, true)},
			{"pushback is reported without a retry", pause(503, unselected), 2 * sec},
			{"a 404 has none", pause(404), "0s"},
			{"the time of the wait is removed", left(true, httpheader.Waited), ""},
			{"another endpoint's signals are removed", left(false, httpheader.Retry) + left(false, httpheader.Fault), ""},
			{"those of an internal one stay", left(true, httpheader.Retry), "1"},
			{"a 500 at the server's timeout is retried like one", atServer(500, "950", contextFor(t, 51*ms)), ""},
			{"an earlier one is not", atServer(500, "950", contextFor(t, 52*ms)), "MayRecur"},
			{"nor is one without a timeout", atServer(500, "", contextFor(t, ms)), "MayRecur"},
			{"nor one without a deadline", atServer(500, "950", t.Context()), "MayRecur"},
			{"nor a client error", atServer(400, "950", contextFor(t, ms)), "neutral final"},
			{"a cause moves into the status line", cause(true, responseOf(503, httpheader.Because, "db"), 503), list("db", true, 0)},
			{"that of gRPC does not", cause(true, inTrailer, 503), list("db", false, 0)},
			{"that of a client error is dropped", cause(true, responseOf(404, httpheader.Because, "db"), 404), list("", false, 0)},
			{"so is that of another endpoint", cause(false, responseOf(503, httpheader.Because, "db"), 503), list("", false, 0)},
			{"so is a malformed one", cause(true, responseOf(503, httpheader.Because, "%"), 503), list("", false, 0)},
		}
	})
}

func TestHowAnErrorIsClassified(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		of := func(err error, changes ...attemptChange) string {
			a := attemptOf(t, changes...)
			return marksOf(a.classifyError(a.req, err))
		}
		dialing, connected, reused := reported(asks), reported(asks, getsNew), reported(asks, getsIdle)
		refused := reported(cancellable, asks, getsHTTP2, getsHTTP2)
		late := reported(arrivesLate)
		untraced := func(a *attempt) { reported(opaqueBase)(a); a.pools.skipsTrace.Store(true); a.trace = nil }
		invalid := func(a *attempt) { a.req.Header.Set("a b", "c") }
		failedBody := func(a *attempt) { lentBody(a); a.body.up.failed = true }
		within := func(urls ...string) attemptChange {
			return func(a *attempt) { a.outer = &handoff{call: &exchange{group: groupOf(t, urls...)}} }
		}
		rejection, timeout := &attempts.UnsentError{Err: errBroken}, context.DeadlineExceeded
		return []rule{
			{"a failed dial", of(errNoRoute, dialing, asPost), "Unreached"},
			{"one of a base without a trace", of(errNoRoute, untraced, asPost), "Unreached"},
			{"its other errors may follow the request", of(errBroken, untraced, asPost), "final"},
			{"a failed handshake", of(errBroken, dialing, asPost), ""},
			{"a wrong certificate", of(x509.UnknownAuthorityError{}, dialing), "Hopeless"},
			{"a refused tunnel", of(errors.New("Forbidden"), dialing), "Unreached Hopeless"},
			{"a tunnel that may work later", of(&tunnelError{503, "later"}, dialing), "Unreached"},
			{"a broken connection", of(io.EOF, connected), "LostConnAt"},
			{"it ends a POST", of(io.EOF, connected, asPost), "LostConnAt final"},
			{"so does a dial error after a connection", of(errNoRoute, connected, asPost), "Unreached LostConnAt final"},
			{"it ends a request with a spent body", of(io.EOF, connected, spentBody), "LostConnAt final"},
			{"an unread body is recalled", of(io.EOF, connected, lentBody), "LostConnAt"},
			{"a closed spare connection", of(errors.New("http: server closed idle connection"), reported(asks, getsSpare)), "Unreached LostConnAt"},
			{"a refused stream", of(context.Canceled, refused, asPost), "Unreached"},
			{"a timeout in a dial", of(timeout, timedOut, dialing, asPost), "Unreached Stalled"},
			{"one on a new connection", of(timeout, timedOut, connected), "Stalled"},
			{"one on a reused connection", of(timeout, timedOut, reused), ""},
			{"one in the queue for a connection", of(timeout, timedOut, reported(limitedBase, asks)), "NoFault Stalled"},
			{"one in a wrapper", of(timeout, timedOut, inWrapper, late, asPost), "NoFault Unprepared"},
			{"an error in a wrapper", of(errBroken), "NoFault Unprepared"},
			{"it may have sent a POST", of(errBroken, asPost), "NoFault Unprepared final"},
			{"a failed dial of a wrapper", of(errNoRoute, reported(looksUp), asPost), "NoFault Unprepared"},
			{"one of a stub that has never responded", of(errNoRoute, reported(opaqueBase), asPost), "Unreached"},
			{"one of a wrapper's own client", of(&url.Error{Op: "Post", Err: errNoRoute}, reported(opaqueBase)), "NoFault Unprepared"},
			{"one before a base that is known to report", of(errNoRoute, reported(opaqueBase), func(a *attempt) { a.pools.traces.Store(true) }), "NoFault Unprepared"},
			{"a wrapper may fail in a base without a trace", of(errBroken, untraced, func(a *attempt) { a.trace = traceOf(t, looksUp) }), "NoFault Unprepared"},
			{"a connection that another request has closed", of(context.Canceled, connected), "NoFault LostConnAt"},
			{"an invalid request", of(errBroken, invalid), "unsent"},
			{"a rejection in the base", of(rejection), "unsent"},
			{"a body that fails", of(errBroken, connected, failedBody), "NoFault neutral final"},
			{"a request that cannot be written", of(errors.New("invalid HTTP header x"), connected), "NoFault neutral final"},
			{"a caller that leaves", of(context.Canceled, callerLeft, connected), ""},
			{"one that leaves the queue", of(context.Canceled, callerLeft, reported(limitedBase, asks)), "NoFault"},
			{"one that leaves because of another call's rejection", of(rejection, callerLeft), ""},
			{"an outer transport takes over a failed dial", of(errNoRoute, dialing, within("http://a", "http://b")), "Unreached final"},
			{"not if it has no other endpoint", of(errNoRoute, dialing, within("http://a")), "Unreached"},
			{"nor other errors", of(io.EOF, connected, within("http://a", "http://b")), "LostConnAt"},
		}
	})
}

func TestWhichErrorTheCallerGets(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		of := func(err error, changes ...attemptChange) []any {
			a := attemptOf(t, changes...)
			return list(a.classifyError(a.req, err), a.errorKind.Load())
		}
		failed := func(a *attempt) { a.classifyError(a.req, errBroken) }
		withCause := func(a *attempt) {
			ctx, cancel := context.WithCancelCause(t.Context())
			cancel(errBroken)
			a.ctx, a.loop = ctx, ctx
		}
		connected, refused := reported(asks, getsNew), reported(cancellable, asks, getsHTTP2, getsHTTP2)
		wrapped := func(kind int32, e *retry.Error, changes ...attemptChange) bool {
			a := attemptOf(t, changes...)
			a.errorKind.Store(kind)
			e.Err = errBroken
			return a.callerError(e) != errBroken
		}
		timeout := context.DeadlineExceeded
		return []rule{
			{"that of the base", of(io.EOF, connected), list(io.EOF, errorFromBase)},
			{"the attempt has then missed a response", attemptOf(t, connected, failed).missedResponse.Load(), true},
			{"the caller's own", of(context.Canceled, withCause), list(context.Canceled, errorFromCaller)},
			{"the caller's cause", of(errBroken, withCause), list(errBroken, errorFromCaller)},
			{"another one after the caller has left", of(io.EOF, callerLeft), list(io.EOF, errorFromBase)},
			{"a timeout hides the cancellation", of(context.Canceled, timedOut, connected), list(timeout, errorRewritten)},
			{"so does one in a wrapper", of(context.Canceled, timedOut, inWrapper, reported(arrivesLate)), list(timeout, errorRewritten)},
			{"it quotes another error", lifetime.CutOff(timeout, errBroken), "context deadline exceeded (broken)"},
			{"it keeps an error that has the cause", lifetime.CutOff(timeout, fmt.Errorf("dial: %w", timeout)), "dial: context deadline exceeded"},
			{"its cause replaces a bare deadline", lifetime.CutOff(errBroken, timeout), errBroken},
			{"a refusal hides the cancellation", of(context.Canceled, refused), list(errRefused, errorRewritten)},
			{"the request is then resent", attemptOf(t, refused, failed).resend, true},
			{"it quotes another error too", refusedStreamError(errBroken), errRefused.Error() + " (broken)"},
			{"a closed connection is no cancellation", errors.Is(of(context.Canceled, connected)[0].(error), context.Canceled), false},
			{"one attempt adds nothing", wrapped(errorFromBase, &retry.Error{Attempts: 1}), false},
			{"two do", wrapped(errorFromBase, &retry.Error{Attempts: 2}), true},
			{"so does a rewritten error", wrapped(errorRewritten, &retry.Error{Attempts: 1}), true},
			{"so does a retry that was prevented", wrapped(errorFromBase, &retry.Error{Attempts: 1, Stop: io.EOF}), true},
			{"unless the caller has prevented it", wrapped(errorFromCaller, &retry.Error{Attempts: 1, Stop: io.EOF}), false},
			{"RetryErrors always does", wrapped(errorFromBase, &retry.Error{Attempts: 1}, func(a *attempt) { a.t.RetryErrors = true }), true},
		}
	})
}

func TestEffectOfATimeoutOnTheConnections(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// after returns whether the connections are suspect, have been replaced, and must be closed.
		after := func(changes ...attemptChange) []any {
			a := attemptOf(t, append(changes, timedOut)...)
			a.classifyError(a.req, context.DeadlineExceeded)
			return list(a.health.isSuspect(), a.pools.hasCopies(), a.health.closeNext.Load())
		}
		limited := reported(limitedBase, asks, getsHTTP2)
		return []rule{
			{"none on a new connection", after(reported(asks, getsNew)), list(false, false, false)},
			{"a suspicion on a reused one", after(reported(asks, getsIdle)), list(true, false, false)},
			{"a replacement with HTTP/2", after(reported(asks, getsHTTP2)), list(true, true, false)},
			{"Request.Close with a limited base", after(limited), list(true, false, true)},
			{"unless this request had it", after(limited, func(a *attempt) { a.req.Close = true }), list(true, false, false)},
			{"none on the connection of a wrapper", after(inWrapper, reported(asksOther, getsHTTP2, arrivesLate)), list(false, false, false)},
		}
	})
}

func TestTimeoutInAWrapper(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		held := func(changes ...attemptChange) bool {
			a := attemptOf(t, append([]attemptChange{inWrapper, timedOut}, changes...)...)
			return a.timedOutInWrapper(a.req)
		}
		unsent := func(changes ...attemptChange) bool {
			a := attemptOf(t, changes...)
			return a.withdraw(a.req)
		}
		late := reported(arrivesLate)
		passesOn := func(a *attempt) { a.pools.traces.Store(true) }
		bypasses := func(a *attempt) { a.pools.skipsTrace.Store(true) }
		expired := func(s *connTrace) { s.Context = expiredContext() }
		small := func(read int) attemptChange {
			return func(a *attempt) {
				a.req.Body, a.req.ContentLength = io.NopCloser(strings.NewReader("body")), 4
				a.req.Body.Read(make([]byte, read))
			}
		}
		arrivedSince := func(a *attempt) { a.trace.arrived = true }
		return []rule{
			{"the request comes late", held(late), true},
			{"a bare base has no wrapper", held(late, func(a *attempt) { a.bare = true }), false},
			{"an error before the timeout is none", held(late, func(a *attempt) { a.loop = t.Context() }), false},
			{"a request that has arrived is not held", held(passesOn, reported(arrives)), false},
			{"nor is one with a nested call", held(late, reported(nestedCall)), false},
			{"nor one whose wrapper has contacted the endpoint", held(late, reported(asks)), false},
			{"one that is kept is held if wrappers always pass on", held(passesOn), true},
			{"it is not before they have done so", held(), false},
			{"nor if they have other means", held(passesOn, bypasses), false},
			{"an opaque base must be late", held(reported(opaqueBase), passesOn), false},
			{"it is then held", held(reported(opaqueBase, expired, looksUp)), true},
			{"unless it asks for a connection", held(reported(opaqueBase, expired, asksOther)), false},
			{"a late request is unsent", unsent(late), true},
			{"one that is kept may still be sent", unsent(), false},
			{"other means may have sent it", unsent(late, bypasses), false},
			{"an unread body shows that they have not", list(unsent(late, bypasses, lentBody), unsent(late, bypasses, small(0))), list(true, true)},
			{"a body that was read shows that they may have", list(unsent(late, spentBody), unsent(late, small(1))), list(false, false)},
			{"so does a later arrival", list(unsent(late, arrivedSince), unsent(late, arrivedSince, lentBody), unsent(late, arrivedSince, small(0))), list(false, false, false)},
		}
	})
}

func TestStatusOfARefusedTunnel(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		status := func(err error, events ...traceEvent) int { return attemptOf(t, reported(events...)).tunnelStatus(err) }
		proxied := func(s *connTrace) { s.pools.httpTransport.Proxy = http.ProxyURL(urlOf("http://proxy.test")) }
		copies := func(err error, events ...traceEvent) bool {
			a := attemptOf(t, reported(events...))
			a.tunnelStatus(err)
			return a.pools.hasCopies()
		}
		reportOf := func(hookErr error, code int, line string) error {
			base := &http.Transport{OnProxyConnectResponse: func(context.Context, *url.URL, *http.Request, *http.Response) error { return hookErr }}
			return clone(base).OnProxyConnectResponse(t.Context(), nil, nil, &http.Response{StatusCode: code, Status: line})
		}
		forbidden := errors.New("forbidden")
		return []rule{
			{"a standard phrase gives it", status(fmt.Errorf("get: %w", forbidden), asks), 403},
			{"so does the last standard phrase", status(errors.New(http.StatusText(511)), asks), 511},
			{"an empty one does not", status(errors.New(""), asks), 0},
			{"nor does one before a dial", status(forbidden), 0},
			{"nor one after a connection", status(forbidden, asks, getsNew), 0},
			{"another phrase causes a switch to a copy", copies(errBroken, proxied, asks), true},
			{"it does not without a proxy", copies(errBroken, asks), false},
			{"nor does a failed dial", copies(errNoRoute, proxied, asks), false},
			{"nor a broken connection", copies(io.EOF, proxied, asks), false},
			{"a copy reports the phrase", reportOf(nil, 403, "403 Filtered"), "Filtered"},
			{"it accepts 200", reportOf(nil, 200, "200 OK"), nil},
			{"the program's hook comes first", reportOf(errBroken, 403, "403 Filtered"), errBroken},
		}
	})
}

func TestWhichRequestsAreInvalid(t *testing.T) {
	checkRules(t, func(*testing.T) []rule {
		changed := func(change func(*http.Request)) bool { return isInvalid(with(getOf("https://a.test"), change)) }
		value := func(v string) bool { return isInvalid(getOf("http://a.test", "Name", v)) }
		closed := func(body io.ReadCloser, length int64, err error) bool {
			return unwritable(&http.Request{Body: body, ContentLength: length}, err)
		}
		return []rule{
			{"another scheme", isInvalid(getOf("ftp://a.test")), true},
			{"no host", isInvalid(getOf("http:///path")), true},
			{"no header map", changed(func(r *http.Request) { r.Header = nil }), true},
			{"a method with a space", changed(func(r *http.Request) { r.Method = "A B" }), true},
			{"not the default method", changed(func(r *http.Request) { r.Method = "" }), false},
			{"an empty name in the trailer", changed(func(r *http.Request) { r.Trailer = http.Header{"": nil} }), true},
			{"control characters in a value", list(value("\n"), value("\x7f")), list(true, true)},
			{"not spaces or tabs", value("a \tb"), false},
			{"a missing body closes the connection", closed(nil, 1, net.ErrClosed), true},
			{"other closed connections are not the request's fault", list(closed(nil, 0, net.ErrClosed), closed(new(source), 1, net.ErrClosed), closed(nil, 1, io.EOF)), list(false, false, false)},
		}
	})
}

func TestRequestCancel(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		cancelAfter := func(d time.Duration) attemptChange {
			return func(a *attempt) {
				a.cancelChan = closedAfter(d)
				a.ctx, a.cancel = context.WithCancel(contextFor(t, time.Minute))
			}
		}
		endsWait := func(classify func(*attempt)) time.Duration {
			a := attemptOf(t, cancelAfter(sec), classify)
			return timeOf(func() { <-a.ctx.Done() })
		}
		grace := func(ctx context.Context, cancel chan struct{}) time.Duration {
			return timeOf(func() { awaitCancel((&http.Request{Cancel: cancel}).WithContext(ctx)) })
		}
		return []rule{
			{"it ends the call", attemptOf(t, cancelAfter(0)).callerGone(), true},
			{"it ends the wait after a response", endsWait(func(a *attempt) { a.classifyResponse(responseOf(503), nil, false, false) }), sec},
			{"it ends the wait after an error", endsWait(func(a *attempt) { a.classifyError(a.req, errBroken) }), sec},
			{"it ends the wait after a stall", endsWait(func(a *attempt) { a.stallError() }), sec},
			{"a deadline waits for it", grace(expiredContext(), closedAfter(ms)), ms},
			{"it does so only briefly", grace(expiredContext(), make(chan struct{})), cancelGrace},
			{"it does not without one", grace(expiredContext(), nil), "0s"},
			{"a cancellation does not", grace(cancelledContext(), make(chan struct{})), "0s"},
			{"the caller's error waits too", timeOf(func() {
				attemptOf(t, func(a *attempt) { a.req = (&http.Request{Cancel: closedAfter(ms)}).WithContext(expiredContext()) }).callerError(errBroken)
			}), ms},
		}
	})
}

func TestStallBeforeTheCallerHasTheResponse(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		stalled := attemptOf(t)
		guards := func(timeout time.Duration, code int, body io.ReadCloser) bool {
			return (&Transport{StallTimeout: timeout}).guardAgainstStall(&http.Response{StatusCode: code, Body: body}, nil) != nil
		}
		read := func(body *source, cut func()) []any {
			g := &stallGuard{ReadCloser: body, within: sec, cut: cut}
			_, err := g.Read(make([]byte, 1))
			return list(err, g.hasStalled())
		}
		hanging := &source{delay: time.Minute}
		return []rule{
			{"it is retried", marksOf(stalled.stallError()), "Stalled"},
			{"it counts as a missed response", list(stalled.missedResponse.Load(), stalled.errorKind.Load()), list(true, errorRewritten)},
			{"a POST is not", marksOf(attemptOf(t, asPost).stallError()), "Stalled final"},
			{"nor is a spent body", marksOf(attemptOf(t, spentBody).stallError()), "Stalled final"},
			{"a body is guarded", guards(sec, 200, new(source)), true},
			{"not without a timeout, a body or HTTP", list(guards(0, 200, new(source)), guards(sec, 200, http.NoBody), guards(sec, 101, new(source))), list(false, false, false)},
			{"a read that is cut has stalled", read(hanging, func() { hanging.Close() }), list(retry.ErrStalled, true)},
			{"an early error stays", read(&source{err: errBroken}, func() {}), list(errBroken, false)},
			{"so does a late end", read(&source{delay: 2 * sec}, func() {}), list(io.EOF, false)},
		}
	})
}

func TestHeadersOfAnAttempt(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		shares := func(loop context.Context, internal, mayShare bool, changes ...attemptChange) bool {
			a := attemptOf(t, changes...)
			a.header(loop, internal, mayShare).Set("Probe", "1")
			return a.req.Header.Get("Probe") != ""
		}
		forged := func(a *attempt) { a.req.Header.Set(httpheader.Priority, "1") }
		waited := func(d time.Duration) attemptChange { return func(a *attempt) { a.began = clock.Now() - d } }
		scan := func(resp *http.Response) responseHeaders { return new(Transport).scanHeaders(resp) }
		many := func(n int) *http.Response {
			resp := responseOf(200)
			for i := range n {
				resp.Header.Set(fmt.Sprint("H", i), "")
			}
			return resp
		}
		both := responseHeaders{true, true}
		return []rule{
			{"the caller's are shared if nothing changes", shares(t.Context(), true, true), true},
			{"they are not if the base may change them", shares(t.Context(), false, false), false},
			{"nor if they describe the attempt", shares(contextFor(t, sec), true, true), false},
			{"only an internal endpoint gets a description", shares(contextFor(t, sec), false, true), true},
			{"a reserved header is removed from a copy", attemptOf(t, forged).header(t.Context(), false, true), http.Header{}},
			{"a delay of 10 ms is deducted", shares(t.Context(), false, true, waited(minDeduction)), false},
			{"a shorter one is not", shares(t.Context(), false, true, waited(minDeduction-1)), true},
			{"a nil map stays for the base to reject", attemptOf(t, func(a *attempt) { a.req.Header = nil }).header(contextFor(t, sec), true, false) == nil, true},
			{"few headers of a response are scanned", scan(many(maxScannedHeaders)), responseHeaders{}},
			{"more may have anything", scan(many(maxScannedHeaders + 1)), both},
			{"so may a trailer", scan(with(many(0), func(r *http.Response) { r.Trailer = headerOf("A", "") })), both},
			{"so may the result of RetryResponse", (&Transport{RetryResponse: func(*http.Response) bool { return false }}).scanHeaders(many(0)), both},
			{"these names may hold a signature", list(namesSignature("XSignature"), namesSignature("XHmac"), namesSignature("sig"), namesSignature("X-JWS")), list(true, true, true, true)},
			{"a timeout that has just expired stays", with(headerOf(connectTimeout, "1000", grpcTimeout, "1S"), func(h http.Header) { shortenRPCTimeouts(h, sec) }), headerOf(connectTimeout, "1000", grpcTimeout, "1S")},
			{"a timeout may have eight digits", parseGRPCTimeout("12345678n"), 12345678 * time.Nanosecond},
			{"it must not overflow", parseGRPCTimeout("99999999H"), "0s"},
		}
	})
}

func TestWhichRequestsAreHedged(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		warnings := func(changes ...attemptChange) int {
			c, log := configOf("http://a.test")
			a := attemptOf(t, append(changes, spentBody, reported(asks, getsNew))...)
			a.group = groupWith(t, "svc", c)
			a.classifyError(a.req, io.EOF)
			return log.logged("was not retried in spite of")
		}
		resent := func(a *attempt) { a.req.Method = http.MethodPost }
		return []rule{
			{"a GET is", attemptOf(t).mayHedge(), true},
			{"a POST is not", attemptOf(t, asPost).mayHedge(), false},
			{"nor is a body without GetBody", attemptOf(t, lentBody).mayHedge(), false},
			{"nor an upgrade", attemptOf(t, func(a *attempt) { a.req.Header.Set("Upgrade", "x") }).mayHedge(), false},
			{"nor a trailer", attemptOf(t, func(a *attempt) { a.req.Trailer = headerOf("A", "") }).mayHedge(), false},
			{"a body that prevents a requested retry is logged", warnings(resent), 1},
			{"that of a GET is not", warnings(), 0},
			{"nor is that of a single attempt", warnings(resent, func(a *attempt) { a.ctx = retry.WithMaxAttempts(a.ctx, 1) }), 0},
		}
	})
}
