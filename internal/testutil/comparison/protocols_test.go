package comparison

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/retry"
)

type action int

const (
	read  action = iota
	write        // must not be repeated once it was sent
	checkHealth
	watch // reads a stream
)

// An operation is what a call asks of the server.
type operation struct {
	action action
	flow   int // see world.asFlow
	id     int // see audit.number; zero without an audit
}

// flowHeader carries the flow and the ID of an operation in HTTP and gRPC, unless both are zero.
const flowHeader = "flow"

func (op operation) header() string { return fmt.Sprint(op.flow, op.id) }

// received returns the operation of a request as far as a server needs it.
func received(isCheck bool, flowValues []string) (op operation) {
	if isCheck {
		op.action = checkHealth
	}
	if len(flowValues) > 0 {
		fmt.Sscan(flowValues[0], &op.flow, &op.id)
	}
	return op
}

// A client makes a call, with all its attempts.
type client func(context.Context, operation) error

// A sender makes one attempt. Its error matches errRefused if nothing was sent, and errThrottled for
// a 429. With HTTP and gRPC, a 404 is a proper response, and no error.
type sender func(ctx context.Context, host string, op operation) error

// A protocol connects both kinds of client to the servers.
type protocol interface {
	serve(*testing.T, *server)
	// plain returns the transport of the simple client.
	plain(*testing.T, servers) sender
	// guarded returns a client that uses the library.
	guarded(*testing.T, servers, *failover.Group) client
	url(host string) string
	healthCheck(*testing.T, servers) failover.HealthCheck
}

var protocols = map[entry]protocol{viaHTTP: httpProtocol{}, viaGRPC: grpcProtocol{}, viaDo: funcProtocol{}}

type httpProtocol struct{ stacking stacking }

const healthPath = "/healthz"

func (httpProtocol) url(host string) string { return "http://" + host }

func (httpProtocol) healthCheck(*testing.T, servers) failover.HealthCheck {
	return failoverhttp.HealthCheck(healthPath)
}

func (httpProtocol) serve(t *testing.T, s *server) {
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		op := received(r.URL.Path == healthPath, r.Header.Values(flowHeader))
		err := s.handle(r.Context(), op)
		if err == nil {
			err = s.stream(op, func() {
				io.WriteString(w, "{}\n")
				http.NewResponseController(w).Flush()
			})
		}
		switch {
		case errors.Is(err, errNotFound):
			w.WriteHeader(http.StatusNotFound)
		case errors.Is(err, errThrottled):
			if pause := s.retryAfter(); pause > 0 {
				w.Header().Set("Retry-After", fmt.Sprint(pause.Seconds()))
			}
			w.WriteHeader(http.StatusTooManyRequests)
		case errors.Is(err, errCut):
			http.NewResponseController(w).Flush()
			time.Sleep(roundTrip)
			panic(http.ErrAbortHandler)
		case errors.Is(err, errNoCheck):
			w.WriteHeader(http.StatusUnauthorized)
		case errors.Is(err, errInternal):
			w.WriteHeader(http.StatusInternalServerError)
		case err != nil && s.world.symptoms.status == http.StatusBadGateway:
			w.WriteHeader(http.StatusBadGateway)
		case err != nil:
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	})}
	go server.Serve(s.listener)
	t.Cleanup(func() { server.Close() })
}

func (p httpProtocol) plain(t *testing.T, all servers) sender {
	transport := p.transport(t, all)
	return func(ctx context.Context, host string, op operation) error {
		return p.send(ctx, transport, p.url(host), op)
	}
}

func (p httpProtocol) guarded(t *testing.T, all servers, group *failover.Group) client {
	transport := failoverhttp.NewTransport(group, p.base(t, all))
	t.Cleanup(transport.CloseIdleConnections)
	return func(ctx context.Context, op operation) error {
		return p.send(ctx, transport, p.url("a.test"), op)
	}
}

// base returns the base for a transport of the library.
func (p httpProtocol) base(t *testing.T, all servers) http.RoundTripper {
	if p.stacking == "" {
		return p.transport(t, all)
	}
	inner, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
		Base: p.transport(t, all), Default: failover.Config{Retry: retry.Policy{MaxAttempts: innerAttempts}},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { inner.Close() })
	if p.stacking == passedInner {
		return inner
	}
	was := http.DefaultTransport
	t.Cleanup(func() { http.DefaultTransport = was })
	http.DefaultTransport = inner
	return nil
}

func (httpProtocol) transport(t *testing.T, all servers) *http.Transport {
	transport := &http.Transport{
		DialContext:         func(ctx context.Context, _, address string) (net.Conn, error) { return all.dial(ctx, address) },
		MaxIdleConnsPerHost: unlimited,
	}
	t.Cleanup(transport.CloseIdleConnections)
	return transport
}

func (httpProtocol) send(ctx context.Context, transport http.RoundTripper, url string, op operation) error {
	method, body := http.MethodGet, io.Reader(nil)
	switch op.action {
	case write:
		method, body = http.MethodPost, strings.NewReader("{}")
	case checkHealth:
		url += healthPath
	}
	request, err := http.NewRequestWithContext(ctx, method, url, body)
	if err != nil {
		return err
	}
	if op.flow+op.id > 0 {
		request.Header.Set(flowHeader, op.header())
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK, http.StatusNotFound:
	case http.StatusTooManyRequests:
		return errThrottled
	default:
		return errors.New(response.Status)
	}
	if op.action == checkHealth {
		return nil // the status decides, as in the library's check
	}
	if _, err := io.Copy(io.Discard, response.Body); err != nil {
		return fmt.Errorf("%w: %w", errCut, err)
	}
	return nil
}

type grpcProtocol struct{}

const grpcMethod = "/comparison.Service/Call"

func (grpcProtocol) url(host string) string { return "passthrough:///" + host + ":80" }

func (grpcProtocol) healthCheck(*testing.T, servers) failover.HealthCheck {
	return failovergrpc.HealthCheck("")
}

func (grpcProtocol) serve(t *testing.T, s *server) {
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&emptypb.Empty{}); err != nil {
			return err
		}
		method, _ := grpc.MethodFromServerStream(stream)
		isCheck := method == healthpb.Health_Check_FullMethodName
		op := received(isCheck, metadata.ValueFromIncomingContext(stream.Context(), flowHeader))
		if err := s.handle(stream.Context(), op); err != nil {
			return failStream(s, stream, err)
		}
		if err := s.stream(op, func() { stream.SendMsg(&emptypb.Empty{}) }); err != nil {
			return failStream(s, stream, err)
		}
		if isCheck {
			return stream.SendMsg(&healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING})
		}
		return stream.SendMsg(&emptypb.Empty{})
	}))
	go server.Serve(s.listener)
	t.Cleanup(server.Stop)
}

// failStream sends the metadata that belongs to an error of the server, and returns its status.
func failStream(s *server, stream grpc.ServerStream, err error) error {
	switch {
	case errors.Is(err, errUnavailable):
		return status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, errThrottled):
		if pause := s.retryAfter(); pause > 0 {
			stream.SetTrailer(metadata.Pairs("grpc-retry-pushback-ms", fmt.Sprint(pause.Milliseconds())))
		}
		return status.Error(codes.ResourceExhausted, err.Error())
	case errors.Is(err, errCut):
		stream.SendHeader(nil)
		time.Sleep(roundTrip)
		return status.Error(codes.Unavailable, err.Error())
	case errors.Is(err, errNoCheck):
		return status.Error(codes.Unimplemented, err.Error())
	case errors.Is(err, errNotFound):
		return status.Error(codes.NotFound, err.Error())
	case errors.Is(err, errInternal):
		return status.Error(codes.Internal, err.Error())
	}
	return status.FromContextError(err).Err()
}

func (p grpcProtocol) plain(t *testing.T, all servers) sender {
	// With gRPC's default backoff the simple client would find a restarted server late.
	reconnect := grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: 100 * time.Millisecond, Multiplier: 1.6, MaxDelay: time.Second},
		MinConnectTimeout: 20 * time.Second,
	})
	conns := map[string]*grpc.ClientConn{}
	for host := range all {
		conn, err := grpc.NewClient(p.url(host), append(p.options(all), reconnect)...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conns[host] = conn
	}
	return func(ctx context.Context, host string, op operation) error {
		method := grpcMethod
		if op.action == checkHealth {
			method = healthpb.Health_Check_FullMethodName
		}
		var reached peer.Peer
		err := conns[host].Invoke(p.withFlow(ctx, op), method, &emptypb.Empty{}, &emptypb.Empty{}, grpc.Peer(&reached))
		if err != nil && reached.Addr == nil {
			return fmt.Errorf("%w: %w", errRefused, err)
		}
		if status.Convert(err).Message() == errCut.Error() {
			return errCut
		}
		return p.outcome(err)
	}
}

// outcome converts the error of a unary call to that of a sender.
func (grpcProtocol) outcome(err error) error {
	switch status.Code(err) {
	case codes.NotFound:
		return nil
	case codes.ResourceExhausted:
		return fmt.Errorf("%w: %w", errThrottled, err)
	}
	return err
}

func (p grpcProtocol) guarded(t *testing.T, all servers, group *failover.Group) client {
	conn, err := failovergrpc.NewClient(group, p.options(all)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return func(ctx context.Context, op operation) error {
		if op.action == watch {
			return p.watch(p.withFlow(ctx, op), conn)
		}
		mark := failovergrpc.WithResend
		if op.action == write {
			mark = failovergrpc.WithoutResend
		}
		return p.outcome(conn.Invoke(mark(p.withFlow(ctx, op)), grpcMethod, &emptypb.Empty{}, &emptypb.Empty{}))
	}
}

// watch reads a stream to its end.
func (grpcProtocol) watch(ctx context.Context, conn grpc.ClientConnInterface) error {
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, grpcMethod)
	if err != nil {
		return err
	}
	stream.SendMsg(&emptypb.Empty{}) // RecvMsg returns any error.
	stream.CloseSend()
	for err == nil {
		err = stream.RecvMsg(&emptypb.Empty{})
	}
	if errors.Is(err, io.EOF) {
		return nil
	}
	return err
}

func (grpcProtocol) withFlow(ctx context.Context, op operation) context.Context {
	if op.flow+op.id == 0 {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, flowHeader, op.header())
}

func (grpcProtocol) options(all servers) []grpc.DialOption {
	return []grpc.DialOption{grpc.WithContextDialer(all.dial), grpc.WithTransportCredentials(insecure.NewCredentials())}
}

// funcProtocol calls the server directly, and returns errors as a database driver would.
type funcProtocol struct{}

func (funcProtocol) url(host string) string { return host }

func (p funcProtocol) healthCheck(t *testing.T, all servers) failover.HealthCheck {
	send := p.plain(t, all)
	return failover.HealthCheck{Check: func(ctx context.Context, e failover.Endpoint) error {
		return send(ctx, e.URL, operation{action: checkHealth})
	}}
}

func (funcProtocol) serve(*testing.T, *server) {}

func (funcProtocol) plain(_ *testing.T, all servers) sender {
	return func(ctx context.Context, host string, op operation) error {
		s := all[host]
		err := s.connect()
		if err != nil {
			time.Sleep(roundTrip)
			return err
		}
		if crash, ok := s.nextCrash(); ok {
			var cancel context.CancelFunc
			ctx, cancel = context.WithDeadlineCause(ctx, crash, errReset)
			defer cancel()
		}
		err = s.handle(ctx, op)
		if err != nil && errors.Is(context.Cause(ctx), errReset) {
			return errReset
		}
		return err
	}
}

func (p funcProtocol) guarded(t *testing.T, all servers, group *failover.Group) client {
	send := p.plain(t, all)
	return func(ctx context.Context, op operation) error {
		var cutAt string
		err := group.Do(ctx, func(ctx context.Context, e failover.Endpoint) error {
			err := send(ctx, e.URL, op)
			if errors.Is(err, errCut) {
				cutAt = e.URL
				return nil // the caller finds out when it reads the result
			}
			if pause := all[e.URL].retryAfter(); pause > 0 && errors.Is(err, errThrottled) {
				err = retry.After(err, pause)
			}
			if err != nil && !mayRepeat(op, err) {
				return retry.Permanent(err)
			}
			return err
		})
		if cutAt != "" {
			group.Report(cutAt, errCut)
			return errCut
		}
		return err
	}
}

func mayRepeat(op operation, err error) bool {
	if errors.Is(err, errCut) {
		return false // the caller already has a part of the response
	}
	return op.action == read || errors.Is(err, errRefused)
}
