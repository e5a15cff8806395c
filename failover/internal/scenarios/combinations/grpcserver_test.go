package combinations

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

const (
	unaryMethod       = "/test.Echo/Unary"
	streamMethod      = "/test.Echo/Stream"
	repliesPerMessage = 3 // in a stream
)

func (s *server) startGRPC() (stop func()) {
	options := []grpc.ServerOption{grpc.MaxConcurrentStreams(uint32(s.maxStreams))}
	switch s.middleware {
	case publicMiddleware:
		options = append(options, grpc.UnaryInterceptor(retrygrpc.UnaryServerInterceptor), grpc.StreamInterceptor(retrygrpc.StreamServerInterceptor))
	case internalMiddleware:
		options = append(options, grpc.UnaryInterceptor(retrygrpc.InternalUnaryServerInterceptor), grpc.StreamInterceptor(retrygrpc.InternalStreamServerInterceptor))
	}
	srv := grpc.NewServer(options...)
	srv.RegisterService(s.serviceDesc(), s)
	healthpb.RegisterHealthServer(srv, healthServer{s: s})
	if s.proxied {
		return s.listenHTTP(s.proxy(srv))
	}
	go srv.Serve(s.host)
	return srv.Stop
}

// serviceDesc returns what protoc would generate.
func (s *server) serviceDesc() *grpc.ServiceDesc {
	unary := func(_ any, ctx context.Context, decode func(any) error, intercept grpc.UnaryServerInterceptor) (any, error) {
		request := new(wrapperspb.BytesValue)
		if err := decode(request); err != nil {
			return nil, err
		}
		if intercept == nil {
			return s.serveUnary(ctx, request)
		}
		return intercept(ctx, request, &grpc.UnaryServerInfo{FullMethod: unaryMethod}, s.serveUnary)
	}
	return &grpc.ServiceDesc{
		ServiceName: "test.Echo",
		HandlerType: (*any)(nil),
		Methods:     []grpc.MethodDesc{{MethodName: "Unary", Handler: unary}},
		Streams:     []grpc.StreamDesc{{StreamName: "Stream", Handler: s.serveStream, ServerStreams: true, ClientStreams: true}},
	}
}

// proxy acts like an HTTP proxy, which may lose the response to a unary call that it has forwarded.
// It then responds with its own status, or resets the stream.
func (s *server) proxy(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		f := s.currentPhase().fault
		loses := f == failingAfterWork || f == losingResponse
		if !loses || r.URL.Path != unaryMethod {
			next.ServeHTTP(w, r)
			return
		}
		next.ServeHTTP(httptest.NewRecorder(), r)
		if f == losingResponse {
			panic(http.ErrAbortHandler)
		}
		d := newDice(s.w.seed+4, uint64(s.w.elapsed()))
		w.WriteHeader(pick(d, http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout))
	}
}

type healthServer struct {
	healthpb.UnimplementedHealthServer
	s *server
}

func (h healthServer) Check(context.Context, *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	if !h.s.healthy() {
		return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_NOT_SERVING}, nil
	}
	return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
}

func (s *server) serveUnary(ctx context.Context, request any) (any, error) {
	a, err := s.serveFirstMessage(ctx, request.(*wrapperspb.BytesValue).Value)
	if s.stopsSilently(ctx) {
		return wrapperspb.Bytes(a.response()), nil
	}
	if err != nil {
		return nil, err
	}
	return wrapperspb.Bytes(a.response()), nil
}

func (s *server) serveStream(_ any, stream grpc.ServerStream) error {
	err := s.serveMessages(stream)
	if s.stopsSilently(stream.Context()) {
		return nil
	}
	return err
}

func (s *server) serveMessages(stream grpc.ServerStream) error {
	var a arrival
	for n := 0; ; n++ {
		var message wrapperspb.BytesValue
		err := stream.RecvMsg(&message)
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if n == 0 {
			a, err = s.serveFirstMessage(stream.Context(), message.Value)
			if err != nil {
				return err
			}
		} else if !bytes.Equal(message.Value, a.message(n)) {
			s.w.violate("request", "%v: message %d is missing or repeated", a.call, n)
		}
		if err := sendReplies(stream, a, n); err != nil {
			return err
		}
	}
}

// sendReplies replies to the nth message of a stream.
func sendReplies(stream grpc.ServerStream, a arrival, n int) error {
	for i := range repliesPerMessage {
		if err := stream.SendMsg(wrapperspb.Bytes(a.reply(n*repliesPerMessage + i))); err != nil {
			return err
		}
		if a.fault == cutting {
			return status.Error(codes.Unavailable, a.privateText())
		}
		if a.fault == stalling && !sleep(stream.Context(), 2*time.Second) {
			return status.Error(codes.Unavailable, a.privateText())
		}
	}
	return nil
}

// serveFirstMessage does what unary calls and streams have in common.
func (s *server) serveFirstMessage(ctx context.Context, message []byte) (arrival, error) {
	x := s.w.findCall(strings.Join(metadata.ValueFromIncomingContext(ctx, callHeader), ","))
	if x == nil {
		return arrival{}, status.Error(codes.InvalidArgument, "unknown call")
	}
	x.checkRequest(message, nil)
	a := s.arrive(x)
	x.recordRun()
	grpc.SetTrailer(ctx, x.metadata())
	if a.dice.chance(.2) {
		grpc.SendHeader(ctx, x.metadata())
	}
	return a, status.Error(s.handleGRPC(ctx, a), x.privateText())
}

// handleGRPC does the work unless the fault prevents that, and returns the code of the status.
func (s *server) handleGRPC(ctx context.Context, a arrival) codes.Code {
	pushback := metadata.Pairs("grpc-retry-pushback-ms", pick(a.dice, "1000", "1000", "100", "-1"))
	switch a.fault {
	case unavailable, early, verbose:
		return codes.Unavailable
	case shedding, pausing:
		grpc.SetTrailer(ctx, pushback)
		return codes.Unavailable
	case throttling:
		grpc.SetTrailer(ctx, pushback)
		return codes.ResourceExhausted
	case broken:
		return codes.Internal
	case aborting:
		sleep(ctx, a.latency)
		return codes.Unavailable
	case failingAfterWork:
		s.work(ctx, a)
		return codes.Unavailable
	case losingResponse:
		s.work(ctx, a)
		if !s.proxied {
			s.host.resetConnections() // A handler cannot reset only its own stream.
		}
		return codes.Unavailable
	}
	if s.work(ctx, a) != nil {
		return codes.Unavailable
	}
	return codes.OK
}
