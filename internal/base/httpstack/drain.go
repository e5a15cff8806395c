package httpstack

import (
	"io"
	"net/http"
)

// maxDrainedBytes is the greatest ContentLength of a response whose body net/http drains after Close.
const maxDrainedBytes = 256 << 10

// CloseWithoutDrain closes body, which is the body of resp or wraps it. With HTTP/1 the connection is
// closed at once, which ends a pending Read. No other goroutine may use resp.ContentLength meanwhile.
//
// After a plain Close, net/http drains the body for 50 ms to save the connection. If a Read is
// pending, that drain waits for a mutex, which stops the clock of testing/synctest for good. net/http
// skips the drain if the response is too long at the time of Close, so resp claims that for a moment.
// Cancelling the request would work too, but every request would then need a context of its own, and
// a wrapper may still need that context in its Close method.
func CloseWithoutDrain(resp *http.Response, body io.Closer) error {
	if resp.ProtoMajor > 1 || SkipsDrain(resp) {
		return body.Close()
	}
	length := resp.ContentLength
	defer func() { resp.ContentLength = length }()
	resp.ContentLength = maxDrainedBytes + 1
	return body.Close()
}

// SkipsDrain reports whether closing the body of resp skips the drain. net/http sees only the
// response that it has returned, so the body of a copy must pass that on with CloseWithoutDrain.
func SkipsDrain(resp *http.Response) bool { return resp.ContentLength > maxDrainedBytes }
