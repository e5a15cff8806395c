package combinations

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/http"
	"testing/iotest"
	"time"

	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

// baseKind says what is between the library's transport and net/http's.
type baseKind string

const (
	plainBase   baseKind = ""
	wrappedBase baseKind = "wrapped" // a wrapper that adds the call's private text to errors
	signingBase baseKind = "signing" // a wrapper that reads a copy of the request's body
	opaqueBase  baseKind = "opaque"  // a function, so that the library cannot see the transport
	tracedBase  baseKind = "traced"  // the wrapper of package otel, if the world has telemetry
	stackedBase baseKind = "stacked" // a second transport of the library

	followingBase baseKind = "following" // a wrapper that makes a further request after a failure
)

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (c *client) openTransport() {
	t := failoverhttp.NewTransport(c.group, c.newBase()).Only(c.name)
	c.configureTransport(t)
	c.http = &http.Client{Transport: t}
}

func (c *client) openPerHost(d dice) {
	c.config.Endpoints = nil
	c.perHost = must(failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
		Base:        c.newBase(),
		Default:     c.config,
		MaxHosts:    maybe(d, .5, 1, 2),
		IdleTimeout: maybe(d, .5, time.Second),
		Configure:   func(_ string, t *failoverhttp.Transport) { c.configureTransport(t) },
	}))
	c.http = &http.Client{Transport: c.perHost}
	c.onClose(func() { c.perHost.Close() })
}

func (c *client) configureTransport(t *failoverhttp.Transport) {
	t.Resume = c.resume
	t.StallTimeout = c.stall
	t.DrainBytes = c.drainBytes
	t.DrainTimeout = c.drainTime
	t.Route = func(r *http.Request) string { return routeOf(r.Context()) }
	if c.peeks {
		t.RetryResponse = peekAndRetry
	}
}

// peekAndRetry is a RetryResponse that reads the beginning of an error page, and puts it back.
func peekAndRetry(resp *http.Response) bool {
	if resp.StatusCode < http.StatusInternalServerError {
		return resp.StatusCode == http.StatusTooManyRequests
	}
	first := make([]byte, 16)
	n, err := resp.Body.Read(first)
	var rest io.Reader = resp.Body
	if err != nil {
		rest = iotest.ErrReader(err)
	}
	resp.Body = struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(first[:n]), rest), resp.Body}
	return true
}

func (c *client) newBase() http.RoundTripper {
	w := c.w
	t := &http.Transport{
		DialContext:           func(ctx context.Context, _, addr string) (net.Conn, error) { return w.dial(ctx, addr) },
		MaxConnsPerHost:       c.maxConns,
		IdleConnTimeout:       90 * time.Second,
		ExpectContinueTimeout: time.Second,
		Protocols:             new(http.Protocols),
	}
	t.Protocols.SetUnencryptedHTTP2(c.entry == http2)
	t.Protocols.SetHTTP1(c.entry != http2)
	switch c.base {
	case wrappedBase:
		return failoverhttp.Wrap(t, w.annotateErrors)
	case signingBase:
		return failoverhttp.Wrap(t, w.readBodies)
	case followingBase:
		return failoverhttp.Wrap(t, followFailures)
	case opaqueBase:
		return roundTripper(t.RoundTrip)
	case tracedBase:
		if c.r.telemetry != nil {
			return c.r.telemetry.Inject(t)
		}
	case stackedBase:
		return must(failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: t}))
	}
	return t
}

func (w *world) annotateErrors(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		resp, err := next.RoundTrip(r)
		if err != nil && !isHealthCheck(r) {
			err = w.findCall(r.Header.Get(callHeader)).fail(err)
		}
		return resp, err
	})
}

// followFailures looks up each server error at a host that refuses connections. It thus returns the
// error of a request that was never sent, for one that may have run.
func followFailures(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		resp, err := next.RoundTrip(r)
		if err != nil || resp.StatusCode < http.StatusInternalServerError {
			return resp, err
		}
		resp.Body.Close()
		return next.RoundTrip(must(http.NewRequestWithContext(r.Context(), http.MethodGet, "http://"+refusingAddr, nil)))
	})
}

func (w *world) readBodies(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) {
		if r.GetBody != nil {
			w.findCall(r.Header.Get(callHeader)).checkCopyOfBody(r)
		}
		return next.RoundTrip(r)
	})
}

func (x *call) checkCopyOfBody(r *http.Request) {
	if x.rewinds {
		return // Reading the copy would consume the request's own body.
	}
	body, err := r.GetBody()
	if err != nil {
		return
	}
	defer body.Close()
	x.checkRequest(io.ReadAll(body))
}
