package failoverhttp

import (
	"io"
	"maps"
	"net/http"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/httpstack"
)

// prefetchWait is how long an attempt waits for the prefetch of a body of known length. The body of
// an error usually arrives with the headers, so the wait normally takes microseconds.
const prefetchWait = 5 * time.Millisecond

// prefetch starts to buffer the body of a response that may be retried, and returns the response
// to use from now on.
//
// Instrumentation such as otelhttp ends its client span at the end of the body. The response cannot
// be discarded yet, because the caller gets it if no retry follows. Without the prefetch, the span
// would therefore include the backoff. A bare *http.Transport has no such span.
func (a *attempt) prefetch(resp *http.Response) *http.Response {
	if a.t.drainingIsOff() {
		return resp
	}
	limit := a.t.drainLimit()
	if a.bare || resp.Body == http.NoBody || resp.ContentLength > limit {
		return resp
	}
	// net/http writes the trailer when a read reaches the end of the body. The caller may be
	// looking at the response at that time, so it gets a copy.
	copied := *resp
	copied.Trailer = resp.Trailer.Clone()
	b := &prefetchedBody{source: resp, copied: &copied, filling: true, filled: make(chan struct{})}
	// The extra byte finds the end of a body that is exactly at the limit.
	b.buf = bodyBuffer{budget: &prefetchMemory, allowance: allowanceBytes, limit: limit + 1}
	b.closeBy = time.Now().Add(orDefault(a.t.DrainTimeout, defaultDrainTimeout))
	b.changed.L = &b.mu
	copied.Body = b
	go func() {
		defer close(b.filled)
		b.fill()
	}()
	if copied.ContentLength >= 0 {
		await(b.filled, prefetchWait)
	}
	return &copied
}

// prefetchedBody is a response body whose beginning is buffered in the background. Read returns
// data as it arrives, and continues with the source after the buffered part, so nothing is lost.
type prefetchedBody struct {
	source *http.Response
	copied *http.Response // receives the source's trailer when Read reaches the end

	filled  chan struct{} // closed when fill has returned
	closeBy time.Time     // until when a read by fill may delay the closing of the source

	monitor // guards the fields below
	buf     bodyBuffer
	offset  int   // bytes of buf that Read has returned
	err     error // the error that ended fill, or nil if buf could not grow
	filling bool
	closed  bool
}

// fill reads until the body ends, the buffer is full, or the body is closed. It does not close the
// source.
func (b *prefetchedBody) fill() {
	b.mu.Lock()
	defer b.mu.Unlock()
	defer func() {
		b.filling = false
		b.changed.Broadcast()
	}()
	for b.err == nil && !b.closed {
		space := b.buf.space()
		if len(space) == 0 {
			return
		}
		var n int
		var err error
		b.unlocked(func() { n, err = b.source.Body.Read(space) })
		if b.closed {
			return
		}
		b.buf.extend(n)
		b.err = err
		b.changed.Broadcast()
	}
}

// leaveBudget is called when the caller gets the response, and may never close it.
func (b *prefetchedBody) leaveBudget() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.buf.leaveBudget()
}

func (b *prefetchedBody) Read(p []byte) (int, error) {
	n, buffered, err := b.readBuffered(p)
	if !buffered {
		n, err = b.source.Body.Read(p)
	}
	if err == io.EOF {
		copyTrailer(b.copied, b.source)
	}
	return n, err
}

// copyTrailer adds the trailer of source, whose body has been read, to a copy of that response.
func copyTrailer(copied, source *http.Response) {
	if copied.Trailer == nil {
		copied.Trailer = source.Trailer
		return
	}
	maps.Copy(copied.Trailer, source.Trailer)
}

// closeSource closes the body of source on behalf of a copy of that response. It skips net/http's
// drain if the copy is being closed without one.
func closeSource(copied, source *http.Response, body io.Closer) error {
	if httpstack.SkipsDrain(copied) {
		return httpstack.CloseWithoutDrain(source, body)
	}
	return body.Close()
}

// readBuffered returns buffered data or the source's error. buffered is false if the rest of the
// body must be read from the source.
func (b *prefetchedBody) readBuffered(p []byte) (n int, buffered bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.offset == len(b.buf.data) && b.filling && !b.closed {
		b.changed.Wait()
	}
	switch {
	case b.closed:
		return 0, true, http.ErrBodyReadAfterClose
	case b.offset < len(b.buf.data):
		n = copy(p, b.buf.data[b.offset:])
		b.offset += n
		return n, true, nil
	}
	return 0, b.err != nil, b.err
}

// Close closes the source. A base's body need not allow Close during a Read, so a read by fill may
// finish in the background until closeBy. After that, closing the source interrupts it.
func (b *prefetchedBody) Close() error {
	b.mu.Lock()
	reading, again := b.filling, b.closed
	b.closed = true
	b.buf.free()
	b.changed.Broadcast()
	b.mu.Unlock()
	if again {
		return nil
	}
	if !reading {
		return closeSource(b.copied, b.source, b.source.Body)
	}
	wait := time.Until(b.closeBy)
	if wait <= 0 {
		return httpstack.CloseWithoutDrain(b.source, b.source.Body)
	}
	go func() {
		if await(b.filled, wait) {
			_ = b.source.Body.Close()
			return
		}
		_ = httpstack.CloseWithoutDrain(b.source, b.source.Body)
	}()
	return nil
}
