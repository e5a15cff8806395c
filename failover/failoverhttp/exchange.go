package failoverhttp

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/dialtimeout"
	"github.com/murmuration-go/murmuration/failover/internal/lifetime"
	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry"
)

// exchange is one request of the caller, from RoundTrip to its response. The first attempt and its
// hedge, which are under way at the same time, share one exchange.
//
// Invariants:
//  1. The caller's request is only read. Each attempt has a copy of the headers, for two reasons.
//     The transport may still be reading the headers of an earlier attempt. And a base may set
//     headers, which must neither show up in later attempts nor change while a hedge reads them.
//     Only the first attempt may use the caller's headers: if the base is a *http.Transport,
//     which changes none, or if there are none, so that whatever the base adds is known.
//     The Trailer map is shared, because the caller fills it while the body is read.
//  2. answers holds the response of the last attempt that was sent, if it got one, and the
//     response of the attempt that was under way beside it. They stay untouched until the next
//     attempt is really about to be sent.
//  3. The caller's body is closed by exactly one side: by the base once the body has been handed
//     over for good, and by exchange.end otherwise. No two attempts read the same body.
type exchange struct {
	t     *Transport
	group *failover.Group // that of the Transport, or a route of it
	req   *http.Request
	ctx   context.Context // the caller's, which also ends with Request.Cancel

	legacy <-chan struct{} // Request.Cancel
	quit   func()          // ends ctx; nil without a Request.Cancel

	loan  *requestBody        // lends a body that cannot be rewound; such requests are not hedged
	clock *attempts.Stopwatch // stops while the base waits for the caller's body; nil if it never has to

	mu      sync.Mutex
	answers [2]answer

	// The flags are together so that an exchange, with the 8 bytes that the allocator adds, fits into its size of 704 bytes.
	idempotent bool
	bare       bool         // the request had no headers
	watched    bool         // Request.Cancel is being watched
	retries    bool         // an attempt was sent, so that each further one that is not a hedge is a retry
	unanswered atomic.Bool  // an attempt ended without a response; the server may still be working on it
	handed     atomic.Bool  // the caller's body was given to the base
	begun      atomic.Bool  // first is in use
	error      atomic.Int32 // itsOwn or another one of these
	attempts   int32

	first request
}

// answer is a response that an attempt got.
type answer struct {
	resp     *http.Response // nil if there is no response
	body     *responseBody  // nil if there is no body to read
	endpoint string
}

// attempt is one attempt to send the request of a call.
type attempt struct {
	*exchange
	loop   context.Context // the context of the retry loop for this attempt
	body   *requestBody    // the body that the base reads; nil if it need not be watched
	trace  *connTrace      // what the base has reported about its connections
	quotas *quotaContext   // nil unless the base has quotas

	endpoint  string
	conns     *conns            // of all endpoints with the same Host
	trust     *trust            // in connections to the endpoint
	via       http.RoundTripper // sends the attempt: the base or a copy of it
	full      bool              // the server has refused the request, which can be sent again; see askedOne
	retryable bool              // the response allows another attempt
}

// send sends the request through the group.
func (x *exchange) send() (*http.Response, error) {
	if x.group.Hedges() && x.mayHedge() {
		return failover.Value(x.ctx, x.group, x.attempt)
	}
	return failover.Unhedged(x.ctx, x.group, x.attempt)
}

// An HTTP/2 server refuses requests unseen if there are too many on a connection. How many it allows, net/http learns only from
// the first answer on a new one, so a burst of requests to a healthy server is refused in part. The attempt then asks again.
const (
	askedOne   = 10 // how often, if there is only one endpoint; it takes a second at most
	askedFirst = 3  // and if another one may take the request
)

// attempt is the function that the group runs. It sends the request once, or again where it has been refused unseen.
func (x *exchange) attempt(loop context.Context, e failover.Endpoint) (*http.Response, error) {
	most := askedOne
	if dialtimeout.Several(x.group) {
		most = askedFirst
	}
	for asked := 1; ; asked++ {
		resp, full, err := x.try(loop, &e, asked)
		if !full || asked == most {
			return resp, err
		}
		await(loop.Done(), rand.N(time.Millisecond<<asked)) // each time for longer, since as many others wait for their turn
		if loop.Err() != nil {
			return resp, err
		}
	}
}

// await reports whether done is closed within a time.
func await(done <-chan struct{}, within time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(within):
		return false
	}
}

// try sends the request once, for the asked-th time in this attempt. full says that the server has refused it unseen, and
// that it can be sent again.
func (x *exchange) try(loop context.Context, e *failover.Endpoint, asked int) (_ *http.Response, full bool, _ error) {
	r, at := x.newRequest(), x.t.parsed(e).of(x.req.URL)
	to, host, err := x.t.target(x.req, e, at, &r.url)
	if err != nil {
		return nil, false, &attempts.UnsentError{Err: err}
	}
	body, watched, err := x.nextBody()
	if err != nil {
		return nil, false, &attempts.UnsentError{Err: err}
	}
	defer watched.leave()
	a := attempt{exchange: x, loop: loop, body: watched, endpoint: e.Name, conns: x.t.conns.of(e.Host), trust: &at.trust}
	a.via = a.conns.base
	fresh := false
	if r != &x.first || a.conns.changed() || attempts.IsProbe(loop, x.ctx) {
		a.via, fresh = a.choose()
	}
	n := asked
	if asked == 1 {
		n = x.sending(attempts.IsHedge(loop, x.ctx), e.Name)
	}

	begin := lifetime.Begin
	if x.t.StallTimeout > 0 || !x.t.untraced() && a.conns.mayShare(to) {
		begin = lifetime.BeginOwn
	}
	life := begin(x.req.Context(), loop)
	defer life.EndUnlessKept()
	ctx := life.Context()
	if life.Cut() != nil && x.t.mayBeInstrumented() && !x.t.untraced() {
		ctx = &timeoutContext{Context: ctx, loop: loop}
	}
	var out *http.Request
	out, a.trace = r.copied(ctx, life.Cut(), x.req, to, a.conns, x.t.untraced())
	if a.trace != nil && a.conns.plain == nil && e.URL != "" {
		a.trace.at = at
	}
	out.URL, out.Host, out.Body = to, host, body
	out.Header = x.header(loop, e.Internal, n)
	if watched != nil {
		out.GetBody = x.getBody(watched)
	}

	if a.trust.closes.Load() && a.trust.closes.Swap(false) || fresh && !a.conns.copies() {
		out.Close = true
	}
	if a.conns.quotas.Load() {
		a.withQuotas(out)
	}
	by := a.via
	if x.t.wraps {
		a.trace.via, by = a.via, x.t.base
	}
	resp, err := by.RoundTrip(out)
	switch {
	case err != nil:
		if resp != nil && resp.Body != nil { // a RoundTripper must not return both
			_ = resp.Body.Close()
		}
		if err := a.quotas.noRoom(); err != nil {
			a.watch()
			return nil, false, err
		}
		err = a.judge(out, a.conns.explainHost(err, e))
		return nil, a.full, err
	case resp == nil:
		err := fmt.Errorf("failoverhttp: the base RoundTripper %T returned neither a response nor an error, which is a bug in it", a.via)
		return nil, false, retry.Permanent(breaker.Neutral(err))
	}
	if a.trace != nil {
		x.t.learn(a.trace)
		a.trace.answeredBy(a.trust)
		r.body.trace = a.trace
	}
	if resp.Body == nil {
		resp.Body = http.NoBody
	}
	if !life.Answered() { // the attempt has timed out, and its body is already being cut off
		_ = resp.Body.Close()
		return nil, false, a.judge(out, context.Cause(loop))
	}
	err = a.judgeStatus(resp, out.Header, e.Internal)
	x.translate(resp, e, to, host)
	if err != nil {
		a.quotas.free()
	} else if resp.Body != http.NoBody && x.group.HasQuotas() {
		r.body.cancel = limits.Keep(loop)
	}
	if a.retryable {
		resp = a.prefetch(resp)
	}
	x.keep(resp, &r.body, &life, e.Name)
	return resp, false, err
}

// choose returns the RoundTripper for an attempt, and whether the attempt needs a new connection.
func (a *attempt) choose() (via http.RoundTripper, fresh bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.answers {
		if r.resp != nil && r.endpoint == a.endpoint && isGateway(r.resp.StatusCode) {
			return a.conns.once(), true
		}
	}
	via = a.conns.to(a.endpoint)
	switch {
	case attempts.IsProbe(a.loop, a.ctx):
		return a.conns.renew(a.endpoint, via), true
	case a.attempts > 0 && a.conns.copies() && a.trust.isDoubted():
		return a.conns.once(), true
	}
	return via, false
}

// same reports whether a and b are the same pointer. It is false for values that are not
// pointers, since comparing them may panic.
func same(a, b any) bool {
	t := reflect.TypeOf(a)
	return t != nil && t.Kind() == reflect.Pointer && a == b
}

// header returns the headers of an attempt whose context is loop. Only internal endpoints are told about
// the attempt, and what they are told always comes from loop: headers that a proxy has copied from the request
// it received are removed.
func (x *exchange) header(loop context.Context, internal bool, number int) http.Header {
	tells := internal
	if tells {
		_, limited := loop.Deadline()
		tells = limited || retry.Previous(loop) > 0 || attempts.Of(loop).TellClass() != ""
	}
	if number == 1 && !tells && (x.bare || x.t.conns.plain != nil && !x.t.wraps && !has(x.req, own...)) { // a *http.Transport changes no headers
		return x.req.Header
	}
	h := http.Header{}
	if !x.bare {
		h = x.req.Header.Clone()
	}
	switch {
	case h == nil: // invalid; the base will say so
	case tells:
		httpheader.Set(loop, h)
	default:
		for _, name := range own {
			h.Del(name)
		}
	}
	return h
}

// own are the headers that only the Transport may set.
var own = []string{httpheader.PreviousAttempts, httpheader.Timeout, httpheader.Priority}

// has reports whether a request has any of some headers, even without a value.
func has(r *http.Request, names ...string) bool {
	for _, name := range names {
		if _, ok := r.Header[name]; ok {
			return true
		}
	}
	return false
}

// sending counts an attempt that is about to be sent, and discards the responses to the attempts
// before it. A hedge discards nothing. Nor does the first attempt, which may have been held up
// until after the hedge was answered.
func (x *exchange) sending(hedge bool, endpoint string) (number int) {
	x.mu.Lock()
	x.attempts++
	number = int(x.attempts)
	if hedge || !x.retries {
		x.retries = x.retries || !hedge
		x.mu.Unlock()
		return number
	}
	old := x.answers
	x.answers = [2]answer{}
	x.mu.Unlock()
	for _, a := range old {
		if a.resp != nil {
			a.discard(x.t, a.endpoint == endpoint)
		}
	}
	return number
}

// keep adds a response to the answers. The end of its body ends the context of the attempt. If
// the body breaks off, the group is told, unless the attempt has already counted as a failure.
func (x *exchange) keep(resp *http.Response, body *responseBody, life *lifetime.Life, endpoint string) {
	a := answer{resp, x.watchBody(resp, body, life, endpoint), endpoint}
	x.mu.Lock()
	defer x.mu.Unlock()
	i := 0
	if x.answers[0].resp != nil {
		i = 1
	}
	x.answers[i] = a
}

// watchBody replaces the body of a response by b, whose end also ends the context of the attempt.
// It returns b, or nil and leaves the body as it is if there is none, or if the connection has been
// upgraded to another protocol and no context has to end with it.
func (x *exchange) watchBody(resp *http.Response, b *responseBody, life *lifetime.Life, endpoint string) *responseBody {
	if resp.Body == http.NoBody {
		return nil
	}
	upgraded := resp.StatusCode == http.StatusSwitchingProtocols
	end := both(b.cancel, life.Keep())
	if upgraded && end == nil {
		return nil
	}
	b.inner, b.upgraded, b.cancel = resp.Body, upgraded, end
	b.underWay = lifetime.Linger(x.group, endpoint)
	if d := x.t.StallTimeout; d > 0 && !upgraded {
		b.inner = &stallGuard{resp.Body, d, end}
	}
	if !isFailure(resp.StatusCode) && !upgraded {
		b.call, b.endpoint = x, endpoint
	}
	resp.Body = b.withWriter()
	return b
}

// both returns a function that calls a and b, either of which may be nil.
func both(a, b func()) func() {
	switch {
	case a == nil:
		return b
	case b == nil:
		return a
	}
	return func() { a(); b() }
}

// take removes a response from the answers, so that it is not discarded, and reports whether it
// was there. It must be called after all attempts have ended.
func (x *exchange) take(resp *http.Response) bool {
	for i, a := range x.answers {
		if resp != nil && a.resp == resp {
			x.answers[i] = answer{}
			return true
		}
	}
	return false
}

// end releases everything that the call still holds when RoundTrip returns or panics.
func (x *exchange) end() {
	for _, a := range x.answers {
		if a.resp != nil {
			a.discard(x.t, false)
		}
	}
	switch {
	case x.loan != nil:
		x.loan.settle()
	case !x.handed.Load() && x.req.Body != nil:
		_ = x.req.Body.Close()
	}
	if x.quit != nil {
		x.quit()
	}
}

// cancelled is how much later than the deadline of a context Request.Cancel may end that means the same.
const cancelled = 20 * time.Millisecond

// awaitCancel gives an http.Client time to notice that its Timeout is over, of which it tells by Request.Cancel. Only then does its
// error say so.
func awaitCancel(req *http.Request) {
	if legacy := req.Cancel; legacy != nil && req.Context().Err() == context.DeadlineExceeded { // deprecated, but http.Client uses it
		await(legacy, cancelled)
	}
}

// gone reports whether the caller has given up, by the context or by Request.Cancel.
func (x *exchange) gone() bool {
	select {
	case <-x.legacy:
		x.canceled()
	default:
	}
	return x.ctx.Err() != nil
}

// watch makes Request.Cancel end the wait before the next attempt. During an attempt the base
// does that.
func (x *exchange) watch() {
	if x.legacy == nil {
		return
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.watched {
		return
	}
	x.watched = true
	go func() {
		select {
		case <-x.legacy:
			x.canceled()
		case <-x.ctx.Done():
		}
	}()
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// canceled ends the context of the call after Request.Cancel was closed. When the Timeout of an
// http.Client is over, the Client closes Request.Cancel while the context ends by its deadline.
// canceled then waits for the deadline, because a deadline counts against an endpoint and a
// cancellation does not.
func (x *exchange) canceled() {
	if d, ok := x.ctx.Deadline(); ok && time.Until(d) <= 0 {
		<-x.ctx.Done()
		return
	}
	x.quit()
}
