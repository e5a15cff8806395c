package failoverhttp

import (
	"bytes"
	"io"
	"maps"
	"net/http"
	"sync"
	"time"
)

const (
	// prefetchWait is how long an attempt waits for the prefetch of a body of known length. The
	// body of an error usually arrives with the headers, so the wait normally takes microseconds.
	prefetchWait = 5 * time.Millisecond

	prefetchChunkBytes = 4 << 10 // size of one read
)

// prefetch starts to buffer the body of a response that may be retried, and returns the response
// to use from now on.
//
// Instrumentation such as otelhttp ends its client span at the end of the body. The response cannot
// be discarded yet, because the caller gets it if no retry follows. Without the prefetch, the span
// would therefore include the backoff. A bare *http.Transport has no such span.
func (a *attempt) prefetch(resp *http.Response) *http.Response {
	limit := a.t.drainLimit()
	if limit == 0 || a.t.DrainTimeout < 0 {
		return resp // The program has turned draining off.
	}
	if a.bare || resp.Body == http.NoBody || resp.ContentLength > limit {
		return resp
	}
	// net/http writes the trailer when a read reaches the end of the body. The caller may be
	// looking at the response at that time, so it gets a copy.
	copied := *resp
	copied.Trailer = resp.Trailer.Clone()
	b := &prefetchedBody{source: resp, trailer: &copied.Trailer, filling: true, filled: make(chan struct{})}
	b.closeBy = time.Now().Add(orDefault(a.t.DrainTimeout, defaultDrainTimeout))
	b.changed.L = &b.mu
	copied.Body = b
	go func() {
		defer close(b.filled)
		b.fill(limit + 1) // The extra byte finds the end of a body that is exactly at the limit.
	}()
	if copied.ContentLength >= 0 {
		await(b.filled, prefetchWait)
	}
	return &copied
}

// prefetchedBody is a response body whose beginning is buffered in the background. Read returns
// data as it arrives, and continues with the source after the buffered part, so nothing is lost.
type prefetchedBody struct {
	source  *http.Response
	trailer *http.Header // receives the source's trailer when Read reaches the end

	filled  chan struct{} // closed when fill has returned
	closeBy time.Time     // until when a read by fill may delay the closing of the source

	mu      sync.Mutex
	changed sync.Cond // signals changes to the fields below
	buf     bytes.Buffer
	err     error // the error that ended fill, or nil if fill reached its limit
	filling bool
	closed  bool
}

// fill buffers up to limit bytes. It does not close the source.
func (b *prefetchedBody) fill(limit int64) {
	chunk := make([]byte, prefetchChunkBytes)
	for more := true; more; {
		n, err := b.source.Body.Read(chunk[:min(limit, prefetchChunkBytes)])
		limit -= int64(n)
		b.mu.Lock()
		b.buf.Write(chunk[:n])
		more = err == nil && limit > 0 && !b.closed
		b.err, b.filling = err, more
		b.changed.Broadcast()
		b.mu.Unlock()
	}
}

func (b *prefetchedBody) Read(p []byte) (int, error) {
	n, buffered, err := b.readBuffered(p)
	if !buffered {
		n, err = b.source.Body.Read(p)
	}
	switch {
	case err != io.EOF:
	case *b.trailer == nil:
		*b.trailer = b.source.Trailer
	default:
		maps.Copy(*b.trailer, b.source.Trailer)
	}
	return n, err
}

// readBuffered returns buffered data or the source's error. buffered is false if the rest of the
// body must be read from the source.
func (b *prefetchedBody) readBuffered(p []byte) (n int, buffered bool, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for b.buf.Len() == 0 && b.filling && !b.closed {
		b.changed.Wait()
	}
	switch {
	case b.closed:
		return 0, true, http.ErrBodyReadAfterClose
	case b.buf.Len() > 0:
		n, err = b.buf.Read(p)
		return n, true, err
	}
	return 0, b.err != nil, b.err
}

// Close closes the source. A base's body need not allow Close during a Read, so a read by fill may
// finish in the background until closeBy. After that, closing the source interrupts it.
func (b *prefetchedBody) Close() error {
	b.mu.Lock()
	reading, again := b.filling, b.closed
	b.closed = true
	b.changed.Broadcast()
	b.mu.Unlock()
	wait := time.Until(b.closeBy)
	switch {
	case again:
		return nil
	case !reading || wait <= 0:
		return b.source.Body.Close()
	}
	go func() {
		await(b.filled, wait)
		_ = b.source.Body.Close()
	}()
	return nil
}
