package main

import (
	"errors"
	"net/http"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A protocol is HTTP or gRPC.
type protocol struct {
	name  string
	title string // for tables and charts
	grpc  bool

	// retryable reports whether Murmuration's defaults would retry an attempt that failed with err.
	retryable func(err error) bool
}

func (p protocol) String() string { return p.name }

var protocols = []protocol{
	{"http", "HTTP", false, retryableHTTP},
	{"grpc", "gRPC", true, retryableGRPC},
}

func retryableHTTP(err error) bool {
	e, ok := errors.AsType[testbed.StatusError](err)
	if !ok {
		return true // This is a transport error or a timeout.
	}
	return e.Code == http.StatusTooManyRequests || e.Code == http.StatusBadGateway ||
		e.Code == http.StatusServiceUnavailable || e.Code == http.StatusGatewayTimeout
}

func retryableGRPC(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.DeadlineExceeded
}
