package failovergrpc

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/checker"
	"github.com/murmuration-go/murmuration/failover/internal/startup"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/cluster/healthcheck"
)

// HealthCheck returns a health check that calls grpc.health.v1.Health/Check for a service, and
// passes if the status is SERVING. The empty name stands for the whole server.
//
//	failover.Config{Endpoints: endpoints, HealthCheck: failovergrpc.HealthCheck("")}
//
// The check uses the connections of the group's newest open Conn, with its credentials and
// interceptors, so it begins after NewClient. It always uses protocol buffers. A server without the
// health service counts as unchecked, unless it has passed before. Set Port in the result to check
// another port; each check then makes a new connection.
func HealthCheck(service string) failover.HealthCheck {
	return failover.HealthCheck{Check: func(ctx context.Context, e failover.Endpoint) error {
		return checker.Request{Endpoint: startup.Endpoint{Name: e.Name, URL: e.URL, Host: e.Host}, GRPC: true, Resource: service}.Send(ctx)
	}}
}

const (
	healthMethod  = "/grpc.health.v1.Health/Check"
	healthServing = 1 // HealthCheckResponse.SERVING
)

var (
	errNotServing = errors.New("the status is not SERVING")
	errNoPort     = errors.New("HealthCheck.Port is set, but the endpoint is a socket file")
	errNotProto   = errors.New("an interceptor has replaced the message with one that is no protocol buffer")
)

// sendCheck implements checker.Transport.Send.
func (c *Conn) sendCheck(ctx context.Context, r checker.Request) error {
	if !r.GRPC && !r.Probe {
		return checker.ErrNoTransport
	}
	if !c.begin() {
		return checker.ErrNoTransport
	}
	defer c.calls.Done()
	err := c.checkHealth(ctx, r)
	if err != nil && c.life.Err() != nil {
		return checker.ErrNoTransport // Close has interrupted the check, so another Conn must repeat it.
	}
	return err
}

// checkHealth checks the endpoint of the request.
func (c *Conn) checkHealth(ctx context.Context, r checker.Request) error {
	e := failover.Endpoint{Name: r.Endpoint.Name, URL: r.Endpoint.URL, Host: r.Endpoint.Host}
	if l := c.links.load()[linkKey{e.Name, e.URL, e.Host}]; l != nil && l.GetState() == connectivity.TransientFailure {
		c.links.renew(l) // gRPC's reconnect backoff would hide a recovery
	}
	l, err := c.links.acquire(e)
	if err != nil {
		return err
	}
	reused := l.GetState() == connectivity.Ready
	l, err = l.withAcceptedName(ctx)
	if err != nil {
		return err
	}
	defer l.release()
	if r.Probe {
		return l.probe(ctx)
	}
	if r.Port != 0 {
		return l.checkOtherPort(ctx, r)
	}
	return l.checkAddress(ctx, r.Resource, reused)
}

// probe returns nil if a call of the health service reaches the server, which need not implement it.
func (l *link) probe(ctx context.Context) error {
	var server peer.Peer
	err := l.askHealth(ctx, "", grpc.Peer(&server))
	if server.Addr != nil { // gRPC has opened a stream, for which it needs the credentials.
		return nil
	}
	return err
}

// checkAddress checks the endpoint of l. It uses l until a check fails on its established
// connection, which may be dead or lead to a retired server. From then on new connections decide.
func (l *link) checkAddress(ctx context.Context, service string, reused bool) error {
	if !l.checkFailed.Load() {
		err := l.askHealth(ctx, service)
		if err == nil || errors.Is(err, healthcheck.ErrCannotRun) {
			return err
		}
		if !reused {
			return err
		}
		l.checkFailed.Store(true)
		if status.Code(err) == codes.DeadlineExceeded {
			return err
		}
	}
	fresh, err := l.links.private(l.key, l.name)
	if err != nil {
		return err
	}
	defer fresh.release()
	err = fresh.askHealth(ctx, service)
	switch {
	case clock.Now()-l.createdAt < minLinkAge: // A flapping check must not keep replacing the calls' link.
	case err == nil:
		l.links.renew(l)
	case fresh.GetState() == connectivity.Connecting:
		l.links.renew(l) // Only a link that outlasts the check can complete so slow a handshake.
	}
	return err
}

// checkOtherPort checks the host of l at the port of the request.
func (l *link) checkOtherPort(ctx context.Context, r checker.Request) error {
	key := l.key
	hostAt := strings.LastIndex(key.target, "/") + 1
	switch scheme, _, _ := strings.Cut(key.target, ":"); scheme {
	case "unix", "unix-abstract":
		return checker.Rejected(fmt.Errorf("%w: %w", healthcheck.ErrCannotRun, errNoPort))
	case "dns", "passthrough": // The slashes are optional.
		hostAt = max(hostAt, strings.Index(key.target, ":")+1)
	}
	key.target = key.target[:hostAt] + r.Address(key.target[hostAt:])
	other, err := l.links.private(key, l.name)
	if err != nil {
		return err
	}
	defer other.release()
	return other.askHealth(ctx, r.Resource)
}

// askHealth calls the health service, and returns nil if the status is SERVING.
func (l *link) askHealth(ctx context.Context, service string, opts ...grpc.CallOption) error {
	// The wrappers are encoded like the messages of the health service. Importing these would make a
	// program panic at start-up if it has its own copy of health.proto.
	var reply wrapperspb.Int32Value
	opts = append(opts, grpc.WaitForReady(false), grpc.ForceCodec(healthCodec{}), grpc.CallContentSubtype(""))
	err := l.Invoke(ctx, healthMethod, wrapperspb.String(service), &reply, opts...)
	if lacksHealthService(status.Convert(err)) {
		return checker.Rejected(fmt.Errorf("%w: the server has no standard health service: %w", healthcheck.ErrCannotRun, err))
	}
	if status.Code(err) == codes.NotFound {
		return checker.NotFound(err)
	}
	if code := status.Code(err); code == codes.PermissionDenied || code == codes.Unauthenticated {
		return checker.Rejected(err)
	}
	if err == nil && reply.GetValue() != healthServing {
		return errNotServing
	}
	return err
}

// lacksHealthService reports whether the server does not know the method, or forces a codec that
// cannot decode the request.
func lacksHealthService(s *status.Status) bool {
	if s.Code() == codes.Internal {
		return strings.HasPrefix(s.Message(), "grpc: error unmarshalling request") || strings.HasPrefix(s.Message(), "grpc: failed to unmarshal")
	}
	return s.Code() == codes.Unimplemented
}

// healthCodec encodes a check as protocol buffers, whichever codec the calls use. Its name is empty
// so that the content type is plain application/grpc, which every server accepts.
type healthCodec struct{}

func (healthCodec) Name() string { return "" }

func (healthCodec) Marshal(v any) ([]byte, error) {
	m, ok := v.(proto.Message)
	if !ok {
		return nil, errNotProto
	}
	return proto.Marshal(m)
}

func (healthCodec) Unmarshal(data []byte, v any) error {
	m, ok := v.(proto.Message)
	if !ok {
		return errNotProto
	}
	return proto.Unmarshal(data, m)
}
