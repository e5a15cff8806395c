package failovergrpc_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

func TestCallInfoOfEachKindOfCall(t *testing.T) {
	type caller func(context.Context, testpb.TestServiceClient, grpc.CallOption) error
	unary := func(ctx context.Context, c testpb.TestServiceClient, o grpc.CallOption) error {
		_, err := c.UnaryCall(ctx, &testpb.SimpleRequest{}, o)
		return err
	}
	download := func(ctx context.Context, c testpb.TestServiceClient, o grpc.CallOption) error {
		s, err := c.StreamingOutputCall(ctx, &testpb.StreamingOutputCallRequest{ResponseParameters: []*testpb.ResponseParameters{{Size: 1}}}, o)
		for err == nil {
			_, err = s.Recv()
		}
		if err == io.EOF {
			return nil
		}
		return err
	}
	upload := func(ctx context.Context, c testpb.TestServiceClient, o grpc.CallOption) error {
		s, err := c.StreamingInputCall(ctx, o)
		if err == nil {
			_, err = s.CloseAndRecv()
		}
		return err
	}
	for name, c := range map[string]struct {
		call     caller
		server   func(context.Context, int) error
		attempts int
		stop     string // empty for a success
	}{
		"healthy":         {unary, says(codes.Unavailable, 1), 1, ""},
		"retried":         {unary, says(codes.Unavailable, 2), 2, ""},
		"failed":          {unary, unavailable, 3, "all its attempts"},
		"not found":       {unary, says(codes.NotFound, 0), 1, "not retryable"},
		"retried stream":  {download, says(codes.Unavailable, 2), 2, ""},
		"failed stream":   {download, unavailable, 3, "all its attempts"},
		"healthy upload":  {upload, says(codes.Unavailable, 1), 1, ""},
		"rejected upload": {upload, says(codes.InvalidArgument, 0), 1, "not retryable"},
	} {
		for _, hooks := range []retry.Hooks{{}, {CallEnd: func(context.Context, retry.CallInfo) {}}} {
			t.Run(name, func(t *testing.T) {
				s := newSetup(t, failover.Config{Retry: retry.Policy{Hooks: hooks}}, nil, newServer(t, c.server).addr)
				var info retry.CallInfo
				err := c.call(resendable(t), s.client, failovergrpc.CallInfo(&info))
				if info.Service != "svc" || info.Endpoint != "a" || info.Attempts != c.attempts || info.Took <= 0 {
					t.Errorf("got %v", info)
				}
				if succeeds := c.stop == ""; succeeds != (err == nil) || succeeds != (info.Err == nil) {
					t.Fatalf("got %v and %v", err, info)
				}
				if err == nil {
					return
				}
				ofError, _ := errors.AsType[retry.CallInfo](err)
				if !strings.Contains(info.Error(), c.stop) || ofError.Stop != info.Stop {
					t.Errorf("the option has %v, and the error %v", info, ofError)
				}
			})
		}
	}
}

func TestCallInfoHasTheWaitOfASuccess(t *testing.T) {
	calltest.InVirtualTime(t, "", func(t *testing.T) {
		recovery := time.Now().Add(4 * time.Second)
		server := grpc.WithUnaryInterceptor(func(context.Context, string, any, any, *grpc.ClientConn, grpc.UnaryInvoker, ...grpc.CallOption) error {
			if time.Now().Before(recovery) {
				return status.Error(codes.Unavailable, "restarting")
			}
			return nil
		})
		conn, err := failovergrpc.NewClient(calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///a"}}}), plaintext, server)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		var info retry.CallInfo
		_, err = testpb.NewTestServiceClient(conn).UnaryCall(resendable(t), &testpb.SimpleRequest{}, failovergrpc.CallInfo(&info))
		if err != nil || info.Attempts < 2 || info.Took < 4*time.Second || info.Waited.Duration == 0 {
			t.Errorf("got %v and %v", err, info)
		}
	})
}
