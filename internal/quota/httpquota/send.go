// Package httpquota charges HTTP requests to rate limiters, for packages quotahttp and failoverhttp.
package httpquota

import (
	"context"
	"io"
	"net/http"
	"slices"

	"github.com/murmuration-go/murmuration/internal/attempts"
	"github.com/murmuration-go/murmuration/internal/quota/acquire"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// Send sends a request with base once the limiters have admitted it, and reports the response to them.
func Send(base http.RoundTripper, req *http.Request, limiters []*quota.Limiter) (*http.Response, error) {
	if len(limiters) == 0 {
		return base.RoundTrip(req)
	}
	receipt, limiters := withReceipt(req, limiters)
	defer receipt.used.Store(true) // it lives on in Response.Request, which the caller may send again
	req = &receipt.request
	if len(limiters) == 0 {
		return base.RoundTrip(req)
	}
	call, err := begin(req.Context(), limiters)
	if err != nil {
		if req.Body != nil {
			_ = req.Body.Close()
		}
		return nil, err
	}
	if call == nil { // all limiters are nil
		return base.RoundTrip(req)
	}
	defer call.End() // also if the base panics
	resp, err := base.RoundTrip(req)
	if attempts.NoConnection(err) {
		call.Cancel()
	}
	if err != nil || resp == nil { // the http.Client reports a base that returns neither
		return resp, err
	}
	Report(call, resp.StatusCode, resp)
	if resp.Body == nil || resp.Body == http.NoBody { // the caller need not close such a body
		return resp, nil
	}
	if end := Keep(call, req, resp); end != nil {
		resp.Body = withEnd(resp.Body, end)
	}
	return resp, nil
}

// begin is like acquire.Begin, but leaves the waiting to an enclosing group, if there is one.
func begin(ctx context.Context, limiters []*quota.Limiter) (acquire.Ticket, error) {
	if b, ok := ctx.Value(acquire.AcquirerKey{}).(acquire.Acquirer); ok {
		ticket, err := b.Begin(ctx, limiters, sameCost)
		if ticket != nil || err != nil {
			return ticket, err
		}
	}
	_, ticket, err := acquire.Begin(ctx, limiters)
	return ticket, err
}

// body calls end when it has been read to its end, or closed.
type body struct {
	io.ReadCloser
	end func()
}

func withEnd(inner io.ReadCloser, end func()) io.ReadCloser {
	b := &body{inner, end}
	if w, ok := inner.(io.Writer); ok { // an upgraded connection
		return struct {
			*body
			io.Writer
		}{b, w}
	}
	return b
}

func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err != nil {
		b.end()
	}
	return n, err
}

func (b *body) Close() error {
	defer b.end()
	return b.ReadCloser.Close()
}

// sameCost reports whether calls with two contexts have the same expected cost in all quotas.
func sameCost(a, b context.Context, all []*quota.Limiter) bool {
	return !slices.ContainsFunc(all, func(l *quota.Limiter) bool { return l != nil && l.Expected(a) != l.Expected(b) })
}
