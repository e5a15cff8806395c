package failoverhttp_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

func unprocessed(code int) bool {
	return code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable
}

// rpcProtocol is a way to send calls as POST requests.
type rpcProtocol struct {
	name  string
	http2 bool
	end   func(w http.ResponseWriter, code int) // ends a call with the equivalent of status 200, 429 or 503
}

func endWithStatus(w http.ResponseWriter, code int) { w.WriteHeader(code) }

func endWithGRPCStatus(w http.ResponseWriter, code int) {
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set("Grpc-Status", map[int]string{200: "0", 429: "8", 503: "14"}[code])
}

func endConnectStream(w http.ResponseWriter, code int) {
	w.Header().Set("Content-Type", connectStream)
	_, _ = io.WriteString(w, map[int]string{200: web(2, "{}"), 429: endOfStream("resource_exhausted"), 503: endOfStream("unavailable")}[code])
}

var rpcProtocols = []rpcProtocol{
	{"HTTP 1.1", false, endWithStatus},
	{"HTTP 2", true, endWithStatus},
	{"gRPC", true, endWithGRPCStatus},
	{"Connect stream", false, endConnectStream},
}

// serveRPC returns a base whose requests go to the handler, with or without HTTP/2.
func serveRPC(t *testing.T, http2 bool, handler http.HandlerFunc) *http.Transport {
	var protocols http.Protocols
	protocols.SetHTTP1(!http2)
	protocols.SetUnencryptedHTTP2(http2)
	base := servePipes(t, &http.Server{Handler: handler, Protocols: &protocols})
	base.Protocols = &protocols
	return base
}

// workLog counts how often the server has carried out each call.
type workLog struct {
	mu   sync.Mutex
	runs map[string]int
}

func (l *workLog) add(call string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.runs == nil {
		l.runs = map[string]int{}
	}
	l.runs[call]++
}

// counts returns how many calls were carried out, and how many of those more than once.
func (l *workLog) counts() (done, repeated int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, n := range l.runs {
		if n > 1 {
			repeated++
		}
	}
	return len(l.runs), repeated
}

// postMany makes n calls, a gap apart, each with its number as its body. It returns how many of them
// got an error or another status than 200.
func postMany(via http.RoundTripper, n int, gap, deadline time.Duration, body func(i int) io.Reader) int {
	var failed atomic.Int32
	var calls sync.WaitGroup
	for i := range n {
		calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), deadline)
			defer cancel()
			req, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://svc/", body(i))
			resp, err := via.RoundTrip(req)
			if err != nil {
				failed.Add(1)
				return
			}
			defer resp.Body.Close()
			if _, err := io.Copy(io.Discard, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
				failed.Add(1)
			}
		})
		time.Sleep(gap)
	}
	calls.Wait()
	return int(failed.Load())
}

func callNumber(i int) io.Reader { return strings.NewReader(strconv.Itoa(i)) }

// TestResendStatusLosesNoCall checks, with the default settings, that every call is carried out exactly
// once although the server rejects requests.
func TestResendStatusLosesNoCall(t *testing.T) {
	nettest.SkipUnderRace(t)
	const calls = 300
	forFourSeconds := func(at time.Duration, _ string, _ int) bool { return at >= time.Second && at < 5*time.Second }
	for name, tc := range map[string]struct {
		code    int
		standby bool
		rejects func(at time.Duration, host string, request int) bool
	}{
		"503 for 4 s":          {code: 503, rejects: forFourSeconds},
		"429 for 4 s":          {code: 429, rejects: forFourSeconds},
		"503 at the primary":   {code: 503, standby: true, rejects: func(at time.Duration, host string, _ int) bool { return at >= time.Second && host == "a" }},
		"503 for 2 % of calls": {code: 503, rejects: func(_ time.Duration, _ string, request int) bool { return request%50 == 0 }},
	} {
		for _, p := range rpcProtocols {
			inBubble(t, name+", "+p.name, func(t *testing.T) {
				var work workLog
				var requests atomic.Int32
				began := time.Now()
				base := serveRPC(t, p.http2, func(w http.ResponseWriter, r *http.Request) {
					call, _ := io.ReadAll(r.Body)
					if tc.rejects(time.Since(began), r.Host, int(requests.Add(1))) {
						p.end(w, tc.code)
						return
					}
					work.add(string(call))
					p.end(w, http.StatusOK)
				})
				c := failover.Config{Endpoints: []failover.Endpoint{{Name: "a", URL: "http://a"}}}
				if tc.standby {
					c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: "b", URL: "http://b", Priority: 1})
				}
				transport := failoverhttp.NewTransport(grouptest.New(t, c), base)
				transport.ResendStatus = unprocessed
				failed := postMany(transport, calls, 20*time.Millisecond, 10*time.Second, callNumber)
				if done, repeated := work.counts(); failed != 0 || done != calls || repeated != 0 {
					t.Errorf("of %d calls, %d failed, %d were carried out, and %d more than once", calls, failed, done, repeated)
				}
			})
		}
	}
}

// TestResendStatusRepeatsNoWork has a server fail after it has done the work, with and without an
// earlier 429. Neither a hedge nor a retry may send the call again.
func TestResendStatusRepeatsNoWork(t *testing.T) {
	for name, fail := range map[string]http.HandlerFunc{
		"hang": func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"cut":  func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) },
		"a stream that ends after a message": func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", connectStream)
			_, _ = io.WriteString(w, web(0, "reply")+endOfStream("unavailable"))
		},
		"504": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusGatewayTimeout) },
	} {
		for _, http2 := range []bool{false, true} {
			for _, throttled := range []int32{0, 1} {
				inBubble(t, fmt.Sprintf("%s, HTTP 2: %t, after %d times 429", name, http2, throttled), func(t *testing.T) {
					var requests atomic.Int32
					base := serveRPC(t, http2, func(w http.ResponseWriter, r *http.Request) {
						_, _ = io.Copy(io.Discard, r.Body)
						if requests.Add(1) <= throttled {
							w.WriteHeader(http.StatusTooManyRequests)
							return
						}
						fail(w, r)
					})
					c := hedging()
					c.Retry.AttemptTimeout = time.Second
					s := newSetup(t, c, base, "http://a", "http://b")
					s.transport.ResendStatus = unprocessed
					postMany(s.transport, 1, 0, time.Minute, callNumber)
					if runs := requests.Load() - throttled; runs != 1 {
						t.Errorf("the work was done %d times", runs)
					}
				})
			}
		}
	}
}

// withResendStatus sets ResendStatus in the transports of a layer.
func withResendStatus(l layer) layer {
	return func(next http.RoundTripper) http.RoundTripper {
		transport := l(next).(*failoverhttp.Transport)
		transport.ResendStatus = unprocessed
		return transport
	}
}

// TestResendStatusOnlyPermits counts the requests of one POST that always gets the same status.
func TestResendStatusOnlyPermits(t *testing.T) {
	group := func(t *testing.T, service string) layer {
		return groupLayer(t, service, twoAttempts(failover.Endpoint{Name: "a"}))
	}
	for name, tc := range map[string]struct {
		code, want int
		stack      func(*testing.T, http.RoundTripper) http.RoundTripper
	}{
		"by default": {503, 1, func(t *testing.T, base http.RoundTripper) http.RoundTripper { return group(t, "svc")(base) }},
		"its status": {503, 2, func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return withResendStatus(group(t, "svc"))(base)
		}},
		"another status": {502, 1, func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return withResendStatus(group(t, "svc"))(base)
		}},
		"not selected by RetryStatus": {503, 1, func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			transport := withResendStatus(group(t, "svc"))(base).(*failoverhttp.Transport)
			transport.RetryStatus = func(int) bool { return false }
			return transport
		}},
		"in an inner transport": {503, 2, func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return group(t, "outer")(withResendStatus(group(t, "inner"))(base))
		}},
		"in both transports": {503, 2, func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			return withResendStatus(group(t, "outer"))(withResendStatus(group(t, "inner"))(base))
		}},
		"in a client of any host": {503, 2, func(t *testing.T, base http.RoundTripper) http.RoundTripper {
			p, err := failoverhttp.NewPerHost(failoverhttp.PerHostConfig{
				Base: base, Default: twoAttempts(),
				Configure: func(_ string, transport *failoverhttp.Transport) { transport.ResendStatus = unprocessed },
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = p.Close() })
			return p
		}},
	} {
		inBubble(t, name, func(t *testing.T) {
			requests := 0
			via := tc.stack(t, stub(func(r *http.Request) (*http.Response, error) {
				requests++
				_ = r.Body.Close()
				return respond(tc.code), nil
			}))
			postMany(via, 1, 0, time.Minute, callNumber)
			if requests != tc.want {
				t.Errorf("the server got %d requests, want %d", requests, tc.want)
			}
		})
	}
}

// warningCount is a log that counts the lines which mention GetBody.
type warningCount struct{ atomic.Int32 }

func (c *warningCount) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("GetBody")) {
		c.Add(1)
	}
	return len(line), nil
}

// TestUnreplayableBodyIsLoggedOnce sends requests without a GetBody, as the AWS SDK does.
func TestUnreplayableBodyIsLoggedOnce(t *testing.T) {
	always := func(*http.Request) bool { return true }
	for name, tc := range map[string]struct {
		resend       func(*http.Request) bool
		resendStatus func(int) bool
		code, want   int
	}{
		"Resend":           {resend: always, code: 503, want: 1},
		"ResendStatus":     {resendStatus: unprocessed, code: 503, want: 1},
		"neither":          {code: 503},
		"nothing to retry": {resend: always, code: 404},
	} {
		inBubble(t, name, func(t *testing.T) {
			var logged warningCount
			c := failover.Config{Logger: slog.New(slog.NewTextHandler(&logged, nil))}
			s := newSetup(t, c, pipeServer(t, statuses(tc.code)), "http://a")
			s.transport.Resend, s.transport.ResendStatus = tc.resend, tc.resendStatus
			postMany(s.transport, 3, time.Second, time.Minute, func(i int) io.Reader { return io.MultiReader(callNumber(i)) })
			if n := int(logged.Load()); n != tc.want {
				t.Errorf("the log has %d warnings, want %d", n, tc.want)
			}
		})
	}
}
