package failoverhttp

import (
	"context"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/internal/attempts"
)

// disconnectGrace is how long an http.Server gets, from the end of a request's body, to notice that
// the connection is closed. That takes one read in another goroutine.
const disconnectGrace = 20 * time.Millisecond

// streamedBody is a request body that cannot be rewound, and the context of its call. It keeps a
// proxy from delivering a request whose client has left while the call waited.
//
// An HTTP/1 server notices a closed connection, and cancels the request's context, only once the
// body has been read to its end. So if a handler's call has waited, the last part of the body is
// withheld for disconnectGrace, and the endpoint sees an aborted upload if the client has left.
//
// Reading the body during the wait would reveal that sooner. But if the call then failed, its caller
// could no longer use the body in another way.
type streamedBody struct {
	until  attempts.Until
	req    *http.Request
	source io.ReadCloser
	loan   *requestBody // lends the body to the latest attempt; nil before the first

	withholds atomic.Bool // a handler's call has waited, and the last part has not been passed on
	offset    int64       // bytes read from source
}

// MayRepeat implements attempts.Call.
func (*streamedBody) MayRepeat() bool { return false }

// BeginWait implements attempts.Waiter.
func (b *streamedBody) BeginWait() {
	// An enclosing Transport may still send the body elsewhere after this call has failed.
	if loan, ok := b.source.(*requestBody); ok {
		if outer, ok := loan.inner.(*streamedBody); ok {
			outer.BeginWait()
			return
		}
	}
	b.withholds.Store(mayBeProxied(b.req))
}

// mayBeProxied reports whether a request ends with an inbound request that may have come over
// HTTP/1. The body's type cannot tell, because proxies and middleware wrap it.
func mayBeProxied(req *http.Request) bool {
	ctx := req.Context()
	return req.ProtoMajor < 2 && ctx.Done() != nil && ctx.Value(http.ServerContextKey) != nil
}

func (b *streamedBody) Read(p []byte) (int, error) {
	n, err := b.source.Read(p)
	b.offset += int64(n)
	last := err == io.EOF || n > 0 && b.offset == b.req.ContentLength
	if !last || !b.withholds.Load() {
		return n, err
	}
	ctx := b.req.Context()
	if await(ctx.Done(), disconnectGrace) {
		return 0, context.Cause(ctx)
	}
	b.withholds.Store(false)
	return n, err
}

func (b *streamedBody) Close() error { return b.source.Close() }
