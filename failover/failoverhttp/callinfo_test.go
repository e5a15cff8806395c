package failoverhttp_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
	"github.com/murmuration-go/murmuration/retry"
)

// summaryOf makes a request, and returns the summary of its response or error.
func summaryOf(t *testing.T, via http.RoundTripper, req *http.Request) retry.CallInfo {
	t.Helper()
	resp, err := (&http.Client{Transport: via}).Do(req)
	if err == nil {
		defer resp.Body.Close()
	}
	return failoverhttp.CallInfo(resp, err)
}

func TestCallInfoExplainsACall(t *testing.T) {
	type server func(r *http.Request, since time.Duration) (*http.Response, error)
	always := func(code int, header ...string) server {
		return func(*http.Request, time.Duration) (*http.Response, error) { return respond(code, header...), nil }
	}
	restarts := func(_ *http.Request, since time.Duration) (*http.Response, error) {
		if since < 4*time.Second {
			return respond(503), nil
		}
		return respond(200), nil
	}
	hangs := func(r *http.Request, _ time.Duration) (*http.Response, error) {
		return nil, calltest.Sleep(r.Context(), time.Hour)
	}
	breaks := func(*http.Request, time.Duration) (*http.Response, error) { return nil, io.ErrUnexpectedEOF }
	refuses := func(*http.Request, time.Duration) (*http.Response, error) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	}
	for name, c := range map[string]struct {
		method      string
		maxAttempts int
		server      server
		want        []string
	}{
		"healthy":       {"GET", 0, always(200), []string{"succeeded after 1 attempt"}},
		"not found":     {"GET", 0, always(404), []string{"failed after 1 attempt: HTTP status 404", "not retryable"}},
		"status 500":    {"GET", 0, always(500), []string{"failed after 3 attempts", "at eu: HTTP status 500", "has used all its attempts"}},
		"status 507":    {"GET", 0, always(507), []string{"failed after 1 attempt at eu: HTTP status 507", "not retryable"}},
		"short outage":  {"GET", 0, restarts, []string{"succeeded after", "the last one at eu", "in the queue"}},
		"long outage":   {"GET", 0, always(503), []string{"failed after", "the last one at eu: HTTP status 503", "in the queue", "stopped: "}},
		"refused":       {"GET", 0, refuses, []string{"connection refused", "in the queue", "stopped: "}},
		"two attempts":  {"GET", 2, always(503), []string{"failed after 2 attempts", "has used all its attempts"}},
		"long pause":    {"GET", 0, always(429, "Retry-After", "600"), []string{"failed after 1 attempt", "HTTP status 429", "a pause of 10 min"}},
		"write":         {"POST", 0, always(503), []string{"failed after 1 attempt at eu", "may have run"}},
		"broken write":  {"POST", 0, breaks, []string{"failed after 1 attempt at eu: unexpected EOF", "may have run"}},
		"invalid write": {"POST", 0, always(400), []string{"at eu: HTTP status 400", "not retryable"}},
		"hang":          {"GET", 0, hangs, []string{"failed after 1 attempt in 20 s at eu", "reached its caller's deadline"}},
	} {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			began := time.Now()
			g := calltest.NewGroup(t, failover.Config{
				Endpoints: []failover.Endpoint{{Name: "eu", URL: "http://eu.test"}},
				Retry:     retry.Policy{MaxAttempts: c.maxAttempts},
			})
			transport := failoverhttp.NewTransport(g, stub(func(r *http.Request) (*http.Response, error) { return c.server(r, time.Since(began)) }))
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			info := summaryOf(t, transport.Only("payments"), request(t, c.method, "http://payments/", "").WithContext(ctx))
			line := fmt.Sprint(info)
			t.Log(line)
			for _, want := range c.want {
				if !strings.Contains(line, want) {
					t.Errorf("the summary lacks %q", want)
				}
			}
			if took := time.Since(began); info.Took != took {
				t.Errorf("Took is %v, want %v", info.Took, took)
			}
			if (info.Stop == nil) != (info.Err == nil) {
				t.Errorf("Stop is %v, but Err is %v", info.Stop, info.Err)
			}
		})
	}
}

func TestCallInfoLogsAttributesWithoutSecrets(t *testing.T) {
	calltest.InVirtualTime(t, "", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://eu.test/?key=hunter2hunter2"}}})
		transport := failoverhttp.NewTransport(g, calltest.Respond(func(*http.Request) int { return 500 })).Only("payments")
		info := summaryOf(t, transport, request(t, "GET", "http://payments/", ""))
		var log bytes.Buffer
		slog.New(slog.NewTextHandler(&log, nil)).Warn("failed", "call", info)
		for _, want := range []string{"call.attempts=3", "call.endpoint=", "eu.test", "call.error=", "call.stop="} {
			if !strings.Contains(log.String(), want) {
				t.Errorf("%s lacks %s", &log, want)
			}
		}
		if all := fmt.Sprint(&log, info, info.Endpoint); strings.Contains(all, "hunter2") {
			t.Errorf("the secret shows: %s", all)
		}
	})
}

func TestAResentRequestDoesNotInheritASummary(t *testing.T) {
	code := 500
	s := newSetup(t, failover.Config{}, calltest.Respond(func(*http.Request) int { return code }), "http://eu.test")
	failed, err := s.transport.RoundTrip(request(t, "GET", "http://svc/", ""))
	read(t, failed, err)
	code = 200
	if info := summaryOf(t, s.transport, failed.Request); info.Err != nil {
		t.Error(info)
	}
}

func TestAnErrorAtTheHostOfTheURLStaysTheBases(t *testing.T) {
	base := stub(func(*http.Request) (*http.Response, error) { return nil, io.ErrUnexpectedEOF })
	s := newSetup(t, failover.Config{}, base, "http://eu.test")
	if _, err := s.transport.RoundTrip(request(t, "POST", "http://eu.test/", "x")); err != io.ErrUnexpectedEOF {
		t.Errorf("got %v", err)
	}
	if got := summaryOf(t, s.transport, request(t, "POST", "http://eu.test/", "x")).Error(); got != `failed: Post "http://eu.test/": unexpected EOF` {
		t.Errorf("the summary is %q", got)
	}
}

func TestRetryResponseGetsTheRequest(t *testing.T) {
	s := newSetup(t, failover.Config{}, stub(func(*http.Request) (*http.Response, error) { return respond(200), nil }), "http://eu.test")
	var path string
	s.transport.RetryResponse = func(resp *http.Response) bool {
		path = resp.Request.URL.Path
		return false
	}
	resp, err := s.client.Do(request(t, "GET", "http://svc/balance", ""))
	if read(t, resp, err); path != "/balance" {
		t.Errorf("the path is %q", path)
	}
}

func TestTheWarningNamesTheLastError(t *testing.T) {
	calltest.InVirtualTime(t, "", func(t *testing.T) {
		warnings := make(lineChannel, 100)
		g, err := failover.New("api", failover.Config{
			Endpoints: []failover.Endpoint{{URL: "http://eu.test"}},
			Logger:    slog.New(slog.NewTextHandler(warnings, &slog.HandlerOptions{Level: slog.LevelWarn})),
		})
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		refuses := stub(func(*http.Request) (*http.Response, error) {
			return nil, &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
		})
		calltest.Failures(100, 100*time.Millisecond, time.Second, calltest.Request(failoverhttp.NewTransport(g, refuses).AllHosts(), "GET"))
		if line := <-warnings; !strings.Contains(line, "last_error=") || !strings.Contains(line, "connection refused") {
			t.Error(line)
		}
	})
}

// lineChannel receives each write as one string.
type lineChannel chan string

func (c lineChannel) Write(p []byte) (int, error) {
	c <- string(p)
	return len(p), nil
}

func TestCallInfoOfACallThatIsCancelledBeforeAnAttempt(t *testing.T) {
	calltest.InVirtualTime(t, "", func(t *testing.T) {
		g := calltest.NewGroup(t, failover.Config{Endpoints: []failover.Endpoint{{URL: "http://eu.test"}}})
		transport := failoverhttp.NewTransport(g, calltest.Respond(func(*http.Request) int { return 503 })).AllHosts()
		calltest.Failures(100, 10*time.Millisecond, time.Second, calltest.Request(transport, "GET"))
		ctx, cancel := context.WithCancel(t.Context())
		time.AfterFunc(time.Microsecond, cancel)
		info := summaryOf(t, transport, request(t, "GET", "http://payments/", "").WithContext(ctx))
		if !errors.Is(info.Stop, context.Canceled) {
			t.Error(info)
		}
	})
}
