package failovergrpc_test

import (
	"context"
	"io"
	"slices"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/priority"
)

const previous = "grpc-previous-rpc-attempts"

// two is a setup of two endpoints, of which the first never works.
func two(t *testing.T, internal bool, first, second *server) *setup {
	s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{
		{Name: "first", URL: first.addr, Internal: internal},
		{Name: "second", URL: second.addr, Internal: internal, Priority: 1},
	}, Retry: retry.Policy{MaxAttempts: 2}}, nil)
	s.conn.Resend = func(string) bool { return true }
	return s
}

// TestPreviousAttempts checks that only internal endpoints receive the number of previous attempts,
// even if a proxy has copied it from its inbound call.
func TestPreviousAttempts(t *testing.T) {
	for _, internal := range []bool{true, false} {
		first, second := newServer(t, unavailable), newServer(t, nil)
		s := two(t, internal, first, second)
		copied := metadata.AppendToOutgoingContext(bounded(t), previous, "7", "k", "v")
		for _, ctx := range []context.Context{bounded(t), copied, retry.WithPrevious(copied, 3)} {
			if _, err := s.client.EmptyCall(ctx, &testpb.Empty{}); err != nil {
				t.Fatal(err)
			}
		}
		wantFirst, wantSecond := []string{"-", "-", "3"}, []string{"1", "1", "4"}
		if !internal {
			wantFirst, wantSecond = []string{"-", "-", "-"}, []string{"-", "-", "-"}
		}
		if a, b := first.told(previous), second.told(previous); !slices.Equal(a, wantFirst) || !slices.Equal(b, wantSecond) {
			t.Errorf("internal %v: the servers are told %q and %q, want %q and %q", internal, a, b, wantFirst, wantSecond)
		}
		if k := second.told("k"); !slices.Equal(k, []string{"-", "v", "v"}) {
			t.Errorf("the other metadata is %q", k)
		}
		if md, _ := metadata.FromOutgoingContext(copied); md.Get(previous)[0] != "7" {
			t.Error("the caller's metadata is changed")
		}
	}
}

// TestPreviousAttemptsOfAStream checks that reopening a stream whose first attempt reached no
// server does not count as a retry.
func TestPreviousAttemptsOfAStream(t *testing.T) {
	second := newServer(t, nil)
	s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{
		{Name: "first", URL: nobody(t), Internal: true},
		{Name: "second", URL: second.addr, Internal: true, Priority: 1},
	}}, nil)
	pingPong(t, s.client)
	if told := second.told(previous); !slices.Equal(told, []string{"-"}) {
		t.Errorf("the server is told %q", told)
	}
}

// TestPushbackIsPropagated checks that an internal endpoint's signal that a retry is useless is
// propagated upstream. From any other endpoint it only ends the call.
func TestPushbackIsPropagated(t *testing.T) {
	for _, internal := range []bool{true, false} {
		first, second := newServer(t, pushes(codes.Unavailable, "-1")), newServer(t, nil)
		s := two(t, internal, first, second)
		for _, call := range []func(context.Context) error{
			func(ctx context.Context) error {
				_, err := s.client.EmptyCall(ctx, &testpb.Empty{})
				return err
			},
			func(ctx context.Context) error {
				st, err := s.client.StreamingOutputCall(ctx, asks(1))
				if err == nil {
					_, err = st.Recv()
				}
				return err
			},
		} {
			ctx := retry.WithPrevious(bounded(t), 0)
			wantCode(t, call(ctx), codes.Unavailable)
			if retry.Discouraged(ctx) != internal {
				t.Errorf("internal %v: passed on %v", internal, retry.Discouraged(ctx))
			}
		}
		second.wants(t, 0, 0)
	}
}

// gRPC's own retries stay off even if dial options or the target's service config ask for them.
func TestNothingMultiplies(t *testing.T) {
	a := newServer(t, unavailable)
	own := grpc.WithDefaultServiceConfig(`{"methodConfig": [{"name": [{}], "retryPolicy": {
		"maxAttempts": 4, "initialBackoff": "0.001s", "maxBackoff": "0.001s", "backoffMultiplier": 1, "retryableStatusCodes": ["UNAVAILABLE"]}}]}`)
	s := newSetup(t, failover.Config{}, []grpc.DialOption{own}, a.addr)
	_, err := s.client.EmptyCall(bounded(t), &testpb.Empty{})
	wantCode(t, err, codes.Unavailable)
	a.wants(t, 3, 0)
	st, err := s.client.StreamingOutputCall(bounded(t), asks(1))
	if err != nil {
		t.Fatal(err)
	}
	if _, err = st.Recv(); err == io.EOF {
		t.Error("it went well")
	}
	a.wants(t, 6, 3)
}

// TestClass checks that only internal endpoints receive the criticality of a call or a stream, and
// never one that was copied from another call.
func TestClass(t *testing.T) {
	const key = "murmuration-priority"
	for _, internal := range []bool{true, false} {
		server := newServer(t, nil)
		s := newSetup(t, failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: server.addr, Internal: internal}}}, nil)
		copied := metadata.AppendToOutgoingContext(bounded(t), key, "critical-plus")
		for _, ctx := range []context.Context{copied, priority.With(copied, priority.Sheddable)} {
			if _, err := s.client.EmptyCall(ctx, &testpb.Empty{}); err != nil {
				t.Fatal(err)
			}
			st, err := s.client.StreamingOutputCall(ctx, asks(1))
			if err != nil {
				t.Fatal(err)
			}
			if _, err = st.Recv(); err != nil {
				t.Fatal(err)
			}
		}
		want := []string{"-", "-", "sheddable", "sheddable"}
		if !internal {
			want = []string{"-", "-", "-", "-"}
		}
		if got := server.told(key); !slices.Equal(got, want) {
			t.Errorf("internal %v: the server is told %q, want %q", internal, got, want)
		}
	}
}
