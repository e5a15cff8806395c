package combinations

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const (
	callHeader = "Call" // the id of the call, in requests and responses
	sizeHeader = "Size" // the length of the response's whole body
	pageHeader = "Page" // marks an error page, unlike the 504 by which the middleware replaces a success
)

var errLeft = errors.New("the caller has stopped reading")

func (c *client) sendHTTP(ctx context.Context, x *call, d dice) error {
	resp, err := c.http.Do(c.newRequest(ctx, x, d))
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	for name := range resp.Trailer { // A proxy reads the announced trailer before the body.
		resp.Header.Add("Announced", name)
	}
	if resp.StatusCode == http.StatusTemporaryRedirect {
		return errUnavailable // The client cannot follow it without a GetBody.
	}
	if resp.StatusCode == http.StatusGatewayTimeout && resp.Header.Get(pageHeader) == "" {
		return errUnavailable // The middleware has responded.
	}
	if got := resp.Header.Get(callHeader); got != fmt.Sprint(x.id) {
		c.w.violate("response", "%v has received the response to call %q, with status %d", x, got, resp.StatusCode)
	}

	if resp.StatusCode == http.StatusOK && resp.Header.Get(sizeHeader) == "" {
		return nil // The handler has stopped silently, which the caller cannot tell from a success.
	}

	size, _ := strconv.Atoi(resp.Header.Get(sizeHeader))
	want := x.errorPage(size)
	if resp.StatusCode == http.StatusOK {
		want = content(x.id, responseTag, size)
	}
	got, err := x.readBody(ctx, d, resp.Body, size)
	if !isIntact(got, want, err) {
		c.w.violate("response", "%v: status %d with %d of %d bytes, or wrong ones, and the error %v", x, resp.StatusCode, len(got), size, err)
	}
	if err != nil {
		return err
	}
	if x.kind == duplex {
		return x.checkTrailer(resp.Trailer)
	}
	if resp.StatusCode != http.StatusOK {
		return errUnavailable
	}
	return nil
}

// readBody reads a response in one of the ways that callers do.
func (x *call) readBody(ctx context.Context, d dice, body io.ReadCloser, size int) ([]byte, error) {
	if !x.mayLeave() {
		return io.ReadAll(body)
	}
	if x.interrupts {
		timer := time.AfterFunc(pick(d, 0, 5*ms, 20*ms), func() { body.Close() })
		defer timer.Stop()
		got, err := io.ReadAll(body)
		return got, errors.Join(err, errLeft)
	}
	switch d.IntN(12) {
	case 0: // It reads only a part.
		got, err := io.ReadAll(io.LimitReader(body, int64(d.IntN(size+1))))
		return got, errors.Join(err, errLeft)
	case 1: // It begins late.
		sleep(ctx, 300*ms)
	}
	return io.ReadAll(body)
}

// checkTrailer returns an error if the trailer's status is not OK.
func (x *call) checkTrailer(trailer http.Header) error {
	if trailer.Get("Grpc-Message") != x.privateText() {
		x.service.w.violate("response", "%v has the trailer %v", x, trailer)
	}
	if trailer.Get("Grpc-Status") != "0" {
		return errUnavailable
	}
	return nil
}

func (c *client) newRequest(ctx context.Context, x *call, d dice) *http.Request {
	url := "http://" + c.name + "/x"
	if c.entry == perHost {
		url = "http://" + pick(d, c.servers...).addr + "/x"
	}
	var req *http.Request
	if x.upload == 0 {
		req = must(http.NewRequestWithContext(ctx, http.MethodGet, url, nil))
	} else {
		req = must(http.NewRequestWithContext(ctx, http.MethodPost, url, bytes.NewReader(x.request())))
		if d.chance(.6) {
			x.streamBody(req, d)
		}
	}
	req.Header.Set(callHeader, fmt.Sprint(x.id))
	keyHeader := pick(d, "Idempotency-Key", "X-Idempotency-Key")
	if x.kind == keyedWrite {
		req.Header.Set(keyHeader, fmt.Sprint(x.id))
	}
	if x.mark == emptyKey {
		req.Header.Set(keyHeader, "")
	}
	return req
}

// streamBody replaces the request's body with one that net/http cannot recognize.
func (x *call) streamBody(req *http.Request, d dice) {
	data, delay := x.request(), pick(d, 0, 0, 10*ms)
	pause := func() { sleep(req.Context(), delay) }
	shared := &pacedReader{data: data, pause: pause}
	open := func() *upload {
		if x.rewinds {
			shared.rewind()
			return &upload{Reader: shared}
		}
		return &upload{Reader: &pacedReader{data: data, pause: pause}}
	}
	first := open()
	x.service.w.uploads.Store(x, first)
	req.Body = first
	req.GetBody = nil
	if d.chance(.8) {
		req.GetBody = func() (io.ReadCloser, error) { return open(), nil }
	}
	req.ContentLength = maybe(d, .5, req.ContentLength)
	if d.chance(.1) {
		req.Header.Set("Expect", "100-continue")
	}
}

// An upload is a request's body that notes whether it has been closed.
type upload struct {
	io.Reader
	closed atomic.Bool
}

func (u *upload) Close() error {
	u.closed.Store(true)
	return nil
}

// A pacedReader delivers its data in parts of 16 KiB, and pauses before each of the first four.
type pacedReader struct {
	data  []byte
	pause func()

	mu     sync.Mutex // It is not held during a pause, which would stop virtual time.
	offset int
}

func (r *pacedReader) rewind() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.offset = 0
}

func (r *pacedReader) mustPause() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.offset < min(len(r.data), 64<<10)
}

func (r *pacedReader) Read(b []byte) (int, error) {
	if r.mustPause() {
		r.pause()
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.offset == len(r.data) {
		return 0, io.EOF
	}
	n := copy(b[:min(len(b), 16<<10)], r.data[r.offset:])
	r.offset += n
	return n, nil
}
