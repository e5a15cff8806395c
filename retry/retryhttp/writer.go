package retryhttp

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/attempts/middleware"
	"github.com/murmuration-go/murmuration/internal/model/causechain"
	"github.com/murmuration-go/murmuration/retry"
)

// writer adds the headers Retry, Fault and Because when the handler writes a status that needs them. A handler that
// writes no status sends 200, which never needs them. The writer also notes when the answer begins.
type writer struct {
	http.ResponseWriter
	ctx      context.Context //nolint:containedctx // the request's; the writer lasts no longer
	patience *patience       // of the client; nil if it has told none
	internal bool            // the client may know the names of services
}

func (w *writer) WriteHeader(status int) {
	if status >= 500 || status == http.StatusTooManyRequests {
		w.fails(status)
	}
	if status >= 200 || status == http.StatusSwitchingProtocols { // all others only announce the answer
		w.begins()
	}
	w.ResponseWriter.WriteHeader(status)
}

// fails tells the client why the request fails.
func (w *writer) fails(status int) {
	h := w.Header()
	if retry.Discouraged(w.ctx) {
		h.Set(Retry, httpheader.No)
	}
	lies, word := middleware.End(w.ctx, true)
	if lies && status >= 500 {
		h.Set(Fault, httpheader.Below)
		if attempts.Of(w.ctx).Request().Postponed() {
			h.Add(Retry, httpheader.Later)
		}
	}
	delete(h, Because)                                                              // a proxy may have copied it
	if w.internal && word != "" && (word != causechain.Own || w.ctx.Err() == nil) { // a call may still be under way
		h.Set(Because, word)
	}
}

// begins notes that the answer begins.
func (w *writer) begins() {
	if w.patience != nil {
		w.patience.tell(w.ctx, w.Header())
		w.patience.answers()
	}
}

func (w *writer) Write(b []byte) (int, error) {
	w.begins()
	return w.ResponseWriter.Write(b)
}

// Unwrap returns what is behind the writer, for http.ResponseController.
func (w *writer) Unwrap() http.ResponseWriter { return &behind{w.ResponseWriter, w.patience} }

// behind notices when a connection is taken over although a middleware hides that the server's writer can do that.
type behind struct {
	http.ResponseWriter
	patience *patience
}

func (b *behind) Unwrap() http.ResponseWriter { return b.ResponseWriter }

// Hijack implements http.Hijacker.
func (b *behind) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	b.patience.answers()
	return http.NewResponseController(b.ResponseWriter).Hijack()
}

// ReadFrom lets the server's writer send files its own way (sendfile), if it has one.
func (w *writer) ReadFrom(r io.Reader) (int64, error) {
	w.begins()
	return io.Copy(w.ResponseWriter, r)
}

func (w *writer) WriteString(s string) (int, error) {
	w.begins()
	return io.WriteString(w.ResponseWriter, s)
}

// FlushError is what an http.ResponseController calls. Every writer has it, since the server's may be able to flush
// although a middleware between them hides that.
func (w *writer) FlushError() error {
	w.begins()
	return http.NewResponseController(w.ResponseWriter).Flush()
}

// These writers add what only some servers can do. Handlers find out by type assertion, and some
// tell HTTP/1.1 from HTTP/2 by it, so a writer must not have more methods than the server's.
type (
	flusher  struct{ writer }
	hijacker struct {
		writer
		hijack
	}
	http1 struct {
		flusher
		hijack
	}
	http2 struct {
		flusher
		http.Pusher
	}
)

// hijack takes over a connection, which is then the handler's for as long as it likes.
type hijack struct {
	inner    http.Hijacker
	patience *patience
}

func (h hijack) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	h.patience.answers()
	return h.inner.Hijack()
}

func (w *flusher) Flush() { _ = w.FlushError() }

func wrap(ctx context.Context, client *patience, w http.ResponseWriter, internal bool) http.ResponseWriter {
	own := writer{w, ctx, client, internal}
	_, flushes := w.(http.Flusher)
	h, hijacks := w.(http.Hijacker)
	p, pushes := w.(http.Pusher)
	switch {
	case flushes && hijacks:
		return &http1{flusher{own}, hijack{h, client}}
	case flushes && pushes:
		return &http2{flusher{own}, p}
	case flushes:
		return &flusher{own}
	case hijacks:
		return &hijacker{own, hijack{h, client}}
	}
	return &writer{w, ctx, client, internal} // &own would allocate own in the other cases too
}
