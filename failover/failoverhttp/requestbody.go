package failoverhttp

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

var errBodySpent = errors.New("failoverhttp: cannot send the request again: its body has been read, is not a file, and Request.GetBody is not set")

// outgoingBody is the body of the request that an attempt sends.
type outgoingBody struct {
	body    io.ReadCloser
	watched *requestBody // the same body, if it needs to be watched
	getBody bodyOpener   // for the base, which may repeat the request by itself
}

// nextBody returns the body for the nth send of the attempt with the context loop. If the request
// has a GetBody, the base owns the body. Otherwise the base gets it on loan, so that another attempt
// can send it as long as none of it has been read.
func (x *exchange) nextBody(loop context.Context, nth int) (outgoingBody, error) {
	if x.req.Body == nil || x.req.Body == http.NoBody {
		x.bodyHandedOver.Store(true)
		return outgoingBody{body: x.req.Body, getBody: x.req.GetBody}, nil
	}
	if s := x.streamed; s != nil {
		switch {
		case s.loan == nil:
		case s.loan.isEmpty():
			return outgoingBody{body: http.NoBody, watched: s.loan}, nil
		case !s.loan.recall():
			return outgoingBody{}, errBodySpent
		}
		x.bodyHandedOver.Store(true)
		s.loan = x.newBody(s, &upload{clock: x.clock})
		return outgoingBody{body: s.loan, watched: s.loan}, nil
	}
	open, reopen := x.openBody, x.req.GetBody
	if x.shared != nil {
		reopen = x.sharedOpener(loop, nth)
		open = reopen
	}
	body, err := open()
	if err != nil {
		return outgoingBody{}, err
	}
	if x.isSmallBody(body) {
		return outgoingBody{body: body, getBody: reopen}, nil
	}
	b := x.newBody(body, &upload{clock: x.clock})
	w := watchedOpener{x: x, up: b.up, open: reopen}
	if x.shared != nil {
		return outgoingBody{body: b, watched: b, getBody: w.getBody}, nil
	}
	return outgoingBody{body: b, watched: b, getBody: w.getCopy}, nil
}

// sharedOpener returns the opener of a shared body for the nth send of an attempt.
func (x *exchange) sharedOpener(loop context.Context, nth int) bodyOpener {
	if x.buffer == nil {
		return x.shared.forSend(loop)
	}
	return x.buffer.forSend(loop, nth, attempts.IsHedge(loop, x.ctx))
}

// hasOutgrownHedge reports whether the attempt is a hedge whose body has proved too large.
func (x *exchange) hasOutgrownHedge(loop context.Context) bool {
	return x.buffer != nil && attempts.IsHedge(loop, x.ctx) && x.buffer.isRetired()
}

// openBody returns the caller's Body the first time, and after that a result of its GetBody.
func (x *exchange) openBody() (io.ReadCloser, error) {
	if x.bodyHandedOver.Swap(true) {
		return x.req.GetBody()
	}
	return x.req.Body, nil
}

// watchedOpener provides the GetBody for an attempt whose body is watched. net/http calls it when it
// repeats the request by itself, for example because an idle connection was closed.
type watchedOpener struct {
	x    *exchange
	up   *upload
	open bodyOpener
}

// getBody returns a new body, which is watched like the first one.
func (w watchedOpener) getBody() (io.ReadCloser, error) {
	body, err := w.open()
	if err != nil {
		w.up.afterRead(0, false, true)
		return nil, err
	}
	return w.x.newBody(body, w.up), nil
}

// getCopy is getBody for bodies that are independent copies. It is a separate method so that a
// Transport in the base can recognize it; see returnsCopies.
func (w watchedOpener) getCopy() (io.ReadCloser, error) { return w.getBody() }

// copyingOpeners has the code addresses of the GetBody functions that return independent copies.
var copyingOpeners = append(standardOpeners(), codeOf(new(fileBody).getBody), codeOf(watchedOpener{}.getCopy))

// returnsCopies reports whether the results of a GetBody are known to be independent of each other.
func returnsCopies(getBody bodyOpener) bool { return slices.Contains(copyingOpeners, codeOf(getBody)) }

// mayShareBody reports whether the GetBody of a request may rewind a reader that is still in use.
func mayShareBody(r *http.Request) bool {
	if r.Body == nil || r.Body == http.NoBody || r.GetBody == nil {
		return false
	}
	return !returnsCopies(r.GetBody)
}

// maxSmallBodyBytes is the size of the largest body that is assumed to take no time to send.
const maxSmallBodyBytes = 16 << 10

// isSmallBody reports whether a body is short and in memory, so that reading it takes no time and
// cannot fail. Such a body is not watched, because net/http sends it together with the headers only
// if it is not wrapped.
func (x *exchange) isSmallBody(body io.ReadCloser) bool {
	if x.req.ContentLength <= 0 || x.req.ContentLength > maxSmallBodyBytes {
		return false
	}
	return isInMemory(body)
}

// uploads reports whether the request has a body that may take time to send.
func (x *exchange) uploads() bool {
	body := x.req.Body
	if body == nil || body == http.NoBody {
		return false
	}
	return x.req.GetBody == nil || !x.isSmallBody(body)
}

// canRewind reports whether the request can be sent any number of times: it has no body, or a
// GetBody.
func (x *exchange) canRewind() bool {
	return x.req.Body == nil || x.req.Body == http.NoBody || x.req.GetBody != nil
}

// rewindable reports whether another attempt could send the whole body.
func (a *attempt) rewindable(responded bool) bool {
	switch {
	case a.canRewind(), a.body.isEmpty():
		return true
	case responded: // the transport may still be about to read the body
		return a.body.untouched()
	}
	return a.body.recall()
}

// requestBody lends a body to the base for one attempt. As long as nothing has been read from it,
// Close only ends the loan and leaves the body open, and the loan can be recalled. After that the
// base cannot read the body any more, however late it tries.
type requestBody struct {
	inner  io.ReadCloser
	up     *upload
	length int64 // Request.ContentLength; 0 or less if unknown

	mu    sync.Mutex
	read  bool  // the base has called Read
	size  int64 // bytes read so far
	empty bool  // the body has been read to its end, and was empty
	ended bool  // closed by the base, or recalled
	final bool  // not a loan: Close closes the body
}

// newBody watches a body. It is a loan unless the request has a GetBody.
func (x *exchange) newBody(inner io.ReadCloser, up *upload) *requestBody {
	return &requestBody{inner: inner, up: up, length: x.req.ContentLength, final: x.req.GetBody != nil}
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	if b.ended {
		b.mu.Unlock()
		return 0, http.ErrBodyReadAfterClose
	}
	b.read = true
	b.mu.Unlock()
	b.up.beforeRead()
	n, err := b.inner.Read(p)
	b.mu.Lock()
	readFailed := err != nil && err != io.EOF && !b.ended // An error after Close is not the body's fault.
	b.size += int64(n)
	tooLong := b.length > 0 && b.size > b.length
	tooShort := err == io.EOF && b.size < b.length
	b.empty = b.length <= 0 && err == io.EOF && b.size == 0
	b.mu.Unlock()
	b.up.afterRead(n, err == io.EOF, readFailed || tooLong || tooShort)
	return n, err
}

// detach is called when the attempt ends. The base may keep reading, but that no longer affects the
// call's stopwatch.
func (b *requestBody) detach() {
	if b != nil {
		b.up.detach()
	}
}

func (b *requestBody) Close() error {
	b.mu.Lock()
	closing := !b.ended && (b.read || b.final)
	b.ended = true
	b.mu.Unlock()
	if closing {
		return b.inner.Close()
	}
	return nil
}

// isEmpty reports whether the body has turned out to be empty, so that there is nothing to rewind.
// Only a read reveals that: an inbound HTTP/2 GET request has a body of unknown length, and so has
// a request that was wrapped, for example by http.MaxBytesHandler.
func (b *requestBody) isEmpty() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.empty
}

// untouched reports whether the base has closed the body without reading from it.
func (b *requestBody) untouched() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.ended && !b.read
}

// unread reports whether the base has not read from the body yet.
func (b *requestBody) unread() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.read
}

// recall ends the loan. It returns false if that is too late because the body has been read.
func (b *requestBody) recall() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.read || b.final {
		return false
	}
	b.ended = true
	return true
}

// endLoan is called when there will be no further attempt. It closes the body if the base has
// returned it unread.
func (b *requestBody) endLoan() {
	b.mu.Lock()
	closing := b.ended && !b.read && !b.final
	b.final = true
	b.mu.Unlock()
	if closing {
		_ = b.inner.Close()
	}
}

// causedFailure reports whether the attempt failed because of the request body and not because of
// the endpoint: a Read failed, or the length differed from Request.ContentLength. requestBody
// checks the length itself because net/http does not always report a mismatch: it closes the
// connection, and may return the resulting error instead.
func (b *requestBody) causedFailure() bool { return b != nil && b.up.hasFailed() }
