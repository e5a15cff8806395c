package upgrade

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/lastgood"
	"github.com/murmuration-go/murmuration/retry/quota"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// This file has the steps from d712a700.

// The program uploads 5 MiB, and keeps the GetBody of http.NewRequest. Every tenth request gets no
// response.
func TestALargeBodyIsHedged(t *testing.T) {
	c := failover.Config{Endpoints: calltest.Pods(2), Retry: retry.Policy{Hedge: &retry.Hedge{Delay: 200 * ms}}}
	withGroup(t, c, func(t *testing.T, g *failover.Group) {
		var requests atomic.Int32
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			r.Body.Close()
			if requests.Add(1)%10 == 0 {
				return time.Hour, 200
			}
			return 50 * ms, 200
		}))
		transport.Resend = func(*http.Request) bool { return true }
		data := make([]byte, 5<<20)
		atMost(t, 0, load(50, 15*sec, 10*sec, func(ctx context.Context, _ int) error {
			r := must(http.NewRequestWithContext(ctx, "PUT", "http://api/object", bytes.NewReader(data)))
			resp, err := transport.RoundTrip(r)
			if err != nil {
				return err
			}
			return resp.Body.Close()
		}), "of 50 uploads fail")
	})
}

// An overloaded server refuses all HTTP/2 streams for 12 s. Writes have 30 s, and may run twice.
func TestAPostOutlastsRefusals(t *testing.T) {
	withGroup(t, failover.Config{Queue: failover.QueueConfig{MaxWait: 30 * sec}}, func(t *testing.T, g *failover.Group) {
		var overloaded atomic.Bool
		time.AfterFunc(10*sec, func() { overloaded.Store(true) })
		time.AfterFunc(22*sec, func() { overloaded.Store(false) })
		transport := failoverhttp.NewTransport(g, refusingTransport(t, &overloaded))
		transport.Resend = func(*http.Request) bool { return true }
		atMost(t, 0, load(150, 200*ms, 30*sec, func(ctx context.Context, _ int) error { return send(ctx, transport, "POST", "/") }), "of 150 writes fail")
	})
}

// refusingTransport returns an HTTP/2 transport whose connections lead to serveOrRefuse.
func refusingTransport(t *testing.T, overloaded *atomic.Bool) *http.Transport {
	listener := bufconn.Listen(1 << 16)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go serveOrRefuse(conn, overloaded)
		}
	}()
	transport := &http.Transport{
		DialContext:     func(ctx context.Context, _, _ string) (net.Conn, error) { return listener.DialContext(ctx) },
		IdleConnTimeout: time.Minute,
		Protocols:       new(http.Protocols),
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return transport
}

// serveOrRefuse speaks HTTP/2 on a connection. After 1 ms it refuses a stream if the server is
// overloaded, and responds with 200 otherwise.
func serveOrRefuse(conn net.Conn, overloaded *atomic.Bool) {
	defer conn.Close()
	if _, err := io.ReadFull(conn, make([]byte, len(http2.ClientPreface))); err != nil {
		return
	}
	framer := http2.NewFramer(conn, conn)
	framer.WriteSettings()
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return
		}
		request, ok := frame.(*http2.HeadersFrame)
		if !ok {
			continue
		}
		time.Sleep(ms)
		if overloaded.Load() {
			framer.WriteRSTStream(request.StreamID, http2.ErrCodeRefusedStream)
			continue
		}
		const status200 = 0x88 // in HPACK's static table
		framer.WriteHeaders(http2.HeadersFrameParam{StreamID: request.StreamID, BlockFragment: []byte{status200}, EndHeaders: true, EndStream: true})
	}
}

// A client opens a watch with a deadline of 5 s again and again, and sees no event for two minutes.
// The server sends its headers at once.
func TestAQuietWatchKeepsItsConnection(t *testing.T) {
	c := failover.Config{Endpoints: []failover.Endpoint{{URL: "passthrough:///primary.test"}}}
	withGroup(t, c, func(t *testing.T, g *failover.Group) {
		listener, s := bufconn.Listen(1<<16), grpc.NewServer()
		healthpb.RegisterHealthServer(s, quietWatch{})
		go s.Serve(listener)
		defer s.Stop()
		var dials atomic.Int32
		dialer := grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			dials.Add(1)
			return listener.DialContext(ctx)
		})
		conn := must(failovergrpc.NewClient(g, dialer, grpc.WithTransportCredentials(insecure.NewCredentials())))
		defer conn.Close()
		load(24, 5001*ms, 5*sec, func(ctx context.Context, _ int) error {
			stream, err := healthpb.NewHealthClient(conn).Watch(ctx, new(healthpb.HealthCheckRequest))
			if err != nil {
				t.Errorf("a watch does not open: %v", err)
				return err
			}
			_, err = stream.Recv()
			return err
		})
		atMost(t, 1, dials.Load(), "connections are made")
	})
}

type quietWatch struct {
	healthpb.UnimplementedHealthServer
}

func (quietWatch) Watch(_ *healthpb.HealthCheckRequest, stream healthpb.Health_WatchServer) error {
	stream.SendHeader(nil)
	<-stream.Context().Done()
	time.Sleep(ms) // The client reaches its deadline before the status arrives.
	return nil
}

// The primary hangs for good. Its standby serves reads, and accepts writes once it has been promoted
// after 3 s. One call in five is a write.
func TestWritesReachAPromotedStandby(t *testing.T) {
	c := failover.Config{Endpoints: pair(), ActivePassive: &failover.ActivePassive{TwoWay: true}}
	withGroup(t, c, func(t *testing.T, g *failover.Group) {
		hangs := time.Now().Add(10 * sec)
		transport := failoverhttp.NewTransport(g, server(func(r *http.Request) (time.Duration, int) {
			age := time.Since(hangs)
			switch {
			case age < 0 && atPrimary(r):
				return 20 * ms, 200
			case atPrimary(r):
				return time.Hour, 200
			case age < 3*sec && r.Method == "POST":
				return 20 * ms, 403
			}
			return 20 * ms, 200
		}))
		atMost(t, 70, load(1500, 20*ms, 10*sec, func(ctx context.Context, i int) error {
			if i%5 == 0 {
				return send(ctx, transport, "POST", "/")
			}
			return send(ctx, transport, "GET", "/")
		}), "of 1500 calls fail")
	})
}

// newCache returns a cache whose values may be stale for an hour after any error of call.
func newCache(c lastgood.Config, call func(context.Context) error) *lastgood.Cache[int, int] {
	c.StaleFor = time.Hour
	c.Definitive = func(error) bool { return false }
	return must(lastgood.New(func(ctx context.Context, key int) (int, error) { return key, call(ctx) }, c))
}

// readKeys reads n keys in order, beginning with first, and returns how many have no value.
func readKeys(ctx context.Context, cache *lastgood.Cache[int, int], first, n int) (missing int) {
	for i := range n {
		if _, _, err := cache.Get(ctx, first+i); err != nil {
			missing++
		}
	}
	return missing
}

// A load takes 20 ms or, one time in four, 170 ms. Callers had 300 ms, and now have twice the default
// of MaxWait.
func TestAHealthyServerYieldsNoStaleValue(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var loads, staleValues atomic.Int32
		cache := newCache(lastgood.Config{FreshFor: 500 * ms}, func(ctx context.Context) error {
			if loads.Add(1)%4 == 0 {
				return sleep(ctx, 170*ms)
			}
			return sleep(ctx, 20*ms)
		})
		atMost(t, 0, load(40, sec, 500*ms, func(ctx context.Context, _ int) error {
			_, stale, err := cache.Get(ctx, 0)
			if stale {
				staleValues.Add(1)
			}
			return err
		}), "of 40 reads fail")
		atMost(t, 0, staleValues.Load(), "of 40 values are stale")
	})
}

// A scan reads 500 other keys just before an outage. MaxEntries was 100, and is now twice the number
// of the 80 popular keys.
func TestPopularValuesOutlastAScan(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var fault error
		cache := newCache(lastgood.Config{FreshFor: time.Hour, MaxEntries: 160}, func(context.Context) error { return fault })
		for range 10 {
			readKeys(t.Context(), cache, 0, 80)
		}
		readKeys(t.Context(), cache, 100, 500)
		fault = errors.New("down")
		atMost(t, 0, readKeys(t.Context(), cache, 0, 80), "of 80 popular keys have no value in an outage")
	})
}

// A job reads 105 keys in the same order again and again. MaxEntries was 100.
func TestALoopOverSlightlyTooManyKeysUsesTheCache(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var loads atomic.Int32
		cache := newCache(lastgood.Config{FreshFor: time.Hour, MaxEntries: 106}, func(context.Context) error {
			loads.Add(1)
			return nil
		})
		for range 5 {
			readKeys(t.Context(), cache, 0, 105)
		}
		atMost(t, 105, loads.Load(), "of 525 reads reach the server")
	})
}

// A frontend with an AttemptTimeout of 1 s calls a middle service, which calls a leaf with four
// workers. A request takes 20 ms there. Reports take 3 s, even if their client has left, and two of
// them arrive together every 10 s.
func TestAnExpensiveRequestDoesNotHurtTheOthers(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var reports atomic.Int32
		workers := make(chan struct{}, 4)
		leaf := internalClient(t, "leaf", retry.Policy{}, func(_ http.ResponseWriter, r *http.Request) {
			select {
			case workers <- struct{}{}:
				defer func() { <-workers }()
			case <-r.Context().Done():
				return
			}
			if r.URL.Path == "/report" {
				reports.Add(1)
				time.Sleep(3 * sec)
				return
			}
			time.Sleep(20 * ms)
		})
		middle := internalClient(t, "middle", retry.Policy{AttemptTimeout: sec}, func(w http.ResponseWriter, r *http.Request) {
			if err := send(r.Context(), leaf, "GET", r.URL.Path); err != nil {
				w.WriteHeader(503)
			}
		})
		var slow atomic.Int32
		failed := load(600, 50*ms, 10*sec, func(ctx context.Context, i int) error {
			if slot := i % 200; slot == 100 || slot == 101 {
				_ = send(retry.WithMaxAttempts(ctx, 1), middle, "GET", "/report")
				return nil
			}
			began := time.Now()
			err := send(ctx, middle, "GET", "/")
			if time.Since(began) > 500*ms {
				slow.Add(1)
			}
			return err
		})
		atMost(t, 6, reports.Load(), "reports run for 6 calls")
		atMost(t, 0, failed, "of 594 other calls fail")
		atMost(t, 0, slow.Load(), "of 594 other calls take over 0.5 s")
	})
}

// internalClient serves h in memory as a service in a chain, and returns a client of it.
func internalClient(t *testing.T, service string, p retry.Policy, h http.HandlerFunc) http.RoundTripper {
	listener := bufconn.Listen(1 << 16)
	s := &httptest.Server{Listener: nettest.PipeDeadlines(listener), Config: &http.Server{Handler: retryhttp.Internal(h)}}
	s.Start()
	t.Cleanup(s.Close)
	base := &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return listener.DialContext(ctx) }}
	t.Cleanup(base.CloseIdleConnections)
	endpoints := []failover.Endpoint{{URL: "http://" + service + ".test", Internal: true}}
	return failoverhttp.NewTransport(newGroup(t, service, failover.Config{Endpoints: endpoints, Retry: p}), base).Only("api")
}

// Four members make calls with MaxAttempts and a deadline of 4 s, and the server hangs after 10 s.
// The program has a fallback, and wants it soon.
func TestAHangIsReportedQuickly(t *testing.T) {
	live.InFleet(t, 4, gossip.Config{Cluster: "shop", AllowPlaintext: true}, func(t testing.TB, members []*gossip.Cluster) {
		hangs := time.Now().Add(10 * sec)
		api := server(func(*http.Request) (time.Duration, int) {
			if time.Now().After(hangs) {
				return time.Hour, 200
			}
			return 20 * ms, 200
		})
		var clients []http.RoundTripper
		for _, m := range members {
			c := failover.Config{Cluster: m, Endpoints: pair()[:1], Retry: retry.Policy{MaxAttempts: 3}}
			clients = append(clients, failoverhttp.NewTransport(newGroup(t, "api", c), api))
		}
		var slow atomic.Int32
		load(600, 50*ms, 4*sec, func(ctx context.Context, i int) error {
			began := time.Now()
			err := send(retry.WithFailFast(ctx), clients[i%len(clients)], "GET", "/")
			if began.Sub(hangs) < 5*sec {
				return err // The cluster has not yet recognised the hang.
			}
			if time.Since(began) > sec {
				slow.Add(1)
			}
			return err
		})
		atMost(t, 100, slow.Load(), "of the last 300 calls take over 1 s")
	})
}

// A provider allows 600 calls a minute, but at most 20 in a second. The first batch comes five
// minutes after the start.
func TestTheFirstBatchIsPaced(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		limit := quota.Limit{Count: 600, Per: time.Minute, Burst: 10}
		limiter := must(quota.New("api", quota.Config{Limit: limit}))
		defer limiter.Close()
		time.Sleep(5 * time.Minute)
		calls, peak := map[int64]int{}, 0
		for range 200 {
			if err := limiter.Wait(t.Context()); err != nil {
				t.Fatal(err)
			}
			second := time.Now().Unix()
			calls[second]++
			peak = max(peak, calls[second])
		}
		atMost(t, 20, peak, "calls are sent in one second")
	})
}
