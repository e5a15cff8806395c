package failovergrpc_test

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/outcometest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Once headers have arrived a stream is not opened again, even if the application has not asked for
// them. The application can read the headers although the stream has failed.
func TestStreamWithHeadersIsNotReopened(t *testing.T) {
	a := newServer(t, func(ctx context.Context, _ int) error {
		_ = grpc.SendHeader(ctx, metadata.Pairs("from", "a"))
		return status.Error(codes.Unavailable, "later")
	})
	s := newSetup(t, failover.Config{}, nil, a.addr)
	e := &setup{Recorder: new(outcometest.Recorder)}
	g := e.newGroup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
	for name, client := range map[string]testpb.TestServiceClient{
		"conn":         s.client,
		"interceptors": single(t, g, a.addr, failovergrpc.DialOptions(g)...),
		"one alone":    single(t, g, a.addr, grpc.WithStreamInterceptor(failovergrpc.StreamClientInterceptor(g))),
	} {
		before, _ := a.seen()
		st, err := client.FullDuplexCall(bounded(t))
		if err != nil {
			t.Fatal(err)
		}
		_, err = st.Recv()
		wantCode(t, err, codes.Unavailable)
		if md, err := st.Header(); err != nil || len(md["from"]) != 1 {
			t.Errorf("%s: the header is %v, %v", name, md, err)
		}
		a.wants(t, before+1, 0)
	}
	s.conn.Close()
	s.Want(t, failure)
	e.Want(t, failure, failure)
}

// TestIdleAfterHeaders checks that headers count as a response, however long the stream is idle
// afterwards.
func TestIdleAfterHeaders(t *testing.T) {
	virtualtime.Test(t, idleAfterHeaders)
}

func idleAfterHeaders(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	a := network.server(t, func(ctx context.Context, _ int) error {
		_ = grpc.SendHeader(ctx, nil)
		return hold(ctx, 0)
	})
	service := upstream.NewService("svc")
	s := network.setup(t, failover.Config{Cluster: clustertest.Of(service)}, nil, a.addr)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	st, err := s.client.FullDuplexCall(ctx)
	if err != nil {
		t.Fatal(err)
	}
	_, err = st.Recv()
	wantCode(t, err, codes.DeadlineExceeded)
	s.conn.Close()
	if got := service.Endpoint("a").Sample().Totals; got.FailSlow+got.FailFast != 0 {
		t.Errorf("evidence is %+v", got)
	}
}

// TestSubscription checks that a stream that is idle after its headers does not count as waiting
// for a response. Many such streams would make an endpoint seem unresponsive.
func TestSubscription(t *testing.T) {
	a := newServer(t, func(ctx context.Context, _ int) error {
		_ = grpc.SendHeader(ctx, nil)
		return hold(ctx, 0)
	})
	service := upstream.NewService("svc")
	s := newSetup(t, failover.Config{Cluster: clustertest.Of(service)}, nil, a.addr)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := s.client.StreamingOutputCall(ctx, asks(1)); err != nil {
		t.Fatal(err)
	}
	late := time.After(10 * time.Second)
	for {
		got := service.Endpoint("a").Sample()
		if got.Totals.OK == 1 && got.Flow.InFlight == 0 {
			return
		}
		select {
		case <-time.After(time.Millisecond):
		case <-late:
			t.Fatalf("the sample is %+v", got)
		}
	}
}
