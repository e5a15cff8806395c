package failoverhttp

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/access"
	"github.com/murmuration-go/murmuration/internal/attempts"
)

const (
	// overlapBytes are fetched again and compared, because an ETag identifies content only at one server.
	overlapBytes = 1 << 10

	// A download ends after maxShortResumptions in a row that each deliver less than minProgressBytes.
	maxShortResumptions = 3
	minProgressBytes    = 64 << 10
)

// download is a response body that continues with a new call if it breaks; see Transport.Resume.
type download struct {
	via     http.RoundTripper
	group   *failover.Group
	req     *http.Request
	content representation
	unfit   error // why it cannot be resumed; usually nil

	ctx    context.Context // of the continuations
	cancel context.CancelFunc

	// Only Read uses these.
	offset, resumedAt int64
	tail              []byte // the last overlapBytes before offset
	resumptions       int    // since the last progress
	endpoint          string // that of part; empty outside the group
	broken            error  // the error of part, which the next Read handles
	err               error  // the final error
	callFailed        bool   // no endpoint has served the last continuation, which the group has counted

	mu   sync.Mutex // guards writes of part against Close
	part io.ReadCloser
}

// makeResumable replaces the body of resp if that is a download.
func (t *Transport) makeResumable(req *http.Request, resp *http.Response) {
	if cmp.Or(req.Method, http.MethodGet) != http.MethodGet || hasHeader(req, "Range") {
		return
	}
	if resp == nil || resp.StatusCode != http.StatusOK || resp.ContentLength == 0 {
		return
	}
	d := &download{via: t, group: t.groupFor(req), req: req.Clone(req.Context()), part: http.NoBody}
	d.content, d.unfit = representationOf(req, resp)
	d.ctx, d.cancel = context.WithCancel(req.Context())
	d.use(resp.Body)
	resp.Body = d
}

// resumeVia sets the transport for the continuations, if resp is a download.
func resumeVia(via http.RoundTripper, resp *http.Response) {
	if d, ok := resp.Body.(*download); ok {
		d.via = via
	}
}

// use makes body the current part.
func (d *download) use(body io.ReadCloser) {
	if b, ok := body.(*responseBody); ok {
		b.resumable = d.unfit == nil
		d.endpoint = b.endpoint
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.part = body
}

func (d *download) Read(p []byte) (int, error) {
	for d.err == nil {
		if d.broken != nil {
			d.err = d.repair()
			continue
		}
		n := d.readPart(p)
		if n > 0 || d.broken == nil {
			return n, nil
		}
	}
	d.cancel()
	return 0, d.err
}

// readPart reads from the current part, and leaves its error in d.broken.
func (d *download) readPart(p []byte) (n int) {
	n, d.broken = d.part.Read(p)
	if d.unfit != nil {
		return n
	}
	d.offset += int64(n)
	d.tail = append(d.tail, p[max(n-overlapBytes, 0):n]...)
	d.tail = slices.Delete(d.tail, 0, max(len(d.tail)-overlapBytes, 0))
	switch {
	case d.offset > d.content.length:
		d.broken = errors.New("failoverhttp: the continuation of the download is longer than its range")
		d.err = d.broken
		return 0
	case d.broken == io.EOF && d.offset < d.content.length:
		d.broken = io.ErrUnexpectedEOF
	}
	return n
}

// repair replaces the part that has ended, or returns the final error.
func (d *download) repair() error {
	cause := d.broken
	if cause == io.EOF || d.ctx.Err() != nil || isClosed(d.req.Cancel) {
		return cause
	}
	reason := d.unfit
	if reason == nil {
		reason = d.resume()
	}
	if reason == nil {
		return nil
	}
	err := fmt.Errorf("%w (failoverhttp: the download cannot be resumed: %w)", cause, withoutEOF{reason})
	if d.unfit == nil && !d.callFailed { // So far only the attempt has counted as failed.
		d.group.Report(d.endpoint, attempts.Mark{NoFault: true, Expired: true}.On(err))
	}
	return err
}

// withoutEOF matches everything that its error matches, except for io.EOF. A request fails with
// io.EOF if the peer hangs up, and a reader would take that for the end of a complete body.
type withoutEOF struct{ err error }

func (e withoutEOF) Error() string        { return e.err.Error() }
func (e withoutEOF) Is(target error) bool { return target != io.EOF && errors.Is(e.err, target) }
func (e withoutEOF) As(target any) bool   { return errors.As(e.err, target) }

// resume continues at another endpoint if possible. That one may lack the content, and the endpoint of
// the last part is then asked too.
func (d *download) resume() error {
	_ = d.part.Close()
	if d.offset-d.resumedAt >= minProgressBytes {
		d.resumptions = 0
	}
	if d.resumptions == maxShortResumptions {
		return errors.New("it keeps breaking without progress")
	}
	d.resumptions++
	d.resumedAt = d.offset
	last := d.endpoint
	err := d.continueAt(&attempts.Hint{Group: d.group, Endpoint: last, Avoid: true})
	if err != nil && !d.callFailed && access.To(d.group).HasSeveralEndpoints() {
		return d.continueAt(&attempts.Hint{Group: d.group, Endpoint: last})
	}
	return err
}

// continueAt requests and validates the next part.
func (d *download) continueAt(hint *attempts.Hint) error {
	from := d.offset - int64(len(d.tail))
	ctx := attempts.With(d.ctx, func(t *attempts.Terms) { t.Hint = hint })
	resp, err := d.via.RoundTrip(d.content.request(ctx, d.req, from))
	d.callFailed = err != nil || isTransient(resp.StatusCode)
	if err != nil {
		return err
	}
	err = d.content.check(resp, from)
	if err == nil {
		d.use(resp.Body)
		err = cmp.Or(d.checkOverlap(), d.ctx.Err()) // Close may have missed this part.
	}
	if err != nil {
		_ = resp.Body.Close()
	}
	return err
}

// checkOverlap reads the bytes that the caller already has from a new part, and compares them.
func (d *download) checkOverlap() error {
	again := make([]byte, len(d.tail))
	_, d.broken = io.ReadFull(d.part, again)
	if d.broken == io.EOF {
		d.broken = io.ErrUnexpectedEOF
	}
	if d.broken == nil && !bytes.Equal(again, d.tail) {
		return errors.New("the content differs although its ETag is the same")
	}
	return nil
}

// Close closes the body, and ends a continuation that is in progress.
func (d *download) Close() error {
	d.cancel()
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.part.Close()
}
