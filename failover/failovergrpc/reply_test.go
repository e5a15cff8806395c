package failovergrpc_test

import (
	"context"
	"errors"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/stats"
	"google.golang.org/protobuf/proto"

	"github.com/murmuration-go/murmuration/failover"
)

// holder is a reply that refers to the message to fill in, like the replies for dynamic messages,
// which have to say what type the message is.
type holder struct{ into proto.Message }

// holding is the codec for holder. On the wire it is the same as gRPC's own.
type holding struct{}

func (holding) Name() string { return "proto" }

func (holding) Marshal(v any) ([]byte, error) { return proto.Marshal(v.(proto.Message)) }

func (holding) Unmarshal(b []byte, v any) error { return proto.Unmarshal(b, v.(*holder).into) }

// A retry writes to the caller's own reply, and keeps what the caller has put into it.
func TestRetryWritesToTheCallersReply(t *testing.T) {
	a := newServer(t, says(codes.Unavailable, 3))
	s := newSetup(t, failover.Config{}, nil, a.addr)
	got := &testpb.SimpleResponse{}
	err := s.conn.Invoke(resendable(t), testpb.TestService_UnaryCall_FullMethodName, &testpb.SimpleRequest{}, &holder{got}, grpc.ForceCodec(holding{}))
	if err != nil || got.GetServerId() != a.addr {
		t.Errorf("got %v, %v", got, err)
	}
	a.wants(t, 3, 0)
}

// reads is a stats.Handler that is called for each message that was read.
type reads func()

func (r reads) HandleRPC(_ context.Context, e stats.RPCStats) {
	if _, ok := e.(*stats.InPayload); ok {
		r()
	}
}

func (reads) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context   { return ctx }
func (reads) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
func (reads) HandleConn(context.Context, stats.ConnStats)                       {}

// merging is a codec that adds what it reads to the reply, as fast ones for protocol buffers do.
type merging struct{ holding }

func (merging) Unmarshal(b []byte, v any) error {
	return proto.UnmarshalOptions{Merge: true}.Unmarshal(b, v.(proto.Message))
}

// answers has a server send a reply to each call, and then its status, or nothing more.
func answers(reply proto.Message, whole bool) grpc.ServerOption {
	return grpc.StreamInterceptor(func(_ any, st grpc.ServerStream, _ *grpc.StreamServerInfo, _ grpc.StreamHandler) error {
		if err := errors.Join(st.RecvMsg(&testpb.Empty{}), st.SendMsg(reply)); err != nil || whole {
			return err
		}
		<-st.Context().Done()
		return nil
	})
}

// TestKilledBeforeTheStatus kills a server that has sent its reply, but not the status. The call is
// retried if it is repeatable and the first reply can be cleared completely, which is certain only
// for a protocol buffer.
func TestKilledBeforeTheStatus(t *testing.T) {
	for _, tc := range []struct {
		name   string
		repeat bool
		codec  encoding.Codec
		held   bool // the reply refers to the message
		want   codes.Code
	}{
		{"may be repeated", true, merging{}, false, codes.OK},
		{"must not be", false, merging{}, false, codes.Unavailable},
		{"another reply", true, holding{}, true, codes.Unavailable},
	} {
		t.Run(tc.name, func(t *testing.T) {
			a := newServer(t, nil, answers(&testpb.SimpleResponse{Username: "first"}, false))
			b := newServer(t, nil, answers(&testpb.SimpleResponse{ServerId: "second"}, true))
			s := newSetup(t, failover.Config{}, []grpc.DialOption{grpc.WithStatsHandler(reads(a.Stop))}, a.addr, b.addr)
			s.conn.Resend = func(string) bool { return tc.repeat }
			got := &testpb.SimpleResponse{}
			var reply any = got
			if tc.held {
				reply = &holder{got}
			}
			err := s.conn.Invoke(bounded(t), "/some/Method", &testpb.Empty{}, reply, grpc.ForceCodec(tc.codec))
			wantCode(t, err, tc.want)
			if err != nil {
				s.Want(t, failure)
				return
			}
			if s.Want(t, failure, success); got.GetUsername() != "" || got.GetServerId() != "second" {
				t.Errorf("got %v", got)
			}
		})
	}
}
