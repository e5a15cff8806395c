package failoverhttp_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"syscall"
	"testing"
	"testing/iotest"
	"time"

	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/quota"
)

// restartingBackend refuses connections for 3 s, and then records what it receives.
type restartingBackend struct {
	back   time.Time
	bodies chan string // of the requests that have arrived in full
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
		format string
		size   int
		nested bool
	}{
		"short":             {format: sized, size: 10},
		"chunked":           {format: chunked, size: 10},
		"nested transports": {format: sized, size: 10, nested: true},
		"long":              {format: sized, size: 500 << 10},
		"long and chunked":  {format: chunked, size: 500 << 10},
		"Expect":            {format: "Expect: 100-continue\r\n" + sized, size: 10},
		"Trailer":           {format: "Trailer: Digest\r\n" + chunked, size: 10},
	} {
		body := strings.Repeat("abcdefg", tc.size/7+1)[:tc.size]
		post := func(t *testing.T, timeout time.Duration) *restartingBackend {
			backend := newRestartingBackend()
			_, via := waitingClient(t, backend.RoundTrip)
			if tc.nested {
				inner := via.AllHosts() // A wrapper that changes the host makes both transports guard the request.
				via = newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
					r = r.Clone(r.Context())
					r.URL.Host = "inner.test"
					return inner.RoundTrip(r)
				}), "http://svc.test").transport
			}
			postThroughProxy(t, via, fmt.Sprintf(tc.format, tc.size, body), timeout)
			return backend
		}
		inBubble(t, name+"/stays", func(t *testing.T) {
			if b := post(t, time.Minute); len(b.bodies) != 1 || <-b.bodies != body {
				t.Error("the body has not arrived once and intact")
			}
		})
		inBubble(t, name+"/leaves", func(t *testing.T) {
			if b := post(t, time.Second); len(b.bodies) > 0 {
				t.Error("the backend got the whole request")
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
		if n := len(backend.bodies); n != 1 {
			t.Errorf("the backend got %d whole requests, want only the first", n)
		}
	})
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

// A handler may use the body in another way if its call fails, for example to spool an upload.
func TestUnsentCallLeavesItsBodyUnread(t *testing.T) {
	hedged := retry.Policy{Hedge: &retry.Hedge{Delay: 10 * ms}}
	for name, transport := range map[string]func(*testing.T, http.RoundTripper) http.RoundTripper{
		"a group": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			_, via := waitingClient(t, base.RoundTrip)
			return via
		},
		"a group with hedges": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return newSetup(t, failover.Config{Retry: hedged}, base, "http://svc.test", "http://b").transport
		},
		"PerHost": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			p, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{Base: base})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = p.Close() })
			return p
		},
		"stacked transports": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			_, inner := waitingClient(t, base.RoundTrip)
			return newSetup(t, failover.Config{}, inner, "http://svc.test").transport
		},
		"a group with a quota": func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			l, err := quota.New("vendor", quota.Config{Limit: quota.Limit{Count: 1, Per: 500 * ms}})
			if err != nil {
				t.Fatal(err)
			}
			return newSetup(t, failover.Config{Quotas: []*quota.Limiter{l}}, base, "http://svc.test").transport
		},
	} {
		for kind, newRequest := range unreadRequests {
			inBubble(t, name+"/"+kind, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(inHandler(t), 2*time.Second)
				defer cancel()
				req, body := newRequest("body")
				if _, err := transport(t, newRestartingBackend()).RoundTrip(req.WithContext(ctx)); err == nil {
					t.Fatal("the call has succeeded")
				}
				if rest, err := io.ReadAll(body); string(rest) != "body" {
					t.Errorf("the caller reads %q and the error %v, want the whole body", rest, err)
				}
			})
		}
	}
}

// unreadRequests make a request with some content, and also return the reader behind its body.
var unreadRequests = map[string]func(content string) (*http.Request, io.Reader){
	"a stream": func(content string) (*http.Request, io.Reader) {
		body := io.MultiReader(strings.NewReader(content))
		req, _ := http.NewRequest(http.MethodPost, "http://svc.test/", body)
		return req, body
	},
	"a buffer": func(content string) (*http.Request, io.Reader) {
		body := bytes.NewBufferString(content)
		req, _ := http.NewRequest(http.MethodPut, "http://svc.test/", body)
		return req, body
	},
	"a reader with a GetBody": func(content string) (*http.Request, io.Reader) {
		body := strings.NewReader(content)
		return putWithGetBody(body, content), body
	},
	"a buffer with a GetBody": func(content string) (*http.Request, io.Reader) {
		body := bytes.NewBufferString(content)
		return putWithGetBody(body, content), body
	},
	"a stream with a GetBody": func(content string) (*http.Request, io.Reader) {
		body := io.MultiReader(strings.NewReader(content))
		return putWithGetBody(body, content), body
	},
}

func putWithGetBody(body io.Reader, content string) *http.Request {
	req, _ := http.NewRequest(http.MethodPut, "http://svc.test/", body)
	req.GetBody = func() (io.ReadCloser, error) { return io.NopCloser(strings.NewReader(content)), nil }
	return req
}

func TestStreamIsSentAfterAWait(t *testing.T) {
	inBubble(t, "a slow body arrives intact", func(t *testing.T) {
		backend := newRestartingBackend()
		_, via := waitingClient(t, backend.RoundTrip)
		body, producer := io.Pipe()
		go func() {
			fmt.Fprint(producer, "early ")
			time.Sleep(6 * time.Second)
			fmt.Fprint(producer, "late")
			_ = producer.Close()
		}()
		if err := postStream(inHandler(t), via, body, time.Minute); err != nil || <-backend.bodies != "early late" {
			t.Errorf("the body has not arrived intact: %v", err)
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
}
