package failoverhttp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/httpstack"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
)

// HealthCheck returns a health check that sends GET for a path, and passes if the status is 2xx. It
// follows no redirect.
//
//	failover.Config{Endpoints: endpoints, HealthCheck: failoverhttp.HealthCheck("/healthz")}
//
// The path may have a query. For the endpoint https://a.example/v1, "/healthz" means
// https://a.example/healthz, and "healthz" means https://a.example/v1/healthz.
//
// The check uses the base of the group's newest Transport, with its TLS settings and credentials,
// so it begins after NewTransport. An endpoint whose URL is empty or has no scheme is checked only
// after the first request, which supplies what is missing. PreserveHost also applies from then on.
func HealthCheck(path string) failover.HealthCheck {
	return failover.HealthCheck{Check: func(ctx context.Context, e failover.Endpoint) error {
		return checker.Request{Endpoint: startup.Endpoint{Name: e.Name, URL: e.URL, Host: e.Host}, Resource: path}.Send(ctx)
	}}
}

// These limit how much of the response to a check is read so that its connection can be reused.
const (
	maxCheckBody     = 64 << 10
	checkBodyTimeout = 50 * time.Millisecond
)

// requestOrigin is the scheme and the host of a request's URL.
type requestOrigin struct{ scheme, host string }

// noteOrigin remembers the origin of the first request.
func (t *Transport) noteOrigin(u *url.URL) {
	if t.firstOrigin.Load() == nil && u != nil {
		t.firstOrigin.Store(&requestOrigin{strings.Clone(u.Scheme), strings.Clone(u.Host)})
	}
}

// sendCheck implements checker.Transport.
func (t *Transport) sendCheck(ctx context.Context, r checker.Request) error {
	if r.GRPC {
		return checker.ErrNoTransport
	}
	e := &failover.Endpoint{Name: r.Endpoint.Name, URL: r.Endpoint.URL, Host: r.Endpoint.Host}
	req, err := t.checkRequest(e, r.Resource)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	httpstack.Tag(req, httpstack.HealthCheckTag)
	resp, err := t.roundTripCheck(ctx, e, req)
	if errors.Is(err, errNoServerName) {
		resp, err = t.roundTripCheck(ctx, e, req)
	}
	if err != nil {
		return err
	}
	if resp.Body != nil {
		defer time.AfterFunc(checkBodyTimeout, cancel).Stop()
		_, _ = io.CopyN(io.Discard, resp.Body, maxCheckBody)
		_ = resp.Body.Close()
	}
	if resp.StatusCode/100 != 2 {
		return fmt.Errorf("GET %s returned status %d", req.URL.EscapedPath(), resp.StatusCode)
	}
	return nil
}

// checkRequest returns the request that checks a path at an endpoint.
func (t *Transport) checkRequest(e *failover.Endpoint, path string) (*http.Request, error) {
	ref, err := checker.ParsePath(path)
	if err != nil {
		return nil, fmt.Errorf("failoverhttp: the path of the health check is invalid: %w", err)
	}
	base, req := t.parsed(e), &http.Request{Method: http.MethodGet, URL: new(*ref), Header: http.Header{"User-Agent": {"murmuration-health-check"}}}
	switch first := t.firstOrigin.Load(); {
	case first != nil:
		req.URL.Scheme, req.URL.Host = first.scheme, first.host
		req.URL, req.Host, err = t.target(req, e, base, new(url.URL))
	case e.URL == "" || base.secure != nil: // a guess might send credentials without TLS
		err = healthcheck.ErrCannotRun
	case base.problem != "":
		err = t.urlError(e.Name, base)
	default: // the program may still be setting the fields of t, which target reads
		req.URL, req.Host = base.join(ref, new(url.URL)), base.header
	}
	if err != nil {
		return nil, err
	}
	if strings.HasPrefix(path, "/") || base.escaped == "" {
		req.URL = req.URL.ResolveReference(&url.URL{Path: "/"}).ResolveReference(ref)
	}
	return req, nil
}

// roundTripCheck sends a check on the connections of the endpoint's calls. It replaces them after a
// timeout on a reused one, so that one dead connection does not fail the next check too.
func (t *Transport) roundTripCheck(ctx context.Context, e *failover.Endpoint, req *http.Request) (*http.Response, error) {
	bottom, _ := bottomOf(t.base)
	pools, health := t.poolsOf(bottom).forHost(e.Host), &t.parsed(e).forRequest(req.URL).health
	pool := pools.forEndpoint(e.Name)
	if pools.httpTransport != nil && !pools.canCopy() {
		pool = pools.singleUse() // a check must not wait behind the calls for MaxConnsPerHost
	}
	h := &handoff{from: t, pools: pools, via: pool, host: e.Host, routed: e.URL != ""}
	var reused atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) { reused.Store(c.Reused) }})
	req.Close = health.closeNext.Swap(false)
	resp, err := h.send(req.WithContext(ctx))
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) && reused.Load() {
		pools.renew(e.Name, pool)
		health.closeNext.Store(pools.needsClose(req.URL))
	}
	return resp, pools.explainHost(err, e)
}
