package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// restartingBackend refuses connections for 3 s, and then records what it receives.
type restartingBackend struct {
	back     time.Time
	requests atomic.Int64
	bodies   chan string // of the requests that have arrived in full
}

func newRestartingBackend() *restartingBackend {
	return &restartingBackend{back: time.Now().Add(3 * time.Second), bodies: make(chan string, 1000)}
}

func (b *restartingBackend) RoundTrip(r *http.Request) (*http.Response, error) {
	if time.Now().Before(b.back) {
		refusing := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		}}
		return refusing.RoundTrip(r)
	}
	defer r.Body.Close()
	b.requests.Add(1)
	body, err := io.ReadAll(r.Body)
	if err == nil || int64(len(body)) == r.ContentLength {
		b.bodies <- string(body)
		return respond(http.StatusOK), nil
	}
	return nil, err
}

// postThroughProxy writes a POST to a reverse proxy, over a connection that can buffer all of it. It
// closes the connection after the timeout, and returns when the proxy's handler has.
func postThroughProxy(t *testing.T, via http.RoundTripper, headersAndBody string, timeout time.Duration) {
	proxy := &httputil.ReverseProxy{
		Transport:    via,
		Rewrite:      func(r *httputil.ProxyRequest) { r.Out.URL.Scheme, r.Out.URL.Host = "http", "svc.test" },
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) {},
	}
	handled := make(chan struct{})
	s := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		defer close(handled)
		proxy.ServeHTTP(w, r)
	})}
	l := bufconn.Listen(1 << 20)
	go func() { _ = s.Serve(l) }()
	defer s.Close()
	conn, err := l.Dial()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "POST / HTTP/1.1\r\nHost: proxy.test\r\n", headersAndBody)
	defer time.AfterFunc(timeout, func() { _ = conn.Close() }).Stop()
	<-handled
}

func TestProxyDeliversOnlyForClientsThatStay(t *testing.T) {
	const sized, chunked = "Content-Length: %d\r\n\r\n%s", "Transfer-Encoding: chunked\r\n\r\n%x\r\n%s\r\n0\r\n\r\n"
	for name, tc := range map[string]struct {
		format  string
		size    int
		nested  bool
		aborted bool // the body cannot be read ahead, so the backend sees its beginning
	}{
		"short":             {format: sized, size: 10},
		"at the limit":      {format: sized, size: 256 << 10},
		"chunked":           {format: chunked, size: 256 << 10},
		"nested transports": {format: sized, size: 10, nested: true},
		"long":              {format: sized, size: 500 << 10, aborted: true},
		"long and chunked":  {format: chunked, size: 500 << 10, aborted: true},
		"Expect":            {format: "Expect: 100-continue\r\n" + sized, size: 10, aborted: true},
		"Trailer":           {format: "Trailer: Digest\r\n" + chunked, size: 10, aborted: true},
	} {
		body := strings.Repeat("abcdefg", tc.size/7+1)[:tc.size]
		post := func(t *testing.T, timeout time.Duration) *restartingBackend {
			backend := newRestartingBackend()
			_, via := waitingClient(t, backend.RoundTrip)
			if tc.nested {
				inner := via // A wrapper that changes the host makes both transports guard the request.
				via = newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
					r = r.Clone(r.Context())
					r.URL.Host = "inner.test"
					return inner.RoundTrip(r)
				}), "http://svc.test").transport
			}
			postThroughProxy(t, via, fmt.Sprintf(tc.format, tc.size, body), timeout)
			wantNoWaitMemory(t)
			return backend
		}
		inBubble(t, name+"/stays", func(t *testing.T) {
			if b := post(t, time.Minute); len(b.bodies) != 1 || <-b.bodies != body {
				t.Error("the body has not arrived once and intact")
			}
		})
		inBubble(t, name+"/leaves", func(t *testing.T) {
			if b := post(t, time.Second); len(b.bodies) > 0 || (b.requests.Load() > 0) != tc.aborted {
				t.Errorf("the backend got %d requests, %d of them in full", b.requests.Load(), len(b.bodies))
			}
		})
	}
}

func TestClientLeavesDuringTheWaitForAQuota(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l, err := quota.New("vendor", quota.Config{Limit: quota.Limit{Count: 1, Per: 5 * time.Second}})
		if err != nil {
			t.Fatal(err)
		}
		backend := newRestartingBackend()
		backend.back = time.Now()
		s := newSetup(t, failover.Config{Quotas: []*quota.Limiter{l}}, backend, "http://svc.test")
		for _, timeout := range []time.Duration{time.Minute, time.Second} {
			postThroughProxy(t, s.transport, "Content-Length: 4\r\n\r\nbody", timeout)
		}
		if n := backend.requests.Load(); n != 1 {
			t.Errorf("the backend got %d requests, want only the first", n)
		}
	})
}

func wantNoWaitMemory(t *testing.T) {
	t.Helper()
	if requests, responses := failoverhttp.WaitMemory(); requests != 0 || responses != 0 {
		t.Errorf("%d bytes are still reserved for requests, and %d for responses", requests, responses)
	}
}

// inHandler returns a context like that of an inbound request.
func inHandler(t *testing.T) context.Context {
	return context.WithValue(t.Context(), http.ServerContextKey, new(http.Server))
}

func postStream(ctx context.Context, via http.RoundTripper, body io.Reader, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://svc.test/", body)
	resp, err := via.RoundTrip(req)
	if err != nil {
		return err
	}
	return resp.Body.Close()
}

func TestReadAhead(t *testing.T) {
	inBubble(t, "an attempt takes over from a pending read", func(t *testing.T) {
		backend := newRestartingBackend()
		_, via := waitingClient(t, backend.RoundTrip)
		body, producer := io.Pipe()
		go fmt.Fprint(producer, "early ")
		time.AfterFunc(6*time.Second, func() {
			fmt.Fprint(producer, "late ")
			fmt.Fprint(producer, "last")
			_ = producer.Close()
		})
		if err := postStream(inHandler(t), via, body, time.Minute); err != nil || <-backend.bodies != "early late last" {
			t.Errorf("the body has not arrived intact: %v", err)
		}
	})
	inBubble(t, "a pending read ends with the call", func(t *testing.T) {
		_, via := waitingClient(t, newRestartingBackend().RoundTrip)
		body, _ := io.Pipe()
		began := time.Now()
		if err := postStream(inHandler(t), via, body, time.Second); err == nil || time.Since(began) > time.Second {
			t.Errorf("the call ends after %v with %v", time.Since(began), err)
		}
	})
	inBubble(t, "a read error reaches the caller", func(t *testing.T) {
		_, via := waitingClient(t, newRestartingBackend().RoundTrip)
		body := &trackedBody{Reader: iotest.TimeoutReader(strings.NewReader("part"))}
		if err := postStream(inHandler(t), via, body, time.Minute); !errors.Is(err, iotest.ErrTimeout) {
			t.Errorf("the call ends with %v", err)
		}
		body.wantClosed(t)
	})
	inBubble(t, "only handlers read ahead", func(t *testing.T) {
		_, via := waitingClient(t, newRestartingBackend().RoundTrip)
		body := &trackedBody{Reader: strings.NewReader("body")}
		if err := postStream(t.Context(), via, body, time.Second); err == nil || body.reads > 0 {
			t.Errorf("the call ends after %d reads with %v", body.reads, err)
		}
	})
}

func TestReadAheadIsBounded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const calls = 400
		backend, content := newRestartingBackend(), strings.Repeat("x", 200<<10)
		_, via := waitingClient(t, backend.RoundTrip)
		var all sync.WaitGroup
		var read atomic.Int64
		for range calls {
			all.Go(func() {
				body := io.TeeReader(strings.NewReader(content), byteCounter{&read})
				if err := postStream(inHandler(t), via, body, time.Minute); err != nil || <-backend.bodies != content {
					t.Errorf("the body has not arrived intact: %v", err)
				}
			})
		}
		time.AfterFunc(2*time.Second, func() {
			if n := read.Load(); n < 32<<20 || n > 64<<20+calls*4<<10 {
				t.Errorf("%d bytes were read ahead", n)
			}
		})
		all.Wait()
		wantNoWaitMemory(t)
	})
}

func TestReadAheadIsFreedOnceItHasBeenSent(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		const size = 200_000
		backend := newRestartingBackend()
		_, via := waitingClient(t, backend.RoundTrip)
		calls := manyCalls(100)
		heapAtMost := watchHeap(t)
		responses := make([]*http.Response, calls)
		var all sync.WaitGroup
		for i := range responses {
			all.Go(func() {
				ctx, cancel := context.WithTimeout(inHandler(t), time.Minute)
				t.Cleanup(cancel)
				req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://svc.test/", blankBody(size))
				resp, err := via.RoundTrip(req)
				if err != nil {
					t.Error(err)
					return
				}
				responses[i] = resp
				<-backend.bodies
			})
		}
		time.Sleep(2 * time.Second) // The calls wait, and their bodies are read ahead.
		heapAtMost(memoryBound+calls*heapPerCall, "while the calls wait")
		all.Wait()
		heapAtMost(calls*heapPerCall, "while the responses are open")
		for _, resp := range responses {
			if resp != nil {
				_ = resp.Body.Close()
			}
		}
	})
}

type byteCounter struct{ n *atomic.Int64 }

func (c byteCounter) Write(p []byte) (int, error) {
	c.n.Add(int64(len(p)))
	return len(p), nil
}
