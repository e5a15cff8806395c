package main

import (
	"context"
	"errors"
	"net"
	"net/http"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

func connectHTTP(s *server, g *failover.Group) (caller, func(), error) {
	// The context of a dial has the values of the request that caused it.
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, callIDFrom(ctx)) }
	t := &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 100}
	c := &http.Client{Transport: t}
	if g != nil {
		c.Transport = failoverhttp.NewTransport(g, t)
	}
	return func(ctx context.Context) error {
		return testbed.Get(ctx, c, s.URL()+"/"+callIDFrom(ctx).String())
	}, t.CloseIdleConnections, nil
}

func retryableHTTP(err error) bool {
	e, ok := errors.AsType[testbed.StatusError](err)
	if !ok {
		return true // This is a transport error or a timeout.
	}
	return e.Code == http.StatusTooManyRequests || e.Code == http.StatusBadGateway ||
		e.Code == http.StatusServiceUnavailable || e.Code == http.StatusGatewayTimeout
}
