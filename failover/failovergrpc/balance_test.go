package failovergrpc_test

import (
	"testing"

	testpb "google.golang.org/grpc/interop/grpc_testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// TestOpenStreamCounts checks that a stream still counts as an in-flight request after its first
// response, so that other calls go to the other endpoint until it ends.
func TestOpenStreamCounts(t *testing.T) { virtualtime.Test(t, openStreamCounts) }

func openStreamCounts(t *testing.T) {
	network := newMemoryNetwork(t, nil)
	one, two := network.server(t, nil), network.server(t, nil)
	s := network.setup(t, failover.Config{}, nil, one.addr, two.addr)
	if err := s.group.Update([]failover.Endpoint{{Name: "a", URL: one.addr}, {Name: "b", URL: two.addr}}); err != nil {
		t.Fatal(err)
	}
	st, err := s.client.FullDuplexCall(bounded(t))
	if err != nil {
		t.Fatal(err)
	}
	if err := st.Send(asks(1)); err != nil {
		t.Fatal(err)
	}
	if _, err := st.Recv(); err != nil {
		t.Fatal(err)
	}
	busy := one
	if n, _ := two.seen(); n > 0 {
		busy = two
	}
	for range 50 {
		if _, err := s.client.EmptyCall(bounded(t), &testpb.Empty{}); err != nil {
			t.Fatal(err)
		}
	}
	if n, _ := busy.seen(); n > 10 { // half of them would, if the stream did not count
		t.Errorf("%d of 50 calls went to the server with an open stream", n-1)
	}
	if err := st.CloseSend(); err != nil {
		t.Error(err)
	}
	if _, err := st.Recv(); err == nil {
		t.Error("the stream goes on")
	}
}
