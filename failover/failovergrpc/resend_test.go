package failovergrpc_test

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"

	"golang.org/x/net/http2"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
)

// describe registers a service as generated code does.
func describe(t *testing.T, pkg string, methods map[string]*descriptorpb.MethodOptions_IdempotencyLevel) {
	t.Helper()
	service := &descriptorpb.ServiceDescriptorProto{Name: proto.String("Shop")}
	for name, level := range methods {
		m := &descriptorpb.MethodDescriptorProto{Name: proto.String(name), InputType: proto.String(pkg + ".Nothing"), OutputType: proto.String(pkg + ".Nothing")}
		if level != nil {
			m.Options = &descriptorpb.MethodOptions{IdempotencyLevel: level}
		}
		service.Method = append(service.Method, m)
	}
	f, err := protodesc.NewFile(&descriptorpb.FileDescriptorProto{
		Name:        proto.String(pkg + ".proto"),
		Package:     proto.String(pkg),
		MessageType: []*descriptorpb.DescriptorProto{{Name: proto.String("Nothing")}},
		Service:     []*descriptorpb.ServiceDescriptorProto{service},
	}, protoregistry.GlobalFiles)
	if err == nil {
		err = protoregistry.GlobalFiles.RegisterFile(f)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestIdempotencyLevel(t *testing.T) {
	if _, err := protoregistry.GlobalFiles.FindFileByPath("murmurationtest.proto"); err != nil { // else -count is above 1
		describe(t, "murmurationtest", map[string]*descriptorpb.MethodOptions_IdempotencyLevel{
			"Look": descriptorpb.MethodOptions_NO_SIDE_EFFECTS.Enum(),
			"Set":  descriptorpb.MethodOptions_IDEMPOTENT.Enum(),
			"Add":  nil,
		})
	}
	for method, want := range map[string]int{
		"/murmurationtest.Shop/Look":    3,
		"/murmurationtest.Shop/Set":     3,
		"/murmurationtest.Shop/Add":     1,
		"/murmurationtest.Shop/Unknown": 1,
		"/murmurationtest/Shop":         1,
		"/murmurationtest/Nothing":      1,
	} {
		a := newServer(t, says(codes.DeadlineExceeded, 0))
		s := newSetup(t, failover.Config{}, nil, a.addr)
		for range 2 { // the second time from the cache
			err := s.conn.Invoke(bounded(t), method, &testpb.Empty{}, &testpb.Empty{})
			wantCode(t, err, codes.DeadlineExceeded)
		}
		a.wants(t, 2*want, 0)
	}
}

func TestWithResend(t *testing.T) {
	a := newServer(t, says(codes.DeadlineExceeded, 2))
	s := newSetup(t, failover.Config{}, nil, a.addr)
	if _, err := s.client.EmptyCall(failovergrpc.WithResend(context.Background()), &testpb.Empty{}); err != nil {
		t.Error(err)
	}
	a.wants(t, 2, 0)
}

// A call marked with WithoutResend is not repeated, even if the server asks for a retry and the
// method may be repeated. It is sent again if nothing of it was sent.
func TestWithoutResend(t *testing.T) {
	ctx := failovergrpc.WithoutResend(failovergrpc.WithResend(bounded(t)))
	for name, act := range map[string]func(context.Context, int) error{
		"unavailable":                 unavailable,
		"exhausted, but not for long": soon,
		"somebody's deadline":         says(codes.DeadlineExceeded, 0),
	} {
		a := newServer(t, act)
		s := newSetup(t, failover.Config{}, nil, nobody(t), a.addr)
		s.conn.Resend = func(string) bool { return true }
		if _, err := s.client.EmptyCall(ctx, &testpb.Empty{}); err == nil {
			t.Errorf("%s: it went well", name)
		}
		a.wants(t, 1, 0)
		s.Want(t, failure, failure)
	}
}

// TestResetStream has a proxy end streams without a status. Repeatable calls are retried, however
// the proxy ends them.
func TestResetStream(t *testing.T) {
	for _, code := range []http2.ErrCode{http2.ErrCodeNo, http2.ErrCodeProtocol, http2.ErrCodeInternal, http2.ErrCodeStreamClosed, http2.ErrCodeCancel} {
		var sent atomic.Int64
		proxy := newRaw(t, func(_ net.Listener, c net.Conn) {
			_, _ = io.ReadFull(c, make([]byte, len(http2.ClientPreface)))
			f := http2.NewFramer(c, c)
			for err := f.WriteSettings(); err == nil; {
				var got http2.Frame
				if got, err = f.ReadFrame(); err == nil && got.Header().Type == http2.FrameData {
					sent.Add(1)
					err = f.WriteRSTStream(got.Header().StreamID, code)
				}
			}
		})
		s := newSetup(t, failover.Config{}, nil, proxy)
		for _, tc := range []struct {
			ctx  context.Context
			want int64
		}{{bounded(t), 1}, {failovergrpc.WithResend(bounded(t)), 3}} {
			sent.Store(0)
			if _, err := s.client.EmptyCall(tc.ctx, &testpb.Empty{}); err == nil || sent.Load() != tc.want {
				t.Errorf("%v: sent %d times, want %d: %v", code, sent.Load(), tc.want, err)
			}
		}
	}
}
