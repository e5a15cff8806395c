package failoverhttp_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// spanRecorder records client spans as otelhttp does: a span ends with the error of RoundTrip, or
// when the response body is closed or has been read to its end.
type spanRecorder struct {
	mu    sync.Mutex
	spans []span
}

type span struct {
	duration time.Duration
	err      error
}

func (s *spanRecorder) around(next http.RoundTripper) http.RoundTripper {
	return stub(func(r *http.Request) (*http.Response, error) {
		start := time.Now()
		resp, err := next.RoundTrip(r)
		end := sync.OnceFunc(func() {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.spans = append(s.spans, span{time.Since(start), err})
		})
		if err != nil {
			end()
			return nil, err
		}
		resp.Body = spanBody{resp.Body, end}
		return resp, nil
	})
}

func (s *spanRecorder) ended() []span {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.spans
}

type spanBody struct {
	io.ReadCloser
	end func()
}

func (b spanBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		b.end()
	}
	return n, err
}

func (b spanBody) Close() error { b.end(); return b.ReadCloser.Close() }

func TestClientSpanExcludesBackoff(t *testing.T) {
	for _, length := range []int64{4, -1} {
		virtualtime.Test(t, func(t *testing.T) {
			var recorder spanRecorder
			base := recorder.around(stub(func(*http.Request) (*http.Response, error) {
				time.Sleep(30 * time.Millisecond)
				resp := respond(503)
				resp.ContentLength = length
				return resp, nil
			}))
			s := newSetup(t, failover.Config{Retry: retry.Policy{BaseDelay: time.Second}}, base, "http://a")
			if code, body := read2(s.client.Get("http://svc/"))(t); code != 503 || body != "body" {
				t.Errorf("the last response is %d %q", code, body)
			}
			if got := fmt.Sprint(recorder.ended()); got != fmt.Sprint([]span{{30e6, nil}, {30e6, nil}, {30e6, nil}}) {
				t.Errorf("length %d: the spans are %v, want three of 30 ms", length, got)
			}
		})
	}
}

// The caller gets the whole last response, although no more than DrainBytes are buffered.
func TestPrefetchIsBounded(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		want := strings.Repeat("0123456789", 1000)
		source := strings.NewReader(want)
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, stub(func(*http.Request) (*http.Response, error) {
			resp := respond(503)
			resp.Body, resp.ContentLength = io.NopCloser(source), -1
			return resp, nil
		}), "http://a")
		s.transport.DrainBytes = 1000
		resp, err := s.client.Get("http://svc/")
		synctest.Wait()
		if n := len(want) - source.Len(); n > 1001 {
			t.Errorf("%d bytes were buffered", n)
		}
		if _, body := read(t, resp, err); body != want {
			t.Errorf("got %d of %d bytes", len(body), len(want))
		}
	})
}

// A slow last response reaches the caller part by part, for longer than DrainTimeout, and with its
// error.
func TestPrefetchedBodyStreams(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		pr, pw := io.Pipe()
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, stub(func(*http.Request) (*http.Response, error) {
			resp := respond(503)
			resp.Body, resp.ContentLength = pr, -1
			return resp, nil
		}), "http://a")
		resp, err := s.client.Get("http://svc/")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		buf := make([]byte, 10)
		for _, part := range []string{"one", "two"} {
			time.AfterFunc(time.Minute, func() { _, _ = io.WriteString(pw, part) })
			if n, err := resp.Body.Read(buf); string(buf[:n]) != part || err != nil {
				t.Errorf("got %q, %v; want %q", buf[:n], err, part)
			}
		}
		pw.CloseWithError(io.ErrUnexpectedEOF)
		if _, err := resp.Body.Read(buf); !errors.Is(err, io.ErrUnexpectedEOF) {
			t.Errorf("got %v", err)
		}
	})
}

// instrumented runs a test with each HTTP version, and with instrumentation that is installed by
// Wrap or directly.
func instrumented(t *testing.T, policy retry.Policy, handler http.HandlerFunc, test func(*testing.T, *setup, *spanRecorder)) {
	for _, http2 := range []bool{false, true} {
		for _, wrap := range []bool{false, true} {
			t.Run(fmt.Sprintf("http2=%v,wrap=%v", http2, wrap), func(t *testing.T) {
				srv := httptest.NewUnstartedServer(handler)
				srv.EnableHTTP2, srv.Config.ErrorLog = http2, quietLog
				srv.StartTLS()
				defer srv.Close()
				recorder := new(spanRecorder)
				base := recorder.around(srv.Client().Transport)
				if wrap {
					base = failoverhttp.Wrap(srv.Client().Transport, recorder.around)
				}
				s := newSetup(t, failover.Config{Retry: policy}, base, srv.URL)
				defer s.transport.CloseIdleConnections()
				test(t, s, recorder)
			})
		}
	}
}

func TestPrefetchedBodyKeepsTrailers(t *testing.T) {
	instrumented(t, retry.Policy{MaxAttempts: 1}, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/declared" {
			w.Header().Set("Trailer", "Sum")
		}
		w.WriteHeader(503)
		fmt.Fprint(w, "busy")
		_ = http.NewResponseController(w).Flush()
		w.Header().Set(http.TrailerPrefix+"Sum", "7")
	}, func(t *testing.T, s *setup, _ *spanRecorder) {
		for path, declared := range map[string]int{"/declared": 1, "/undeclared": 0} {
			resp, err := s.client.Get("http://svc" + path)
			if err == nil && len(resp.Trailer) != declared { // httputil.ReverseProxy does this before it reads
				t.Errorf("%s: the trailer is %v before the body", path, resp.Trailer)
			}
			if _, body := read(t, resp, err); body != "busy" || resp.Trailer.Get("Sum") != "7" {
				t.Errorf("%s: got %q with the trailer %v", path, body, resp.Trailer)
			}
		}
	})
}

func TestBaseSeesAttemptTimeout(t *testing.T) {
	hang := func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		<-r.Context().Done()
		// Returning would send status 200, which a TLS client can still read while it is closing.
		panic(http.ErrAbortHandler)
	}
	instrumented(t, retry.Policy{MaxAttempts: 1, AttemptTimeout: 100 * time.Millisecond}, hang, func(t *testing.T, s *setup, recorder *spanRecorder) {
		for _, body := range []io.Reader{nil, io.MultiReader(strings.NewReader("an upload has a timeout of another kind"))} {
			req, _ := http.NewRequestWithContext(t.Context(), "PUT", "http://svc/", body)
			_, err := s.transport.RoundTrip(req)
			if !errors.Is(err, context.DeadlineExceeded) || strings.Count(err.Error(), "deadline exceeded") != 1 {
				t.Errorf("the caller got %v", err)
			}
			if got := recorder.ended(); !errors.Is(got[len(got)-1].err, context.DeadlineExceeded) {
				t.Errorf("the client span ended with %v", got[len(got)-1].err)
			}
		}
	})
}

func TestBaseSeesCallersCancellation(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		cause := errors.New("the user left")
		ctx, cancel := context.WithCancelCause(t.Context())
		s := newSetup(t, failover.Config{Retry: retry.Policy{AttemptTimeout: time.Minute}}, stub(func(r *http.Request) (*http.Response, error) {
			derived, stop := context.WithCancel(r.Context())
			defer stop()
			cancel(cause)
			<-derived.Done()
			for _, ctx := range []context.Context{r.Context(), derived} {
				if ctx.Err() != context.Canceled || context.Cause(ctx) != cause {
					t.Errorf("the context ended with %v because of %v", ctx.Err(), context.Cause(ctx))
				}
			}
			return nil, derived.Err()
		}), "http://a")
		if _, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", "").WithContext(ctx)); !errors.Is(err, context.Canceled) {
			t.Errorf("the caller got %v", err)
		}
	})
}

// watchedBody returns one byte after a delay, and records whether it was closed during a read.
type watchedBody struct {
	reading, closed, overlapped atomic.Bool
}

func (b *watchedBody) Read(p []byte) (int, error) {
	b.reading.Store(true)
	defer b.reading.Store(false)
	time.Sleep(failoverhttp.DefaultDrainTimeout / 2)
	return copy(p, "x"), io.EOF
}

func (b *watchedBody) Close() error {
	b.overlapped.Store(b.reading.Load())
	b.closed.Store(true)
	return nil
}

func TestCloseDoesNotOverlapPrefetch(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		body := new(watchedBody)
		base := stub(func(*http.Request) (*http.Response, error) {
			resp := respond(http.StatusServiceUnavailable)
			resp.Body, resp.ContentLength = body, 1
			return resp, nil
		})
		s := newSetup(t, failover.Config{Retry: retry.Policy{MaxAttempts: 1}}, base, "http://a")
		resp, err := s.client.Get("http://svc/")
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		time.Sleep(failoverhttp.DefaultDrainTimeout)
		if !body.closed.Load() || body.overlapped.Load() {
			t.Errorf("closed: %v; during a read: %v", body.closed.Load(), body.overlapped.Load())
		}
	})
}
