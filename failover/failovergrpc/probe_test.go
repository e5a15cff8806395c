package failovergrpc_test

import (
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
)

// TestStreamAsAProbe checks that a half-open breaker admits one stream as a probe, and rejects
// others until that has a response.
func TestStreamAsAProbe(t *testing.T) {
	answer := make(chan struct{})
	a := newServer(t, func(ctx context.Context, _ int) error {
		select {
		case <-answer:
		case <-ctx.Done():
		}
		return nil
	})
	changes := make(chan breaker.State, 9)
	c := failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 1, OpenTimeout: time.Millisecond}}
	c.Breaker.Hooks.StateChange = func(_, _ string, _, is breaker.State) { changes <- is }
	s := newSetup(t, c, nil, a.addr)
	s.group.Report("a", status.Error(codes.Unavailable, "down"))
	var probe grpc.ClientStream
	for probe == nil { // until the breaker is half-open
		st, err := s.client.FullDuplexCall(bounded(t))
		if err == nil {
			probe = st
		} else if !errors.Is(err, breaker.ErrOpen) {
			t.Fatal(err)
		}
	}
	if _, err := s.client.FullDuplexCall(bounded(t)); !errors.Is(err, breaker.ErrOpen) {
		t.Errorf("a second probe: %v", err)
	}
	close(answer)
	_ = probe.CloseSend()
	if err := probe.RecvMsg(&testpb.StreamingOutputCallResponse{}); err != io.EOF {
		t.Errorf("the probe ends with %v", err)
	}
	for is := range changes {
		if is == breaker.Closed {
			break
		}
	}
}

// TestIdleStreamAsAProbe checks that a probe on which neither side sends anything does not block
// other streams for long.
func TestIdleStreamAsAProbe(t *testing.T) {
	t.Parallel()
	a := newServer(t, nil)
	c := failover.Config{Breaker: breaker.Config{ConsecutiveFailures: 1, OpenTimeout: time.Millisecond}}
	s := newSetup(t, c, nil, a.addr)
	s.group.Report("a", status.Error(codes.Unavailable, "down"))
	through := func(call func() error) time.Duration {
		began := time.Now()
		for {
			err := call()
			if err == nil {
				return time.Since(began)
			}
			if !errors.Is(err, breaker.ErrOpen) {
				t.Fatal(err)
			}
			<-time.After(time.Millisecond)
		}
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	through(func() error { _, err := s.client.FullDuplexCall(ctx); return err })
	if took := through(func() error { _, err := s.client.EmptyCall(ctx, &testpb.Empty{}); return err }); took > 8*time.Second {
		t.Errorf("others were kept out for %v", took)
	}
}
