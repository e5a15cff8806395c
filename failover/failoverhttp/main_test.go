package failoverhttp_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/outcometest"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

func TestMain(m *testing.M) {
	flag.Parse()
	_ = flag.Set("test.parallel", "32") // parallel tests wait for a timeout or a lookup, and use little CPU
	testenv.ReduceGC()
	goleak.VerifyTestMain(m)
}

const (
	success = breaker.OutcomeSuccess
	failure = breaker.OutcomeFailure
	neutral = breaker.OutcomeNeutral
)

// setup is a group of endpoints with a Transport and a Client. There are no waits between
// attempts unless Retry sets them.
type setup struct {
	*outcometest.Recorder
	group     *failover.Group
	transport *failoverhttp.Transport
	client    *http.Client
}

func newSetup(tb testing.TB, c failover.Config, base http.RoundTripper, urls ...string) *setup {
	tb.Helper()
	s := &setup{Recorder: new(outcometest.Recorder)}
	for i, u := range urls {
		c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: string(rune('a' + i)), URL: u, Priority: i})
	}
	if c.Retry.MaxAttempts == 0 {
		c.Retry.MaxAttempts = 3
	}
	if c.Queue.MaxWait == 0 {
		c.Queue.MaxWait = -1
	}
	if c.Retry.BaseDelay == 0 {
		c.Retry.BaseDelay = -1
	}
	if c.Breaker.ConsecutiveFailures == 0 {
		c.Breaker.ConsecutiveFailures = 1000
	}
	c.Breaker.Classify = s.Classify
	g, err := failover.New("svc", c)
	if err != nil {
		tb.Fatal(err)
	}
	if base == nil {
		b := new(http.Transport)
		tb.Cleanup(b.CloseIdleConnections)
		base = b
	}
	s.group = g
	s.transport = failoverhttp.NewTransport(g, base)
	s.client = &http.Client{Transport: s.transport}
	return s
}

// server starts a server that responds with fn, which also gets the number of the request, from 1.
func server(tb testing.TB, fn func(n int, w http.ResponseWriter, r *http.Request)) *httptest.Server {
	tb.Helper()
	s := httptest.NewServer(numbered(fn))
	tb.Cleanup(s.Close)
	return s
}

// pipeServer is like server, but for tests in virtual time. It returns a transport that dials
// the server for every address.
//
// It uses net.Pipe because a read deadline of bufconn can expire after it has been cleared. An HTTP/1
// server then cancels the context of every later request on that connection.
func pipeServer(tb testing.TB, fn func(n int, w http.ResponseWriter, r *http.Request)) *http.Transport {
	return servePipes(tb, &http.Server{Handler: numbered(fn)})
}

// servePipes is like pipeServer, but starts a server that the test has configured.
func servePipes(tb testing.TB, srv *http.Server) *http.Transport {
	l := make(pipes)
	go func() { _ = srv.Serve(l) }()
	base := &http.Transport{DialContext: l.dial}
	tb.Cleanup(func() {
		synctest.Wait() // A dial can outlast its request, and must end before the listener closes.
		base.CloseIdleConnections()
		_ = srv.Shutdown(context.Background())
	})
	return base
}

// numbered returns a handler that calls fn with the number of each request, from 1.
func numbered(fn func(n int, w http.ResponseWriter, r *http.Request)) http.Handler {
	var n atomic.Int64
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fn(int(n.Add(1)), w, r) })
}

// statuses returns a handler that responds with the given statuses in turn, and then repeats the
// last one.
func statuses(codes ...int) func(int, http.ResponseWriter, *http.Request) {
	return func(n int, w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.WriteHeader(codes[min(n, len(codes))-1])
		fmt.Fprintf(w, "answer %d", n)
	}
}

// nobody returns a URL on which nothing listens.
func nobody(tb testing.TB) string {
	tb.Helper()
	return "http://" + clustertest.RefusingAddr(tb)
}

func request(tb testing.TB, method, url, body string) *http.Request {
	tb.Helper()
	var r io.Reader
	if body != "" {
		r = strings.NewReader(body)
	}
	req, err := http.NewRequestWithContext(context.Background(), method, url, r)
	if err != nil {
		tb.Fatal(err)
	}
	return req
}

// read returns the status and the body of a response.
func read(tb testing.TB, resp *http.Response, err error) (int, string) {
	tb.Helper()
	if err != nil {
		tb.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		tb.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// stub is a base RoundTripper.
type stub func(*http.Request) (*http.Response, error)

func (f stub) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func respond(code int, header ...string) *http.Response {
	h := http.Header{}
	for i := 0; i < len(header); i += 2 {
		h.Set(header[i], header[i+1])
	}
	return &http.Response{StatusCode: code, Header: h, Body: io.NopCloser(strings.NewReader("body")), ContentLength: 4, ProtoMajor: 1}
}

// trackedBody is a request body that cannot be rewound. It records how it was used.
type trackedBody struct {
	io.Reader
	mu            sync.Mutex
	reads, closes int
}

func (b *trackedBody) Read(p []byte) (int, error) {
	b.mu.Lock()
	b.reads++
	if b.closes > 0 {
		b.mu.Unlock()
		return 0, fmt.Errorf("read after close")
	}
	b.mu.Unlock()
	return b.Reader.Read(p)
}

func (b *trackedBody) Close() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closes++
	return nil
}

func (b *trackedBody) wantClosed(t *testing.T) {
	t.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closes != 1 {
		t.Errorf("the request's body was closed %d times, want once", b.closes)
	}
}
