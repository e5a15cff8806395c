package trial

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestHangHoldsRequestsUntilRestored(t *testing.T) {
	const serviceTime = 20 * time.Millisecond
	s, err := NewServer(t.Context(), false, serviceTime, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	virtualtime.Test(t, func(t *testing.T) {
		s.Inject(Fault{Hangs: true})
		time.AfterFunc(3*time.Second, func() { s.Restore(t.Context()) })
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if s.handle(ctx, "1") == nil {
			t.Error("a request completed during the fault")
		}
		err := s.handle(t.Context(), "2")
		if got, want := time.Since(start), 3*time.Second+serviceTime; err != nil || got != want {
			t.Errorf("handle returned %v after %v, want nil after %v", err, got, want)
		}
	})
}

// meanWork is the service time of the servers below.
const meanWork = 50 * time.Millisecond

func startServer(t *testing.T, overGRPC bool, workers int) *Server {
	t.Helper()
	s, err := NewServerWithCapacity(t.Context(), overGRPC, Capacity{Workers: workers, ServiceTime: meanWork}, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func TestDroppedRequestGetsNoResponseAfterTheFault(t *testing.T) {
	s := startServer(t, false, 0)
	virtualtime.Test(t, func(t *testing.T) {
		s.Inject(Fault{Drops: true})
		time.AfterFunc(time.Second, func() { s.Inject(Fault{}) })
		start := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), Deadline)
		defer cancel()
		if err := s.handle(ctx, "1"); !errors.Is(err, errClientLeft) || time.Since(start) != Deadline {
			t.Errorf("handle returned %v after %v, want a timeout after %v", err, time.Since(start), Deadline)
		}
		if err := s.handle(t.Context(), "2"); err != nil {
			t.Errorf("a request failed after the fault: %v", err)
		}
	})
}

func TestWorkerServesHeldRequestsInOrder(t *testing.T) {
	s := startServer(t, false, 1)
	virtualtime.Test(t, func(t *testing.T) {
		const held, hang = 20, time.Minute
		start := time.Now()
		finished := make([]time.Duration, held+1)
		var requests sync.WaitGroup
		send := func(i int) {
			requests.Go(func() {
				if err := s.handle(t.Context(), "1"); err != nil {
					t.Error(err)
				}
				finished[i] = time.Since(start)
			})
			synctest.Wait()
		}
		s.Inject(Fault{Hangs: true})
		for i := range held {
			send(i)
		}
		time.Sleep(hang)
		s.Inject(Fault{})
		send(held)
		requests.Wait()
		if finished[0] <= hang || !slices.IsSorted(finished) {
			t.Errorf("the requests finished at %v, want them in order after %v", finished, hang)
		}
	})
}

func TestAbandonedRequestsOccupyTheWorkers(t *testing.T) {
	const workers, abandoned = 4, 1200
	s := startServer(t, false, workers)
	virtualtime.Test(t, func(t *testing.T) {
		s.Inject(Fault{Hangs: true})
		for range abandoned {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			err := s.handle(ctx, "1")
			cancel()
			if !errors.Is(err, errClientLeft) {
				t.Fatalf("got %v during the fault, want a timeout", err)
			}
		}
		s.Inject(Fault{})
		for _, want := range []struct{ from, to time.Duration }{
			{14500 * time.Millisecond, 15500 * time.Millisecond}, // The backlog takes 1200 / 4 * 50 ms.
			{meanWork / 2, 3 * meanWork},                         // Then it is gone.
		} {
			start := time.Now()
			err := s.handle(t.Context(), "2")
			if got := time.Since(start); err != nil || got < want.from || got > want.to {
				t.Errorf("handle returned %v after %v, want nil after %v to %v", err, got, want.from, want.to)
			}
		}
	})
}

func TestCloseEndsWaitingRequests(t *testing.T) {
	for name, test := range map[string]struct {
		overGRPC bool
		fault    Fault
	}{
		"http/held":    {false, Fault{Hangs: true}},
		"http/dropped": {false, Fault{Drops: true}},
		"grpc/held":    {true, Fault{Hangs: true}},
		"grpc/dropped": {true, Fault{Drops: true}},
	} {
		t.Run(name, func(t *testing.T) {
			s := startServer(t, test.overGRPC, 1)
			s.Inject(test.fault)

			// This second listener shows when the handler starts and returns.
			arrived, returned := make(chan struct{}), make(chan error, 1)
			front := testbed.Server{GRPC: test.overGRPC, Handler: func(ctx context.Context, path string) error {
				close(arrived)
				err := s.handle(ctx, path)
				returned <- err
				return err
			}}
			if err := front.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			client, err := testbed.NewClient(testbed.ClientConfig{URL: front.URL(), GRPC: test.overGRPC})
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			called := testbed.Go(func() { _ = client.Call(t.Context(), "1") })
			<-arrived
			front.Close()
			if err := <-returned; !errors.Is(err, errClientLeft) {
				t.Errorf("the handler returned %v, want %v", err, errClientLeft)
			}
			<-called
		})
	}
}
