package otel_test

import (
	"testing"

	"google.golang.org/grpc"
	grpccodes "google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

func (s *testServer) StreamingOutputCall(_ *testpb.StreamingOutputCallRequest, out grpc.ServerStreamingServer[testpb.StreamingOutputCallResponse]) error {
	if err := out.Send(&testpb.StreamingOutputCallResponse{}); err != nil {
		return err
	}
	return status.Error(grpccodes.Internal, "secret")
}

// If a stream breaks after its first message, its attempt has succeeded and its call has failed.
func TestStreamThatBreaksLater(t *testing.T) {
	l := newLab(t)
	g := l.group(func(c *failover.Config) { c.Endpoints[0].URL = serveGRPC(t) }, "a")
	conn, err := failovergrpc.NewClient(g, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	st, err := testpb.NewTestServiceClient(conn).StreamingOutputCall(t.Context(), &testpb.StreamingOutputCallRequest{})
	for err == nil {
		_, err = st.Recv()
	}
	if status.Code(err) != grpccodes.Internal {
		t.Errorf("ended with %v", err)
	}
	_ = conn.Close() // waits for the hooks
	wantLines(t, l.spans(),
		"murmuration.call error.type=INTERNAL attempt_count=1 endpoint=a service=svc rpc.response.status_code=INTERNAL rpc.status_code=INTERNAL Error",
		"  murmuration.attempt attempt=1 endpoint=a service=svc",
	)
}
