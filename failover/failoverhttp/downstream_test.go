package failoverhttp_test

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

type advisor struct{ service *upstream.Service }

func (a advisor) CoordService(string) coord.Service { return a.service }

// TestDownstreamWaitIsNotLatency checks that a server's wait for its dependencies does not count as
// its latency, and that the header with that wait does not reach the caller.
func TestDownstreamWaitIsNotLatency(t *testing.T) {
	const itself, below = 20 * time.Millisecond, 400 * time.Millisecond
	for _, tc := range []struct {
		name     string
		internal bool
		timeout  time.Duration
		want     time.Duration
	}{
		{"an internal server", true, time.Second, itself},
		{"without a timeout nobody asks", true, 0, itself + below},
		{"a stranger is not believed", false, time.Second, itself + below},
	} {
		virtualtime.Test(t, func(t *testing.T) {
			database := breaker.New("database", breaker.Config{})
			handler := retryhttp.Handler(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				time.Sleep(itself)
				_ = database.Do(r.Context(), func(context.Context) error { time.Sleep(below); return nil })
			}))
			service := upstream.NewService("orders")
			s := newSetup(t, failover.Config{
				Cluster:   advisor{service},
				Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a", Internal: tc.internal}},
				Retry:     retry.Policy{AttemptTimeout: tc.timeout},
			}, stub(func(r *http.Request) (*http.Response, error) {
				answer := httptest.NewRecorder()
				if !tc.internal {
					answer.Header().Set(retryhttp.Waited, "400")
				}
				handler.ServeHTTP(answer, r)
				return answer.Result(), nil
			}))
			resp, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", ""))
			if err != nil {
				t.Fatal(err)
			}
			defer resp.Body.Close()
			if v := resp.Header.Values(retryhttp.Waited); v != nil {
				t.Errorf("%s: the caller sees %q", tc.name, v)
			}
			if got := service.Endpoint("a").Sample().Totals.OKLatency; got != tc.want {
				t.Errorf("%s: it counts as one that takes %v, want %v", tc.name, got, tc.want)
			}
		})
	}
}

// TestDownstreamResponseBreaks checks that a server that fails because of a truncated downstream
// response reports a downstream fault, and names the service.
func TestDownstreamResponseBreaks(t *testing.T) {
	for name, body := range map[string]string{"a length": "Content-Length: 9\r\n\r\nhalf", "chunks": "Transfer-Encoding: chunked\r\n\r\n4\r\nhalf\r\n"} {
		payments := newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
			return http.ReadResponse(bufio.NewReader(strings.NewReader("HTTP/1.1 200 OK\r\n"+body)), r)
		}), "http://a")
		orders := retryhttp.Internal(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			resp, err := payments.transport.RoundTrip(request(t, "GET", "http://svc/", "").WithContext(r.Context()))
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			if _, err := io.ReadAll(resp.Body); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
			}
		}))
		answer := httptest.NewRecorder()
		orders.ServeHTTP(answer, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil))
		if h := answer.Header(); answer.Code != 500 || !retryhttp.FaultBelow(h) || h.Get(retryhttp.Because) != "svc" {
			t.Errorf("%s: the server answers %d with %v", name, answer.Code, h)
		}
	}
}

// TestDownstreamResponseStalls checks the same for a response that stalls until the request's
// deadline, but without a name. If the server is doing something else at that moment, the fault is
// its own.
func TestDownstreamResponseStalls(t *testing.T) {
	for _, busy := range []bool{false, true} {
		virtualtime.Test(t, func(t *testing.T) {
			payments := newSetup(t, failover.Config{}, stub(func(r *http.Request) (*http.Response, error) {
				resp := respond(200)
				resp.Body = io.NopCloser(readFunc(func([]byte) (int, error) {
					<-r.Context().Done()
					return 0, r.Context().Err()
				}))
				return resp, nil
			}), "http://a")
			orders := retryhttp.Internal(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				resp, err := payments.transport.RoundTrip(request(t, "GET", "http://svc/", "").WithContext(r.Context()))
				if err != nil {
					t.Error(err)
					return
				}
				defer resp.Body.Close()
				if busy {
					time.Sleep(2 * time.Second)
				}
				if _, err := io.ReadAll(resp.Body); err != nil {
					http.Error(w, err.Error(), http.StatusInternalServerError)
				}
			}))
			answer, r := httptest.NewRecorder(), httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/", nil)
			r.Header.Set(retryhttp.Timeout, "1000")
			orders.ServeHTTP(answer, r)
			if h := answer.Header(); answer.Code != 500 || retryhttp.FaultBelow(h) == busy || h.Get(retryhttp.Because) != "" {
				t.Errorf("busy %v: the server answers %d with %v", busy, answer.Code, h)
			}
		})
	}
}

type readFunc func([]byte) (int, error)

func (f readFunc) Read(p []byte) (int, error) { return f(p) }
