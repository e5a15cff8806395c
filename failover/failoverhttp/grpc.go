package failoverhttp

import (
	"fmt"
	"io"
	"net/http"
	"strings"

	"github.com/murmuration-go/murmuration/internal/attempts/httpheader"
)

// Clients such as connect-go's send calls by gRPC's own protocol through a Transport. Their responses have HTTP status 200
// also if the call has failed. How it has ended stands in grpc-status: in the header if there is no body, and otherwise
// in the trailer behind it. Most calls that fail have an empty body, so that the trailer arrives together with the header.

const grpcStatus = "Grpc-Status"

func isGRPC(resp *http.Response) bool {
	t := resp.Header["Content-Type"]
	return len(t) > 0 && strings.HasPrefix(t[0], "application/grpc")
}

// asHTTP returns the HTTP status that means the same as a grpc-status to the group. The failures are those of failovergrpc.
func asHTTP(status string) int {
	switch status {
	case "", "0":
		return http.StatusOK
	case "2", "13", "15": // UNKNOWN, INTERNAL, DATA_LOSS
		return http.StatusInternalServerError
	case "4": // DEADLINE_EXCEEDED
		return http.StatusGatewayTimeout
	case "8": // RESOURCE_EXHAUSTED
		return http.StatusTooManyRequests
	case "14": // UNAVAILABLE
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}

// statusOfGRPC returns the grpc-status of a response, or nothing if its body has something in it, or has not begun after
// drainGrace, as in a stream without news. If such a call fails in the end, the group is told then.
func (a *attempt) statusOfGRPC(resp *http.Response) string {
	if status := resp.Header.Get(grpcStatus); status != "" || resp.Body == http.NoBody {
		return status
	}
	b := &grpcBody{ReadCloser: resp.Body, trailer: &resp.Trailer, web: framesOf(resp), begun: make(chan struct{})}
	resp.Body = b
	go b.begin()
	if await(b.begun, drainGrace) && (b.web == nil && len(b.ahead) == 0 && b.err == io.EOF || b.web != nil && b.status() != "") {
		return b.status()
	}
	x, endpoint := a.exchange, a.endpoint
	b.failed = func(err error) { x.broke(endpoint, err) }
	return ""
}

// grpcBody is the body of a response whose trailer says how the call has ended.
type grpcBody struct {
	io.ReadCloser
	trailer *http.Header
	web     *frames     // has the trailer instead, if that is part of the body
	failed  func(error) // is told if the call has failed; nil if that is known

	begun chan struct{} // closed by begin, whose results are below; nil once they are used up
	ahead []byte
	err   error
	first [1]byte // is all of ahead, but for gRPC-Web
}

// begin reads until it is known whether a message comes first, or the trailer.
func (b *grpcBody) begin() {
	defer close(b.begun)
	var n int
	if b.web == nil {
		n, b.err = b.read(b.first[:])
		b.ahead = b.first[:n]
		return
	}
	for part := make([]byte, 512); b.err == nil && !b.web.known() && len(b.ahead) < webLongest; {
		n, b.err = b.read(part)
		b.ahead = append(b.ahead, part[:n]...)
	}
}

func (b *grpcBody) read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if b.web != nil {
		b.web.follow(p[:n])
	}
	return n, err
}

// status returns the grpc-status in the trailer, or nothing.
func (b *grpcBody) status() string {
	if b.web != nil {
		return b.web.status()
	}
	return b.trailer.Get(grpcStatus)
}

func (b *grpcBody) Read(p []byte) (n int, err error) {
	switch {
	case b.begun == nil:
		n, err = b.read(p)
	case len(p) == 0:
		return 0, nil
	default:
		<-b.begun
		n = copy(p, b.ahead)
		if b.ahead = b.ahead[n:]; len(b.ahead) == 0 {
			b.begun, err = nil, b.err
		}
	}
	if err == io.EOF {
		delete(*b.trailer, httpheader.Because) // see takeBecause
	}
	if err == io.EOF && b.failed != nil {
		if status := b.status(); isFailure(asHTTP(status)) {
			b.failed(fmt.Errorf("gRPC status %s", status))
		}
		b.failed = nil
	}
	return n, err
}
