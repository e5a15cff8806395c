package failovergrpc

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
)

// HealthCheck returns a health check that calls grpc.health.v1.Health/Check for a service, and
// passes if the status is SERVING. The empty name stands for the whole server.
//
//	failover.Config{Endpoints: endpoints, HealthCheck: failovergrpc.HealthCheck("")}
//
// The check uses the connections of the group's newest open Conn, with its credentials and
// interceptors, so it begins after NewClient.
func HealthCheck(service string) failover.HealthCheck {
	return failover.HealthCheck{Check: func(ctx context.Context, e failover.Endpoint) error {
		return checker.Request{Endpoint: startup.Endpoint{Name: e.Name, URL: e.URL, Host: e.Host}, GRPC: true, Resource: service}.Send(ctx)
	}}
}

const (
	healthMethod  = "/grpc.health.v1.Health/Check"
	healthServing = 1 // HealthCheckResponse.SERVING
)

var errNotServing = errors.New("the status is not SERVING")

// sendCheck implements checker.Transport.
func (c *Conn) sendCheck(ctx context.Context, r checker.Request) error {
	if !r.GRPC || !c.begin() {
		return checker.ErrNoTransport
	}
	defer c.calls.Done()
	e := failover.Endpoint{Name: r.Endpoint.Name, URL: r.Endpoint.URL, Host: r.Endpoint.Host}
	if l := c.links.load()[linkKey{e.Name, e.URL, e.Host}]; l != nil && l.GetState() == connectivity.TransientFailure {
		c.links.renew(l) // gRPC's reconnect backoff would hide a recovery
	}
	l, err := c.links.acquire(e)
	if err != nil {
		return err
	}
	defer l.release()
	// The wrappers are encoded like the messages of the health service. Importing these would make a
	// program panic at start-up if it has its own copy of health.proto.
	var reply wrapperspb.Int32Value
	reused := l.GetState() == connectivity.Ready
	err = l.Invoke(ctx, healthMethod, wrapperspb.String(r.Resource), &reply, grpc.WaitForReady(false))
	if reused && status.Code(err) == codes.DeadlineExceeded {
		c.links.renew(l) // one dead connection must not fail the next check too
	}
	if err == nil && reply.GetValue() != healthServing {
		return errNotServing
	}
	return err
}
