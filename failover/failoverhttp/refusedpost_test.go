package failoverhttp_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func cleartextHTTP2() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

// rawBase returns a transport whose HTTP/2 connections, to any address, are handed to serve.
func rawBase(t *testing.T, serve func(addr string, c net.Conn)) *http.Transport {
	ended := t.Context()
	return &http.Transport{Protocols: cleartextHTTP2(), DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		l := bufconn.Listen(1 << 16)
		defer context.AfterFunc(ctx, func() { _ = l.Close() })()
		go func() {
			if c, err := l.Accept(); err == nil {
				context.AfterFunc(ended, func() { _ = c.Close() })
				serve(addr, c)
			}
		}()
		return l.DialContext(ctx)
	}}
}

// withDefaults returns a Transport with the default settings, whose endpoints are e0, e1 and so on.
func withDefaults(t *testing.T, base http.RoundTripper, endpoints int) http.RoundTripper {
	var c failover.Config
	for i := range endpoints {
		c.Endpoints = append(c.Endpoints, failover.Endpoint{URL: fmt.Sprint("http://e", i), Priority: i})
	}
	g, err := failover.New("svc", c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	return failoverhttp.NewTransport(g, base)
}

func postWithin(t *testing.T, via http.RoundTripper, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://svc/", strings.NewReader("order"))
	resp, err := via.RoundTrip(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

// TestPostThatIsAlwaysRefused has a server refuse each stream after its handler has run, as
// HAProxy 2.6 does if the handler panics.
func TestPostThatIsAlwaysRefused(t *testing.T) {
	for _, tc := range []struct {
		endpoints int
		timeout   time.Duration
	}{{1, 500 * ms}, {1, 2 * time.Second}, {1, 10 * time.Second}, {1, time.Minute}, {2, 10 * time.Second}, {8, 10 * time.Second}} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			forEachKeepAlive(t, func(t *testing.T, disabled bool) {
				var runs atomic.Int32
				base := rawBase(t, func(_ string, c net.Conn) { testserver.ServeRefusing(c, func() { runs.Add(1) }) })
				base.DisableKeepAlives = disabled
				if err := postWithin(t, withDefaults(t, base, tc.endpoints), tc.timeout); err == nil {
					t.Error("the call has succeeded")
				}
				if got := runs.Load(); got != 5 {
					t.Errorf("the handler ran %d times, want 5", got)
				}
			})
		})
	}
}

// forEachKeepAlive runs a test in virtual time for each value of http.Transport.DisableKeepAlives.
func forEachKeepAlive(t *testing.T, test func(t *testing.T, disabled bool)) {
	for _, disabled := range []bool{false, true} {
		t.Run(fmt.Sprint("DisableKeepAlives=", disabled), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) { test(t, disabled) })
		})
	}
}

func TestRefusedPostThatClosesItsConnection(t *testing.T) {
	for name, ask := range map[string]func(*http.Request){
		"field":  func(r *http.Request) { r.Close = true },
		"header": func(r *http.Request) { r.Header.Set("Connection", "close") },
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var runs atomic.Int32
				via := withDefaults(t, rawBase(t, func(_ string, c net.Conn) { testserver.ServeRefusing(c, func() { runs.Add(1) }) }), 1)
				_ = postWithin(t, stub(func(r *http.Request) (*http.Response, error) {
					ask(r)
					return via.RoundTrip(r)
				}), 10*time.Second)
				if got := runs.Load(); got != 5 {
					t.Errorf("the handler ran %d times, want 5", got)
				}
			})
		})
	}
}

// TestBrieflyRefusedPost checks when each send of a call is made.
func TestBrieflyRefusedPost(t *testing.T) {
	for _, tc := range []struct {
		endpoints, refusals int // the refusals of each endpoint
		timeout, from, to   time.Duration
	}{
		{1, 2, 100 * ms, 0, 6 * ms},
		{1, 3, 900 * ms, 220 * ms, 306 * ms},
		{1, 4, 900 * ms, 470 * ms, 606 * ms},
		{1, 4, time.Hour, 6 * time.Second, 8006 * ms},
		{2, 2, 100 * ms, 0, 6 * ms},
		{2, 3, 2 * time.Second, 740 * ms, 2 * time.Second},
	} {
		t.Run(fmt.Sprint(tc), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				var connected sync.Map
				base := rawBase(t, func(addr string, c net.Conn) {
					if _, again := connected.LoadOrStore(addr, true); again {
						testserver.RefuseFirst(c, 0)
						return
					}
					testserver.RefuseFirst(c, tc.refusals)
				})
				began := time.Now()
				err := postWithin(t, withDefaults(t, base, tc.endpoints), tc.timeout)
				if took := time.Since(began); err != nil || took < tc.from || took > tc.to {
					t.Errorf("got %v after %v, want a success after %v to %v", err, took, tc.from, tc.to)
				}
			})
		})
	}
}

// TestRefusedPostsThatOpenTheBreaker includes probes, which use a new connection for each send.
func TestRefusedPostsThatOpenTheBreaker(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		var runs atomic.Int32
		via := withDefaults(t, rawBase(t, func(_ string, c net.Conn) { testserver.ServeRefusing(c, func() { runs.Add(1) }) }), 2)
		for i := range 30 {
			_ = postWithin(t, via, 10*time.Second)
			if n := runs.Swap(0); n > 5 {
				t.Errorf("the handler ran %d times for call %d", n, i)
			}
		}
	})
}

func TestPostPassesTwoRefusingEndpoints(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		base := rawBase(t, func(addr string, c net.Conn) {
			if addr == "e2:80" {
				testserver.RefuseFirst(c, 0)
				return
			}
			testserver.ServeRefusing(c, func() {})
		})
		if err := postWithin(t, withDefaults(t, base, 3), time.Second); err != nil {
			t.Error(err)
		}
	})
}

// TestPostOutlastsAShutdown has a server accept connections for 3 s while it shuts down.
func TestPostOutlastsAShutdown(t *testing.T) {
	forEachKeepAlive(t, func(t *testing.T, disabled bool) {
		restarted := time.Now().Add(3 * time.Second)
		base := rawBase(t, func(_ string, c net.Conn) {
			if time.Now().Before(restarted) {
				testserver.RefuseAndLeave(c, func() {})
				return
			}
			testserver.RefuseFirst(c, 0)
		})
		base.DisableKeepAlives = disabled
		if err := postWithin(t, withDefaults(t, base, 1), 20*time.Second); err != nil {
			t.Error(err)
		}
	})
}

// TestBurstOfPosts sends a burst to a server whose stream limit net/http does not know yet.
//
// net/http can acknowledge the limit just before it writes a request that it has already admitted.
// The server then resets that stream with PROTOCOL_ERROR, as it does for plain calls. That code does
// not say that the request is unprocessed, so the POST must fail.
func TestBurstOfPosts(t *testing.T) {
	nettest.SkipUnderRace(t)
	for _, streams := range []int{1, 10} {
		for _, work := range []time.Duration{0, 5 * ms} {
			t.Run(fmt.Sprint(streams, " streams for ", work), func(t *testing.T) {
				forEachKeepAlive(t, func(t *testing.T, disabled bool) { burstOfPosts(t, streams, work, disabled) })
			})
		}
	}
}

func burstOfPosts(t *testing.T, streams int, work time.Duration, disableKeepAlives bool) {
	const calls, maxResets = 100, 10
	var runs, resets atomic.Int32
	l := bufconn.Listen(1 << 16)
	srv := &http.Server{ //nolint:gosec // it has no network
		Protocols: cleartextHTTP2(), HTTP2: &http.HTTP2Config{MaxConcurrentStreams: streams},
		Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			runs.Add(1)
			time.Sleep(work)
		}),
	}
	go func() { _ = srv.Serve(l) }()
	defer srv.Close()
	via := withDefaults(t, &http.Transport{Protocols: cleartextHTTP2(), DisableKeepAlives: disableKeepAlives, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		time.Sleep(20 * ms)
		return l.DialContext(ctx)
	}}, 1)
	var callers sync.WaitGroup
	for range calls {
		callers.Go(func() {
			err := postWithin(t, via, 900*ms)
			switch {
			case err == nil:
			case strings.Contains(err.Error(), "PROTOCOL_ERROR; received from peer"):
				resets.Add(1)
			default:
				t.Error(err)
			}
		})
	}
	callers.Wait()
	if n := resets.Load(); n > maxResets {
		t.Errorf("the server has reset %d calls, want at most %d", n, maxResets)
	}
	if n, succeeded := runs.Load(), calls-resets.Load(); n != succeeded {
		t.Errorf("the handler ran %d times for %d successful calls", n, succeeded)
	}
	time.Sleep(time.Second) // for dials whose requests have ended
}
