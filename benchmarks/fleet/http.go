package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
)

func serveHTTP(s *server, l net.Listener) func() {
	handle := func(w http.ResponseWriter, r *http.Request) {
		w.WriteHeader(s.handle(r.Context(), parseCallID(r.URL.RawQuery)))
	}
	h, done := &http.Server{Handler: http.HandlerFunc(handle)}, make(chan struct{})
	go func() { defer close(done); _ = h.Serve(l) }()
	return func() { _ = h.Close(); <-done }
}

func connectHTTP(s *server, g *failover.Group) (caller, func(), error) {
	// The context of a dial has the values of the request that caused it.
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, callIDFrom(ctx)) }
	t := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 100}
	c := &http.Client{Transport: t}
	if g != nil {
		c.Transport = failoverhttp.NewTransport(g, t)
	}
	return func(ctx context.Context) error {
		url := "http://" + s.addr + "/?" + callIDFrom(ctx).String()
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		resp, err := c.Do(req)
		if err != nil {
			return err
		}
		if resp.StatusCode != http.StatusOK {
			err = statusError(resp.StatusCode)
		}
		return errors.Join(err, resp.Body.Close())
	}, t.CloseIdleConnections, nil
}

// A statusError is an HTTP response with any status but 200.
type statusError int

func (e statusError) Error() string { return fmt.Sprintf("status %d", int(e)) }

func retryableHTTP(err error) bool {
	status, ok := errors.AsType[statusError](err)
	if !ok {
		return true // This is a transport error or a timeout.
	}
	return status == http.StatusTooManyRequests || status == http.StatusBadGateway ||
		status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout
}
