package testbed

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/goleak"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const ms = time.Millisecond

// during returns a Queue.StateAt for a fault from 1 s to 2 s.
func during(fault State) func(time.Duration) State {
	return func(t time.Duration) State {
		if t >= time.Second && t < 2*time.Second {
			return fault
		}
		return State{Share: 1}
	}
}

func TestQueue(t *testing.T) {
	type request struct {
		at, due time.Duration
		err     error
	}
	for fault, requests := range map[State][]request{
		{Share: 1}: {{0, 100 * ms, nil}, {0, 200 * ms, nil}, {0, 0, ErrRefused}, {500 * ms, 600 * ms, nil}},
		{}: {
			{950 * ms, 2050 * ms, nil}, // interrupted by the stall
			{1500 * ms, 2150 * ms, nil},
			{3000 * ms, 3100 * ms, nil},
		},
		WarmingUp(0):                    {{1000 * ms, 1333 * ms, nil}},
		{Share: 1, Refuses: true}:       {{1500 * ms, 0, ErrRefused}, {2000 * ms, 2100 * ms, nil}},
		{Share: 1, Fails: 1, Bug: true}: {{1500 * ms, 0, ErrBug}},
	} {
		q := &Queue{Capacity: 10, MaxQueued: 1, StateAt: during(fault)}
		for _, r := range requests {
			if due, err := q.Enqueue(r.at); due.Round(ms) != r.due || err != r.err {
				t.Errorf("%+v, request at %v: got %v, %v; want %v, %v", fault, r.at, due, err, r.due, r.err)
			}
		}
	}
}

func TestDroppedRequestGetsNoResponse(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		q := &Queue{Capacity: 10, StateAt: during(State{Share: 1, Loses: 1})}
		q.Begin(time.Now().Add(-time.Second))
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if err := q.Handle(ctx, ""); err == nil || ctx.Err() == nil {
			t.Errorf("got %v before the client gave up", err)
		}
	})
}

func TestArrivals(t *testing.T) {
	const length = 1000 * time.Second
	times := Arrivals(1, 0, 10, length)
	if n := len(times); n < 9600 || n > 10400 { // four standard deviations
		t.Fatalf("got %d arrivals, want about 10000", n)
	}
	if !slices.IsSorted(times) || times[len(times)-1] >= length {
		t.Error("arrivals are out of order or exceed the length")
	}
	if short := Arrivals(1, 0, 10, length/2); !slices.Equal(short, times[:len(short)]) {
		t.Error("a shorter trial with the same seed has different arrivals")
	}
	if slices.Equal(times, Arrivals(2, 0, 10, length)) || slices.Equal(times, Arrivals(1, 1, 10, length)) {
		t.Error("the seed or the stream has no effect")
	}
}

// echoStatus responds with the status that the path names.
func echoStatus(_ context.Context, path string) error {
	if code, _ := strconv.Atoi(path); code != http.StatusOK {
		return StatusError{Code: code}
	}
	return nil
}

func TestServerRestartsAtItsAddress(t *testing.T) {
	s := &Server{Handler: echoStatus}
	if err := s.StartReserved(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	c := &http.Client{Transport: NewTransport(1)}
	defer c.CloseIdleConnections()
	url := s.URL()
	if err := Get(t.Context(), c, url+"/502"); !errors.Is(err, StatusError{Code: 502}) {
		t.Errorf("got %v, want status 502", err)
	}
	s.Stop()
	if Get(t.Context(), c, url+"/200") == nil {
		t.Error("a stopped server responded")
	}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	if err := Get(t.Context(), c, url+"/200"); err != nil {
		t.Error(err)
	}
}

func TestGRPCCodes(t *testing.T) {
	s := &Server{Handler: echoStatus, GRPC: true}
	if err := s.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	conn, err := grpc.NewClient(s.URL(), Plaintext())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for path, want := range map[string]codes.Code{
		"200": codes.OK, "500": codes.Internal, "503": codes.Unavailable, "504": codes.DeadlineExceeded,
	} {
		if got := status.Code(Check(t.Context(), conn, path)); got != want {
			t.Errorf("%s: got %v, want %v", path, got, want)
		}
	}
}

func TestDrainCompletesInFlightRequests(t *testing.T) {
	for _, overGRPC := range []bool{false, true} {
		started := make(chan struct{})
		s := &Server{GRPC: overGRPC, Handler: func(ctx context.Context, _ string) error {
			close(started)
			return Sleep(ctx, 50*ms)
		}}
		if err := s.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		drained := Go(func() {
			<-started
			s.Drain(t.Context())
			s.Close()
		})
		conn, err := grpc.NewClient(s.Addr, Plaintext())
		if err != nil {
			t.Fatal(err)
		}
		if overGRPC {
			err = Check(t.Context(), conn, "")
		} else {
			err = Get(t.Context(), &http.Client{Transport: NewTransport(1)}, s.URL())
		}
		if err := errors.Join(err, conn.Close()); err != nil {
			t.Errorf("gRPC %v: %v", overGRPC, err)
		}
		<-drained
	}
}

func TestBackend(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var b Backend
		want := func(what string, latency time.Duration, status error) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			start := time.Now()
			if err := b.Handle(ctx, ""); err != status || time.Since(start) != latency {
				t.Errorf("%s: got %v after %v, want %v after %v", what, err, time.Since(start), status, latency)
			}
		}
		want("zero value", 0, nil)
		b.Set(Behavior{Latency: 5 * ms, ErrorRatio: 1, ErrorLatency: ms})
		want("error", ms, StatusError{Code: 503})
		b.Set(Behavior{Latency: 5 * ms, TailRatio: 1, TailLatency: 400 * ms})
		want("tail", 400*ms, nil)
		b.Set(Behavior{Latency: 5 * ms})
		b.Stall(time.Second)
		want("stall", 1005*ms, nil)
		b.Stall(time.Hour)
		want("timeout", time.Minute, StatusError{Code: 504})
		time.AfterFunc(time.Second, func() { b.Stall(0) })
		want("stall that is ended early", 1005*ms, nil)
	})
}

func TestDrive(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		start, log := time.Now(), make(chan string, 10)
		record := func(what string) { log <- fmt.Sprint(what, " at ", time.Since(start)) }
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		Drive(ctx, start, []time.Duration{10 * ms, 20 * ms, 40 * ms}, func(i int) {
			record(fmt.Sprint("call ", i))
			time.Sleep(time.Second) // A slow call must not delay the next one.
		}, Event{20 * ms, func() { record("fault") }}, Event{30 * ms, cancel})
		record("end")
		close(log)
		for _, want := range []string{"call 0 at 10ms", "fault at 20ms", "call 1 at 20ms", "end at 1.02s"} {
			if got := <-log; got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestDriveAtRate(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Second)
		defer cancel()
		var calls atomic.Int64
		DriveAtRate(ctx, 10, func() {
			<-ctx.Done()
			calls.Add(1)
		})
		if n := calls.Load(); n < 800 || n > 1200 { // six standard deviations
			t.Errorf("got %d calls, want about 1000", n)
		}
	})
}

// TestClient checks both protocols, and that only a client with a group retries.
func TestClient(t *testing.T) {
	for _, overGRPC := range []bool{false, true} {
		for _, withGroup := range []bool{false, true} {
			var requests atomic.Int64
			s := &Server{GRPC: overGRPC, Handler: func(ctx context.Context, path string) error {
				if requests.Add(1) == 1 {
					path = "503"
				}
				return echoStatus(ctx, path)
			}}
			if err := s.Start(t.Context()); err != nil {
				t.Fatal(err)
			}
			defer s.Close()
			config := ClientConfig{URL: s.URL(), GRPC: overGRPC}
			if withGroup {
				config.Service, config.Group = "test", &failover.Config{Endpoints: []failover.Endpoint{{URL: s.URL()}}}
			}
			c, err := NewClient(config)
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			if err := c.Call(t.Context(), "200"); (err == nil) != withGroup {
				t.Errorf("gRPC %v, group %v: the first call returned %v", overGRPC, withGroup, err)
			}
			if err := c.Call(t.Context(), "200"); err != nil {
				t.Errorf("gRPC %v, group %v: %v", overGRPC, withGroup, err)
			}
		}
	}
}
