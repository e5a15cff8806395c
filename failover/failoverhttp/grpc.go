package failoverhttp

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/upstream/evidence"
)

// Clients such as connect-go send gRPC calls through a Transport. Their responses have HTTP status
// 200 even if the call has failed. The result is in grpc-status: in the header if there is no body,
// and otherwise in the trailer. Most failed calls have an empty body, so the trailer arrives
// together with the header. The streams of Connect have the same results under other names.

const grpcStatus = "Grpc-Status"

// usesGRPCStatus reports whether a request or a response belongs to gRPC, gRPC-Web or a stream of Connect.
func usesGRPCStatus(h http.Header) bool {
	t := h["Content-Type"]
	return len(t) > 0 && (strings.HasPrefix(t[0], "application/grpc") || strings.HasPrefix(t[0], connectStreamType))
}

// asHTTP returns the HTTP status that the group treats like the given grpc-status. The same codes
// count as failures as in failovergrpc.
func asHTTP(status string) int {
	switch status {
	case "", "0":
		return http.StatusOK
	case "2", "13", "15": // UNKNOWN, INTERNAL, DATA_LOSS
		return http.StatusInternalServerError
	case "4": // DEADLINE_EXCEEDED
		return http.StatusGatewayTimeout
	case "5": // NOT_FOUND
		return http.StatusNotFound
	case "7": // PERMISSION_DENIED
		return http.StatusForbidden
	case "8": // RESOURCE_EXHAUSTED
		return http.StatusTooManyRequests
	case "14": // UNAVAILABLE
		return http.StatusServiceUnavailable
	case "16": // UNAUTHENTICATED
		return http.StatusUnauthorized
	}
	return http.StatusBadRequest
}

// detectGRPC sets a.grpc, and returns the response that takes the place of resp.
func (a *attempt) detectGRPC(resp *http.Response) *http.Response {
	a.grpc = resp.StatusCode == http.StatusOK && usesGRPCStatus(resp.Header)
	if !a.grpc {
		return resp
	}
	return withGRPCBody(resp)
}

// withGRPCBody returns a gRPC response, or a copy with a grpcBody if its result is still to come. net/http
// writes the trailer of resp when a read reaches the end of the body. That can happen in the background,
// while the transport or the caller is looking at the copy.
func withGRPCBody(resp *http.Response) *http.Response {
	if resp.Header.Get(grpcStatus) != "" || resp.Body == http.NoBody {
		return resp
	}
	b := &grpcBody{
		ReadCloser: resp.Body, source: resp, copied: *resp,
		frames: newFrameParser(resp.Header.Get("Content-Type")), peeked: make(chan struct{}),
	}
	b.copied.Trailer = resp.Trailer.Clone()
	b.copied.Body = b
	return &b.copied
}

// statusOfGRPC returns the grpc-status of a result of withGRPCBody. It returns "" if the body has a
// message, or if nothing arrives within drainGrace, as on an idle stream. If such a call fails later, the
// failure is reported to the group then.
func (a *attempt) statusOfGRPC(resp *http.Response) string {
	b, inBody := resp.Body.(*grpcBody)
	if !inBody {
		return resp.Header.Get(grpcStatus)
	}
	b.peeking.Store(true)
	go b.peek()
	peeked := await(b.peeked, drainGrace)
	if peeked && b.peekedTrailer() {
		if b.err == io.EOF {
			b.takeTrailer()
		}
		return b.status()
	}
	x, endpoint := a.exchange, a.endpoint
	began := clock.Now()
	b.failed = func(err error) {
		if clock.Now()-began >= evidence.RoutineCutAfter { // Earlier statuses count one by one.
			err = attempts.Mark{LostConnAt: began, Watch: true}.On(err)
		}
		x.reportBrokenBody(endpoint, err)
	}
	return ""
}

// grpcBody is the body of a response whose trailer has the result of the call.
type grpcBody struct {
	io.ReadCloser
	source *http.Response // the response of the base
	copied http.Response  // the response for the caller
	frames *frameParser   // nil unless the trailer is part of the body
	failed func(error)    // is called if the call fails; nil once the result is known

	hasTrailer bool        // copied has got the trailer of source
	peeking    atomic.Bool // peek has begun, and not returned

	peeked chan struct{} // closed when peek has set ahead and err; nil once Read has consumed them
	ahead  []byte
	err    error
	first  [1]byte // backs ahead if frames is nil
}

// peek reads until it is known whether a message or the trailer comes first.
func (b *grpcBody) peek() {
	defer close(b.peeked)
	defer b.peeking.Store(false)
	var n int
	if b.frames == nil {
		n, b.err = b.read(b.first[:])
		b.ahead = b.first[:n]
		return
	}
	part := make([]byte, 512)
	for b.err == nil && !b.frames.known() && len(b.ahead) < maxTrailerBytes {
		n, b.err = b.read(part)
		b.ahead = append(b.ahead, part[:n]...)
	}
}

// peekedTrailer reports whether peek has found the call's result before any message. After a message
// the call must not be repeated, however soon the result follows.
func (b *grpcBody) peekedTrailer() bool {
	if b.frames != nil {
		return !b.frames.sawMessage && b.status() != ""
	}
	return len(b.ahead) == 0 && b.err == io.EOF
}

func (b *grpcBody) read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.frames != nil {
		b.frames.feed(p[:n])
	}
	return n, err
}

// takeTrailer copies the trailer of the source, which has been read to its end. It does so only once, because
// the caller may then edit the copy.
func (b *grpcBody) takeTrailer() {
	if b.hasTrailer {
		return
	}
	b.hasTrailer = true
	copyTrailer(&b.copied, b.source)
}

// status returns the grpc-status in the trailer, or "".
func (b *grpcBody) status() string {
	if b.frames != nil {
		return b.frames.status()
	}
	return b.source.Trailer.Get(grpcStatus)
}

// hasExpired reports whether a stream with frames has delivered messages until its time was up, which is
// how many watches end.
func (b *grpcBody) hasExpired(status string) bool {
	return b.frames != nil && b.frames.sawMessage && asHTTP(status) == http.StatusGatewayTimeout
}

func (b *grpcBody) Read(p []byte) (n int, err error) {
	switch {
	case b.peeked == nil:
		n, err = b.read(p)
	case len(p) == 0:
		return 0, nil
	default:
		<-b.peeked
		n = copy(p, b.ahead)
		b.ahead = b.ahead[n:]
		if len(b.ahead) == 0 {
			b.peeked, err = nil, b.err
		}
	}
	if err == io.EOF {
		b.takeTrailer()
		delete(b.copied.Trailer, httpheader.Because) // see takeCauseChain
	}
	if err == io.EOF && b.failed != nil {
		if status := b.status(); isFailure(asHTTP(status)) && !b.hasExpired(status) {
			b.failed(fmt.Errorf("the stream has failed with gRPC status %s", status))
		}
		b.failed = nil
	}
	return n, err
}

// Close closes the body, and ends a read by peek.
func (b *grpcBody) Close() error {
	if b.peeking.Load() {
		return httpstack.CloseWithoutDrain(b.source, b.ReadCloser)
	}
	return closeSource(&b.copied, b.source, b.ReadCloser)
}
