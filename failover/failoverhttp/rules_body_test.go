package failoverhttp

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/internal/quota/limits"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func TestLoanOfARequestBody(t *testing.T) {
	checkRules(t, func(*testing.T) []rule {
		type step = func(*requestBody)
		loan := func(steps ...step) *requestBody {
			return with(&requestBody{inner: &source{text: "body"}, up: new(upload)}, steps...)
		}
		closes := func(steps ...step) int32 { return loan(steps...).inner.(*source).closes.Load() }
		read := func(b *requestBody) { b.Read(make([]byte, 1)) }
		readAll := func(b *requestBody) { io.ReadAll(b) }
		closed := func(b *requestBody) { b.Close() }
		recalled := func(b *requestBody) { b.recall() }
		ended := (*requestBody).endLoan
		owned := func(b *requestBody) { b.final = true }
		length := func(n int64) step { return func(b *requestBody) { b.length = n } }
		from := func(s *source) step { return func(b *requestBody) { b.inner = s } }
		closedInRead := func(b *requestBody) {
			time.AfterFunc(sec, func() { b.Close() })
			readAll(b)
		}
		return []rule{
			{"an unread body stays open", closes(closed), 0},
			{"one that was read is closed once", closes(read, closed, closed, ended), 1},
			{"so is one that the base owns", closes(owned, closed, ended), 1},
			{"the end of the call closes a returned body once", closes(closed, ended, ended), 1},
			{"it leaves the others to the base", list(closes(ended), closes(ended, closed)), list(0, 1)},
			{"an unread body can be recalled", loan().recall(), true},
			{"the base then cannot read it", contentOf(loan(recalled)), list("", http.ErrBodyReadAfterClose)},
			{"other bodies cannot", list(loan(read).recall(), loan(owned).recall()), list(false, false)},
			{"only a returned body is untouched", list(loan(closed).untouched(), loan().untouched(), loan(read, closed).untouched()), list(true, false, false)},
			{"a read shows that a body is empty", loan(from(new(source)), readAll).isEmpty(), true},
			{"one with content is not", loan(readAll).isEmpty(), false},
			{"nor is one that should have some", loan(from(new(source)), length(1), readAll).isEmpty(), false},
			{"nor one that fails", loan(from(&source{err: errBroken}), readAll).isEmpty(), false},
			{"a body of the right length causes no failure", list(loan(readAll).causedFailure(), loan(length(4), read, readAll).causedFailure()), list(false, false)},
			{"one of the wrong length does", list(loan(length(3), readAll).causedFailure(), loan(length(5), readAll).causedFailure()), list(true, true)},
			{"so does one that fails", loan(from(&source{err: errBroken}), readAll).causedFailure(), true},
			{"unless the base has closed it", loan(from(&source{delay: time.Minute}), closedInRead).causedFailure(), false},
		}
	})
}

func TestBodyOfTheNextAttempt(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		nextBody := func(x *exchange) outgoingBody { b, _ := x.nextBody(t.Context(), 1); return b }
		post := func(body io.ReadCloser, length int64, getBodyErr error) *exchange {
			getBody := func() (io.ReadCloser, error) { return &source{text: "again"}, getBodyErr }
			return &exchange{req: &http.Request{Body: body, ContentLength: length, GetBody: getBody}}
		}
		stream := func(text string) *exchange {
			req := &http.Request{Body: &source{text: text}}
			return &exchange{req: req, streamed: &streamedBody{req: req, source: req.Body}}
		}
		inMemory := func() io.ReadCloser { return io.NopCloser(strings.NewReader("first")) }
		next := func(x *exchange) []any {
			b, err := x.nextBody(t.Context(), 1)
			if err != nil {
				return list(err)
			}
			return contentOf(b.body)
		}
		sent := func(x *exchange) { next(x) }
		lent := func(x *exchange) { nextBody(x) }
		watched := func(x *exchange) bool { return nextBody(x).watched != nil }
		failing := post(new(source), 0, errBroken)
		first := nextBody(failing)
		_, getBodyErr := first.getBody()
		closesAtEnd := func(x *exchange, steps ...func(*exchange)) int32 {
			with(x, steps...).end()
			return x.req.Body.(*source).closes.Load()
		}
		returned := func(x *exchange) { nextBody(x).body.Close() }
		return []rule{
			{"the first gets the caller's", next(post(inMemory(), 5, nil)), list("first", nil)},
			{"the second gets that of GetBody", next(with(post(inMemory(), 5, nil), sent)), list("again", nil)},
			{"that may fail", next(with(post(inMemory(), 5, errBroken), sent)), list(errBroken)},
			{"an unread stream is lent again", next(with(stream("body"), lent)), list("body", nil)},
			{"a spent one is not", next(with(stream("body"), sent)), list(errBodySpent)},
			{"an empty one is", next(with(stream(""), sent)), list("", nil)},
			{"a small body in memory is not watched", watched(post(inMemory(), maxSmallBodyBytes, nil)), false},
			{"others are", list(watched(post(inMemory(), maxSmallBodyBytes+1, nil)), watched(post(inMemory(), 0, nil)), watched(post(new(source), 5, nil))), list(true, true, true)},
			{"no body is not", watched(post(http.NoBody, 0, nil)), false},
			{"a small body is no upload", list(post(inMemory(), 5, nil).uploads(), post(http.NoBody, 0, nil).uploads()), list(false, false)},
			{"without GetBody it is one", (&exchange{req: &http.Request{Body: inMemory(), ContentLength: 5}}).uploads(), true},
			{"NoBody needs no GetBody", (&exchange{req: &http.Request{Body: http.NoBody}}).canRewind(), true},
			{"net/http cannot repeat a stream", nextBody(stream("")).getBody == nil, true},
			{"its failed repetition is the body's fault", list(getBodyErr, first.watched.causedFailure()), list(errBroken, true)},
			{"a body that was never sent is closed", list(closesAtEnd(post(new(source), 0, nil)), closesAtEnd(stream(""))), list(1, 1)},
			{"so is a returned stream", closesAtEnd(stream(""), returned), 1},
			{"the base closes the others", list(closesAtEnd(post(new(source), 0, nil), lent), closesAtEnd(stream(""), lent)), list(0, 0)},
		}
	})
}

func TestClockOfAnUpload(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// took returns the latency that is measured 100 s after the given steps.
		took := func(steps ...func(*upload)) time.Duration {
			start, watch := clock.Now(), attempts.NewStopwatch(t.Context(), true)
			with(&upload{clock: watch}, steps...)
			time.Sleep(100 * sec)
			return max(watch.Took(start, clock.Now()), 0)
		}
		reads := (*upload).beforeRead
		gets := func(n int, last bool) func(*upload) { return func(u *upload) { u.afterRead(n, last, false) } }
		pause := func(*upload) { time.Sleep(sec) }
		detach := (*upload).detach
		return []rule{
			{"it stops during a read", took(reads), "0s"},
			{"it restarts after one", took(reads, pause, gets(instantBytes, false)), 100 * sec},
			{"it allows for the bytes in the buffers", took(reads, gets(instantBytes, false), reads, gets(uploadBytesPerSecond, false)), 99 * sec},
			{"these are limited", took(reads, gets(1<<30, false)), 96 * sec},
			{"they are larger at the end", took(reads, gets(1<<30, true), reads, gets(0, false)), 84 * sec},
			{"the end of the attempt restarts it", took(reads, pause, detach), 100 * sec},
			{"it does not if it is running", took(reads, gets(0, false), pause, detach), 101 * sec},
			{"later reads do not stop it", took(detach, reads), 100 * sec},
			{"a failure is remembered", with(new(upload), func(u *upload) { u.afterRead(0, false, true) }, gets(1, false)).hasFailed(), true},
		}
	})
}

func TestStreamOfACallThatHasWaited(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		type step = func(*streamedBody)
		inHandler := context.WithValue(t.Context(), http.ServerContextKey, new(http.Server))
		body := func(steps ...step) *streamedBody {
			return with(&streamedBody{req: getOf("http://svc/").WithContext(inHandler), source: &source{text: "body"}}, steps...)
		}
		wait := func(b *streamedBody) { b.BeginWait(); time.Sleep(sec) }
		innerWait := func(b *streamedBody) { (&streamedBody{source: &requestBody{inner: b}}).BeginWait() }
		within := func(ctx context.Context) step { return func(b *streamedBody) { b.req = b.req.WithContext(ctx) } }
		sized := func(b *streamedBody) { b.req.ContentLength = 4 }
		overHTTP2 := func(b *streamedBody) { b.req.ProtoMajor = 2 }
		withheld := func(steps ...step) time.Duration {
			b := body(steps...)
			return timeOf(func() { io.ReadAll(b) })
		}
		first := body(sized, wait)
		leaving, leave := context.WithCancel(inHandler)
		left := body(within(leaving), sized, wait)
		leave()
		return []rule{
			{"the wait does not read it", body(wait).source.(*source).read.Load(), 0},
			{"it arrives whole", contentOf(iotest.OneByteReader(body(sized, wait))), list("body", nil)},
			{"its end is withheld once", list(withheld(wait), withheld(sized, wait)), list(disconnectGrace, disconnectGrace)},
			{"earlier parts are not", timeOf(func() { first.Read(make([]byte, 3)) }), "0s"},
			{"an inner transport's wait counts too", withheld(innerWait), disconnectGrace},
			{"without a wait nothing is withheld", withheld(), "0s"},
			{"nor is it with HTTP/2", withheld(overHTTP2, wait), "0s"},
			{"nor outside a handler", withheld(within(t.Context()), wait), "0s"},
			{"nor in a call that is detached from it", withheld(within(context.WithoutCancel(inHandler)), wait), "0s"},
			{"the last part is not sent for a client that has left", contentOf(left), list("", context.Canceled)},
		}
	})
}

func TestMemoryOfWaitingCalls(t *testing.T) {
	checkRules(t, func(*testing.T) []rule {
		// filled returns the size of a full buffer, and what it has taken from a budget with some bytes left.
		filled := func(left, allowance, limit int64, steps ...func(*bodyBuffer)) []any {
			b := &bodyBuffer{budget: new(memoryBudget), allowance: allowance, limit: limit}
			b.budget.take(budgetBytes - left)
			for space := b.space(); len(space) > 0; space = b.space() {
				b.extend(len(space))
			}
			with(b, steps...)
			return list(len(b.data), b.budget.used.Load()-(budgetBytes-left))
		}
		refund := (*bodyBuffer).refund
		return []rule{
			{"the allowance is free", filled(0, 700, 1000), list(700, 0)},
			{"the rest is charged", filled(300, 700, 1000), list(1000, 300)},
			{"it must fit", filled(299, 700, 1000), list(700, 0)},
			{"it is refunded once", filled(300, 700, 1000, refund, refund), list(1000, 0)},
		}
	})
}

func TestPrefetchOfARetryableResponse(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		prefetched := func(s *source, length int64, changes ...attemptChange) *http.Response {
			a := attemptOf(t, append([]attemptChange{inWrapper, func(a *attempt) { a.t.DrainBytes = 4 }}, changes...)...)
			t.Cleanup(func() { s.Close() })
			return a.prefetch(&http.Response{Body: s, ContentLength: length})
		}
		read := func(length int64, changes ...attemptChange) int64 {
			s := &source{text: "long body"}
			prefetched(s, length, changes...)
			synctest.Wait()
			return s.read.Load()
		}
		waited := func(length int64) time.Duration { return timeOf(func() { prefetched(&source{delay: sec}, length) }) }
		closedWithin := func(s *source, pause time.Duration) []any {
			body := prefetched(s, -1).Body
			synctest.Wait()
			time.Sleep(pause)
			took := timeOf(func() { body.Close(); body.Close(); <-s.closed })
			time.Sleep(time.Minute)
			return list(took, s.closes.Load())
		}
		trailer := func(announced http.Header) http.Header {
			from := &http.Response{Body: new(source), Trailer: announced}
			resp := attemptOf(t, inWrapper).prefetch(from)
			from.Trailer = headerOf("Sum", "1")
			io.ReadAll(resp.Body)
			return resp.Trailer
		}
		closing := prefetched(&source{delay: time.Minute}, -1).Body
		time.AfterFunc(ms, func() { closing.Close() })
		var afterClose []any
		blocked := timeOf(func() { afterClose = contentOf(closing) })
		empty := responseOf(503)
		return []rule{
			{"it reads one byte beyond DrainBytes", list(read(-1), read(4)), list(5, 5)},
			{"it skips a body that is known to be longer", read(5), 0},
			{"a bare base needs none", read(-1, func(a *attempt) { a.bare = true }), 0},
			{"nor does an empty body", attemptOf(t, inWrapper).prefetch(empty) == empty, true},
			{"it is off without draining", list(read(-1, func(a *attempt) { a.t.DrainBytes = -1 }), read(-1, func(a *attempt) { a.t.DrainTimeout = -1 })), list(0, 0)},
			{"the attempt waits only for a known length", list(waited(0), waited(-1)), list(prefetchWait, "0s")},
			{"the caller gets the whole body", contentOf(prefetched(&source{text: "long body"}, -1).Body), list("long body", nil)},
			{"it gets the error", contentOf(prefetched(&source{text: "a", delay: sec, err: errBroken}, -1).Body), list("a", errBroken)},
			{"it gets the trailer", list(trailer(nil), trailer(http.Header{"Sum": nil})), list(headerOf("Sum", "1"), headerOf("Sum", "1"))},
			{"Close ends a read", list(afterClose, blocked), list(list("", http.ErrBodyReadAfterClose), ms)},
			{"it closes a finished source at once", closedWithin(new(source), 0), list("0s", 1)},
			{"it lets a read finish", closedWithin(&source{delay: 100 * ms}, 0), list(100*ms, 1)},
			{"that ends at DrainTimeout", closedWithin(&source{delay: time.Minute}, 50*ms), list(200*ms, 1)},
		}
	})
}

func TestResponseThatACallDoesNotReturn(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		held := func(s *source, length int64, major int) heldResponse {
			b := &responseBody{inner: s}
			return heldResponse{resp: &http.Response{Body: b, ContentLength: length, ProtoMajor: major}, body: b}
		}
		drained := func(tr *Transport, length int64, major int) []any {
			s := &source{text: "long body"}
			held(s, length, major).discard(tr, false)
			synctest.Wait()
			return list(s.read.Load(), s.closes.Load())
		}
		slow := func(needed bool) []any {
			s := &source{delay: time.Minute}
			s.init()
			return list(timeOf(func() { held(s, -1, 1).discard(new(Transport), needed) }), timeOf(func() { <-s.closed }))
		}
		four := &Transport{DrainBytes: 4}
		page := strings.Repeat("x", allowanceBytes)
		kept := func(s *source, length int64) []any {
			body := held(s, length, 1).buffered(four)
			defer body.Close()
			return append(contentOf(body), s.closes.Load())
		}
		released := func(upgraded bool) int32 {
			s := new(source)
			x := &exchange{t: four, responses: [2]heldResponse{1: held(s, 0, 1)}}
			x.responses[1].body.upgraded = upgraded
			x.Release()
			return s.closes.Load()
		}
		charged := func(then func(*exchange)) int64 {
			before := responseMemory.used.Load()
			x := &exchange{t: four, req: new(http.Request), responses: [2]heldResponse{held(&source{text: page + "rest"}, -1, 1)}}
			x.Release()
			then(x)
			return responseMemory.used.Load() - before
		}
		return []rule{
			{"it is drained up to DrainBytes", list(drained(four, -1, 1), drained(four, 4, 1)), list(list(5, 1), list(5, 1))},
			{"a longer one is only closed", drained(four, 5, 1), list(0, 1)},
			{"so is one with HTTP/2", drained(four, -1, 2), list(0, 1)},
			{"so is any if draining is off", list(drained(&Transport{DrainBytes: -1}, -1, 1), drained(&Transport{DrainTimeout: -1}, -1, 1)), list(list(0, 1), list(0, 1))},
			{"a slow one is cut in the background", slow(false), list("0s", defaultDrainTimeout)},
			{"an attempt that needs its connection waits briefly", slow(true), list(drainGrace, defaultDrainTimeout-drainGrace)},
			{"a waiting call keeps a copy", kept(&source{text: "long body"}, maxCopiedBytes), list("long body", nil, 1)},
			{"of a huge body it keeps the beginning", kept(&source{text: page + "rest"}, maxCopiedBytes+1), list(page, errBodyCut, 1)},
			{"so it does of a slow one", kept(&source{text: "a", delay: time.Minute}, -1), list("a", errBodyCut, 1)},
			{"an upgraded connection stays open", list(released(false), released(true)), list(1, 0)},
			{"the copy is refunded when the call ends", charged((*exchange).end), 0},
			{"so it is when the caller gets it", charged(func(x *exchange) { x.take(x.responses[0].resp) }), 0},
		}
	})
}

func TestWhichEndsOfAResponseAreReported(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		type change = func(*http.Request, *http.Response)
		reports := func(body *source, changes ...change) (marks []string) {
			c, log := configOf("http://a.test")
			req, resp := getOf("http://svc/"), responseOf(200)
			resp.Body, resp.ContentLength = body, -1
			for _, apply := range changes {
				apply(req, resp)
			}
			resp, err := NewTransport(groupWith(t, "svc", c), sender(func(*http.Request) (*http.Response, error) { return resp, nil })).RoundTrip(req)
			if err != nil {
				t.Fatal(err)
			}
			before := len(log.errors())
			defer time.AfterFunc(30*sec, func() { resp.Body.Close() }).Stop()
			io.ReadAll(resp.Body)
			io.ReadAll(resp.Body)
			for _, err := range log.errors()[before:] {
				marks = append(marks, marksOf(err))
			}
			return marks
		}
		cut := func() *source { return &source{delay: 2 * sec, err: errBroken} }
		sized := func(_ *http.Request, r *http.Response) { r.ContentLength = 9 }
		post := func(r *http.Request, _ *http.Response) { r.Method = http.MethodPost }
		status := func(code int) change { return func(_ *http.Request, r *http.Response) { r.StatusCode = code } }
		typed := func(mediaType string) change {
			return func(_ *http.Request, r *http.Response) { r.Header.Set("Content-Type", mediaType) }
		}
		deadline := func(r *http.Request, _ *http.Response) { *r = *r.WithContext(contextFor(t, sec)) }
		cancelled := func(r *http.Request, _ *http.Response) { r.Cancel = closedAfter(sec) }
		events := func(length int64, mediaType string) bool {
			return isEventStream(&http.Response{ContentLength: length, Header: headerOf("Content-Type", mediaType)})
		}
		return []rule{
			{"a proper end is not", reports(new(source)), "[]"},
			{"nor is one of a known length", reports(new(source), sized), "[]"},
			{"a cut before the length is", reports(cut(), sized), "[Truncated]"},
			{"so is that of a stream, which may be a watch", reports(cut()), "[Watch LostConnAt]"},
			{"the response to a POST is no watch", reports(cut(), post), "[LostConnAt]"},
			{"unless it is gRPC", reports(cut(), post, typed("application/grpc")), "[Watch LostConnAt]"},
			{"a failure is not reported twice", reports(cut(), status(500)), "[]"},
			{"an upgraded connection is no response", reports(cut(), status(101)), "[]"},
			{"the caller may close the body", reports(&source{delay: time.Minute}), "[]"},
			{"it may cancel the request", reports(cut(), cancelled), "[]"},
			{"events have no length", list(events(0, " Text/Event-Stream; charset=utf-8"), events(1, "text/event-stream"), events(-1, "text/plain")), list(true, false, false)},
			{"a deadline ends them properly", reports(cut(), deadline, typed("text/event-stream")), "[]"},
		}
	})
}

func TestTrailerOfAGRPCResponse(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		// result returns the status that the attempt sees, and what is reported when the body has been read.
		result := func(body *source, status string) (all []any) {
			c, log := configOf("http://a.test")
			a := attemptOf(t, func(a *attempt) { a.group = groupWith(t, "svc", c) })
			resp := withGRPCBody(&http.Response{
				StatusCode: http.StatusOK, Header: headerOf("Content-Type", "application/grpc"),
				Body: body, Trailer: headerOf(grpcStatus, status, httpheader.Because, "db"),
			})
			all = list(a.statusOfGRPC(resp))
			resp.Body.Read(nil)
			io.ReadAll(resp.Body)
			io.ReadAll(resp.Body)
			if body.err == nil && resp.Trailer[httpheader.Because] != nil {
				t.Error("the caller gets the cause chain")
			}
			for _, err := range log.errors() {
				all = append(all, "reported", marksOf(err))
			}
			return all
		}
		inConnect := func(text string) string { return statusInConnectTrailer([]byte(text)) }
		return []rule{
			{"it decides at once if the body is empty", result(new(source), "14"), list("14")},
			{"it does not if the body breaks", result(&source{err: errBroken}, "14"), list("")},
			{"after a message it is reported once", result(&source{text: "m"}, "4"), list("", "reported", "")},
			{"a late one is like a cut", result(&source{delay: 4*sec + drainGrace}, "14"), list("", "reported", "Watch LostConnAt")},
			{"a client error is not reported", result(&source{text: "m"}, "5"), list("")},
			{"a response without a body has none", attemptOf(t).statusOfGRPC(responseOf(200)), ""},
			{"Connect has its code in an object", list(inConnect(`{"error":{"code":"canceled"}}`), inConnect(`["error",{"code":"internal"}]`)), list("1", "")},
			{"it must be the error's", list(inConnect(`{"error":{},"code":"internal"}`), inConnect(`{"a":x,"error":{"code":"internal"}}`)), list("", "")},
			{"it must not be empty", inConnect(`{"error":{"code":""}}`), ""},
		}
	})
}

// slotTicket is the Ticket of a quota with a concurrency limit.
type slotTicket struct {
	acquire.Ticket
	statuses []int
	freed    int
}

func (c *slotTicket) Keep() func() { return func() { c.freed++ } }

func (c *slotTicket) AnsweredHTTP(status int, _ map[string][]string, _ *io.ReadCloser, _ int64) {
	c.statuses = append(c.statuses, status)
}

func TestQuotaInTheBase(t *testing.T) {
	checkRules(t, func(t *testing.T) []rule {
		quotas, others := []*quota.Limiter{nil}, []*quota.Limiter{nil, nil}
		var ticket *slotTicket
		withTicket := func(a *attempt) {
			ticket = new(slotTicket)
			a.loop = context.WithValue(a.loop, limits.TicketKey{}, acquire.Ticket(ticket))
		}
		paid := func(a *attempt) { a.loop = context.WithValue(a.loop, acquire.PaidKey{}, quotas) }
		hedge := func(a *attempt) { a.loop = attempts.WithHedge(a.loop) }
		begun := func(changes ...attemptChange) *attempt {
			a := attemptOf(t, append(changes, withTicket)...)
			a.req = a.req.WithContext(a.loop)
			a.withQuotas(a.req)
			return a
		}
		// acquires returns who acquires the quotas that the base asks for.
		acquires := func(a *attempt, all []*quota.Limiter) (who string) {
			who = "base"
			sameCost := func(context.Context, context.Context, []*quota.Limiter) bool { who = "attempt"; return true }
			if got, _ := a.req.Context().Value(acquire.AcquirerKey{}).(*quotaContext).Begin(t.Context(), all, sameCost); got != nil {
				who = "group"
			}
			return who
		}
		asked := func(a *attempt) { acquires(a, quotas) }
		told := func(a *attempt, code int) []int { a.reportToQuotas(responseOf(200), code); return ticket.statuses }
		full := func(a *attempt) error { a.quotas.full = errBroken; return a.quotas.fullError() }
		freed := func(a *attempt) int { a.quotas.releaseSlots(); return ticket.freed }
		return []rule{
			{"the attempt tries to acquire it", acquires(begun(lentBody), quotas), "attempt"},
			{"a restarted attempt has it from the group", acquires(begun(paid), quotas), "group"},
			{"its hedge does not", acquires(begun(paid, hedge), quotas), "attempt"},
			{"the base waits for other quotas itself", acquires(begun(paid), others), "base"},
			{"so it does for a second request", acquires(with(begun(), asked), quotas), "base"},
			{"so it does after a connection", acquires(begun(reported(asks, getsNew)), quotas), "base"},
			{"so it does after reading a stream", acquires(begun(spentBody), quotas), "base"},
			{"a full quota restarts an untouched attempt", list(full(begun()), full(begun(spentBody))), list(errBroken, nil)},
			{"the group's quota is told the HTTP status", told(begun(), 503), "[200]"},
			{"it is told a rejection by gRPC", told(begun(paid), 429), "[429]"},
			{"it is not told twice", told(with(begun(paid), asked), 429), "[]"},
			{"a failed attempt frees its slots", freed(with(begun(paid), asked)), 1},
		}
	})
}
