package failoverhttp_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
)

// free configures calls that cannot pay for a retry, so that only a free failover reaches the
// second endpoint.
func free() failover.Config { return failover.Config{Budget: retry.BudgetConfig{Burst: -1, Ratio: -1}} }

// TestDialTimeoutFailsOverForFree checks that an attempt that times out before its connection is
// accepted fails over without a token, unlike one whose connection was accepted.
func TestDialTimeoutFailsOverForFree(t *testing.T) {
	t.Parallel()
	over := make(chan struct{})
	t.Cleanup(func() { close(over) })
	hangs, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer hangs.Close()
	well := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer well.Close()
	for name, tc := range map[string]struct {
		url     string
		host    string
		limited int
		ok      bool
	}{
		"http":                {"http://gone.test", "", 0, true},
		"https":               {"https://gone.test", "", 0, true},
		"the handshake hangs": {"https://" + hangs.Addr().String(), "", 0, false},
		"few connections":     {"http://gone.test", "", 1, true},
		"a pod, no timeout":   {"http://gone.test", "payments.test", 0, true},
	} {
		t.Run(name, func(t *testing.T) {
			base := well.Client().Transport.(*http.Transport).Clone()
			base.MaxConnsPerHost = tc.limited
			base.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
				if host, _, _ := net.SplitHostPort(addr); host == "gone.test" {
					select {
					case <-ctx.Done():
						return nil, ctx.Err()
					case <-over:
						return nil, net.ErrClosed
					}
				}
				return new(net.Dialer).DialContext(ctx, network, addr)
			}
			c := free()
			c.Endpoints = []failover.Endpoint{{Name: "a", URL: tc.url, Host: tc.host}, {Name: "b", URL: well.URL, Priority: 1}}
			c.Retry.MaxAttempts = 1                                                                // another attempt is made only if the first was not sent
			timeouts := []time.Duration{200 * time.Millisecond, 2 * time.Second, 20 * time.Second} // the second server is slow if the machine is busy
			if tc.host != "" {
				timeouts = []time.Duration{0}
			}
			var err error
			for _, timeout := range timeouts {
				fresh := base.Clone() // an earlier dial that hangs would hold the only connection
				t.Cleanup(fresh.CloseIdleConnections)
				s := newSetup(t, c, fresh)
				var req *http.Request
				if req, err = http.NewRequestWithContext(retry.WithAttemptTimeout(t.Context(), timeout), http.MethodGet, "http://svc/", http.NoBody); err != nil {
					t.Fatal(err)
				}
				var resp *http.Response
				if resp, err = s.client.Do(req); err == nil {
					_ = resp.Body.Close()
				} else if !errors.Is(err, context.DeadlineExceeded) {
					t.Error(err)
				}
				if (err == nil) == tc.ok {
					return
				}
			}
			t.Errorf("the call ended with %v, want well %v", err, tc.ok)
		})
	}
}

// TestDialLeavesTimeForAnotherPod checks that a call without an AttemptTimeout does not spend all
// of its time dialing pods that are gone, even with a short deadline. If there is only one pod, the
// call waits for it.
func TestDialLeavesTimeForAnotherPod(t *testing.T) {
	for name, tc := range map[string]struct {
		gone, well int
		accepts    time.Duration // time that the healthy pods take to accept a connection
		time, want time.Duration
		ok         bool
	}{
		"a second":          {1, 1, 0, time.Second, 500 * time.Millisecond, true},
		"three seconds":     {2, 1, 0, 3 * time.Second, 2250 * time.Millisecond, true},
		"nobody is there":   {2, 0, 0, time.Second, time.Second, false},
		"the only pod":      {0, 1, 800 * time.Millisecond, time.Second, 800 * time.Millisecond, true},
		"the only one left": {1, 0, 0, 10 * time.Second, 1500 * time.Millisecond, false},
	} {
		t.Run(name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				c := free()
				for i := range tc.gone + tc.well {
					host := "gone"
					if i >= tc.gone {
						host = "well"
					}
					c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: fmt.Sprint(i), URL: fmt.Sprintf("http://%s%d", host, i), Host: "payments", Priority: i})
				}
				base := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
					accepts := time.After(tc.accepts)
					if strings.HasPrefix(addr, "gone") {
						accepts = nil
					}
					select {
					case <-ctx.Done():
						return nil, ctx.Err()
					case <-accepts:
					}
					here, there := net.Pipe()
					go answer(there)
					return here, nil
				}}
				s := newSetup(t, c, base)
				defer s.client.CloseIdleConnections()
				ctx, cancel := context.WithTimeout(t.Context(), tc.time)
				defer cancel()
				req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://svc/", http.NoBody)
				if err != nil {
					t.Fatal(err)
				}
				began := time.Now()
				resp, err := s.client.Do(req)
				if err == nil {
					_ = resp.Body.Close()
				}
				if took := time.Since(began); (err == nil) != tc.ok || took != tc.want {
					t.Errorf("the call ended after %v with %v", took, err)
				}
			})
		})
	}
}

// TestPodsThatAcceptLate makes connecting take over half of a call's time. The first call may fail,
// but it leaves a connection for the next one.
func TestPodsThatAcceptLate(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		c := free()
		for _, name := range []string{"a", "b"} {
			c.Endpoints = append(c.Endpoints, failover.Endpoint{Name: name, URL: "http://" + name, Host: "payments"})
		}
		s := newSetup(t, c, &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			select {
			case <-ctx.Done():
				return nil, ctx.Err()
			case <-time.After(700 * time.Millisecond):
			}
			here, there := net.Pipe()
			go answer(there)
			return here, nil
		}})
		defer s.client.CloseIdleConnections()
		s.client.Timeout = time.Second
		well := 0
		for range 10 {
			if resp, err := s.client.Get("http://svc/"); err == nil {
				_ = resp.Body.Close()
				well++
			}
			time.Sleep(time.Second)
		}
		if well < 8 {
			t.Errorf("%d of 10 calls succeed", well)
		}
	})
}

// answer responds to one request.
func answer(c net.Conn) {
	defer c.Close()
	if _, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
		_, _ = io.WriteString(c, "HTTP/1.1 204 No Content\r\nConnection: close\r\n\r\n")
	}
}

// TestSpareConnection has a server close unused connections at shutdown. A request that was just
// being sent on one fails over without a token, as if net/http had resent it.
func TestSpareConnection(t *testing.T) {
	closed := errors.New("http: server closed idle connection") // net/http does not export it
	for name, tc := range map[string]struct {
		method string
		conn   httptrace.GotConnInfo
		err    error
		ok     bool
	}{
		"spare":               {http.MethodGet, httptrace.GotConnInfo{WasIdle: true}, io.EOF, true},
		"known to be closed":  {http.MethodGet, httptrace.GotConnInfo{WasIdle: true}, closed, true},
		"not to be repeated":  {http.MethodPost, httptrace.GotConnInfo{WasIdle: true}, io.EOF, false},
		"new":                 {http.MethodGet, httptrace.GotConnInfo{}, io.EOF, false},
		"used":                {http.MethodGet, httptrace.GotConnInfo{WasIdle: true, Reused: true}, io.EOF, false},
		"the answer is wrong": {http.MethodGet, httptrace.GotConnInfo{WasIdle: true}, errors.New("malformed HTTP response"), false},
	} {
		t.Run(name, func(t *testing.T) {
			tc.conn.Conn, _ = net.Pipe()
			defer tc.conn.Conn.Close()
			c := free()
			c.Retry.MaxAttempts = 1
			s := newSetup(t, c, stub(func(r *http.Request) (*http.Response, error) {
				if r.URL.Host == "b" {
					return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
				}
				trace := httptrace.ContextClientTrace(r.Context())
				trace.GetConn("a:80")
				trace.GotConn(tc.conn)
				return nil, tc.err
			}), "http://a", "http://b")
			req, err := http.NewRequestWithContext(t.Context(), tc.method, "http://svc/", http.NoBody)
			if err != nil {
				t.Fatal(err)
			}
			resp, err := s.client.Do(req)
			if (err == nil) != tc.ok {
				t.Errorf("the call ended with %v, want well %v", err, tc.ok)
			}
			if err == nil {
				_ = resp.Body.Close()
			}
		})
	}
}
