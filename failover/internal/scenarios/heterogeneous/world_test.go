package heterogeneous

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

const ms, sec = time.Millisecond, time.Second

// A server returns the HTTP status and the latency for a request at some time of the test.
type server func(at time.Duration) (int, time.Duration)

func always(code int, latency time.Duration) server {
	return func(time.Duration) (int, time.Duration) { return code, latency }
}

var healthy = always(200, 20*ms)

func (s server) except(from, to time.Duration, fault server) server {
	return func(at time.Duration) (int, time.Duration) {
		if from <= at && at < to {
			return fault(at)
		}
		return s(at)
	}
}

// grpcCodes has the counterpart of each status that the tests use.
var grpcCodes = map[int]codes.Code{401: codes.Unauthenticated, 404: codes.NotFound, 429: codes.ResourceExhausted, 503: codes.Unavailable, 521: codes.Aborted}

// A world has the endpoints a.test and perhaps b.test, on a network in memory.
type world struct {
	config          failover.Config
	a, b            server
	standby         bool // b has a lower priority
	retryOn, failOn int  // statuses for RetryStatus and FailStatus
	write           bool // calls must not be repeated
	dnsDownFrom     time.Duration
	sign            signer
	around          func(call) call

	start     time.Time
	listeners map[string]*bufconn.Listener
}

type call = func(context.Context) error

func (w *world) respond(ctx context.Context, host string) int {
	code, latency := map[string]server{"a.test": w.a, "b.test": w.b}[host](time.Since(w.start))
	select {
	case <-time.After(latency):
	case <-ctx.Done():
		return 503
	}
	return code
}

func (w *world) dial(ctx context.Context, addr string) (net.Conn, error) {
	host, _, _ := strings.Cut(addr, ":")
	time.Sleep(ms)
	if w.dnsDownFrom > 0 && time.Since(w.start) >= w.dnsDownFrom {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Err: "server misbehaving", Name: host, IsTemporary: true}}
	}
	return w.listeners[host].DialContext(ctx)
}

func (w *world) serve(t testing.TB, protocol, host string) {
	l := bufconn.Listen(1 << 14)
	w.listeners[host] = l
	if protocol == "gRPC" {
		s := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
			if code := w.respond(s.Context(), host); code != 200 {
				return status.Error(grpcCodes[code], "no")
			}
			return s.SendMsg(&emptypb.Empty{})
		}))
		go s.Serve(l)
		t.Cleanup(s.Stop)
		return
	}
	s := &http.Server{Protocols: httpProtocols(protocol), Handler: http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) { rw.WriteHeader(w.respond(r.Context(), host)) })}
	go s.Serve(nettest.PipeDeadlines(l))
	t.Cleanup(func() { s.Close() })
}

func httpProtocols(protocol string) *http.Protocols {
	p := new(http.Protocols)
	p.SetHTTP1(protocol != "HTTP2")
	p.SetUnencryptedHTTP2(protocol == "HTTP2")
	return p
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (w *world) overHTTP(t testing.TB, protocol string, g *failover.Group) call {
	var base http.RoundTripper = &http.Transport{Protocols: httpProtocols(protocol), MaxIdleConnsPerHost: 50, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return w.dial(ctx, addr) }}
	if w.sign != nil {
		base = failoverhttp.Wrap(base, func(next http.RoundTripper) http.RoundTripper {
			return roundTripper(func(r *http.Request) (*http.Response, error) {
				if err := w.sign(r.Context(), r.URL.Host, time.Since(w.start)); err != nil {
					return nil, err
				}
				return next.RoundTrip(r)
			})
		})
	}
	via := failoverhttp.NewTransport(g, base)
	t.Cleanup(via.CloseIdleConnections)
	via.Resend = func(*http.Request) bool { return !w.write }
	via.FailStatus = func(code int) bool { return code == w.failOn }
	via.RetryStatus = func(code int) bool { return code == w.retryOn || code == 503 }
	return func(ctx context.Context) error {
		req, _ := http.NewRequestWithContext(ctx, "POST", "http://svc/", nil)
		resp, err := via.RoundTrip(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode != 200 {
			return errors.New(resp.Status)
		}
		return nil
	}
}

func (*world) RequireTransportSecurity() bool { return false }

func (w *world) GetRequestMetadata(ctx context.Context, uri ...string) (map[string]string, error) {
	if w.sign == nil {
		return nil, nil
	}
	return nil, w.sign(ctx, strings.Split(uri[0], "/")[2], time.Since(w.start))
}

func (w *world) overGRPC(t testing.TB, g *failover.Group) call {
	conn, err := failovergrpc.NewClient(g, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithContextDialer(w.dial), grpc.WithPerRPCCredentials(w))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.Resend = func(string) bool { return !w.write }
	conn.FailCode = func(c codes.Code) bool { return c == grpcCodes[w.failOn] }
	conn.RetryCode = func(c codes.Code) bool { return c == grpcCodes[w.retryOn] || c == codes.Unavailable }
	return func(ctx context.Context) error { return conn.Invoke(ctx, "/s/m", &emptypb.Empty{}, &emptypb.Empty{}) }
}

func (w *world) attempt(ctx context.Context, e failover.Endpoint) error {
	switch code := w.respond(ctx, e.Name); code {
	case 200:
		return nil
	case 503:
		return cmp.Or(ctx.Err(), io.ErrUnexpectedEOF)
	default:
		return retry.Permanent(breaker.Neutral(fmt.Errorf("status %d", code)))
	}
}

func (w *world) client(t testing.TB, protocol string, cluster *gossip.Cluster) call {
	c, scheme := w.config, "http://"
	if protocol == "gRPC" {
		scheme = "passthrough:///"
	}
	c.Cluster = cluster
	c.Endpoints = []failover.Endpoint{{Name: "a.test", URL: scheme + "a.test"}, {Name: "b.test", URL: scheme + "b.test"}}
	if w.standby {
		c.Endpoints[1].Priority = 1
	}
	if w.b == nil {
		c.Endpoints = c.Endpoints[:1]
	}
	g, err := failover.New("svc", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { g.Close() })
	switch protocol {
	case "Do":
		return func(ctx context.Context) error { return g.Do(ctx, w.attempt) }
	case "gRPC":
		return w.overGRPC(t, g)
	}
	return w.overHTTP(t, protocol, g)
}

// run makes calls in turn from each member. It returns how many have failed, and the longest latency.
func (w *world) run(t testing.TB, protocol string, members []*gossip.Cluster, calls int, gap time.Duration) (failed int, longest time.Duration) {
	w.listeners = map[string]*bufconn.Listener{}
	w.serve(t, protocol, "a.test")
	w.serve(t, protocol, "b.test")
	var clients []call
	for _, m := range members {
		c := w.client(t, protocol, m)
		if w.around != nil {
			c = w.around(c)
		}
		clients = append(clients, c)
	}
	w.start = time.Now()
	var mu sync.Mutex
	var all sync.WaitGroup
	for i := range calls {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), 10*sec)
			defer cancel()
			began := time.Now()
			err := clients[i%len(clients)](ctx)
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, time.Since(began))
			if err != nil {
				failed++
			}
		})
		time.Sleep(gap)
	}
	all.Wait()
	return failed, longest
}
