package strategy

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v7"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// maxIdleConns is the number of idle HTTP connections that a client keeps per server.
const maxIdleConns = 32

// AttemptLog records the attempts of one call.
type AttemptLog struct {
	mu   sync.Mutex
	sent []time.Time
}

type attemptLogKey struct{}

// NewAttemptLog returns a context whose attempts are recorded in the returned log.
func NewAttemptLog(ctx context.Context) (context.Context, *AttemptLog) {
	t := &AttemptLog{}
	return context.WithValue(ctx, attemptLogKey{}, t), t
}

// Sent returns when attempts were sent.
func (t *AttemptLog) Sent() []time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sent
}

// check sends one gRPC request.
func check(ctx context.Context, conn grpc.ClientConnInterface) error {
	return testbed.Check(ctx, conn, "")
}

func recordAttempt(ctx context.Context) {
	if t, ok := ctx.Value(attemptLogKey{}).(*AttemptLog); ok {
		t.mu.Lock()
		t.sent = append(t.sent, time.Now())
		t.mu.Unlock()
	}
}

// recordingTransport records the HTTP requests that are actually sent.
type recordingTransport struct{ base http.RoundTripper }

func (n recordingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	recordAttempt(r.Context())
	return n.base.RoundTrip(r)
}

// get sends one HTTP request. Unlike testbed.Get, it passes Retry-After on to cenkalti/backoff.
func get(ctx context.Context, c *http.Client, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/", http.NoBody)
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	return responseError(resp)
}

// responseError drains and closes a response, and returns an error for a status of 500 or more.
func responseError(resp *http.Response) error {
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 4<<10))
	_ = resp.Body.Close()
	if resp.StatusCode < 500 {
		return nil
	}
	failure := fmt.Errorf("status %d", resp.StatusCode)
	if s, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil {
		return backoff.RetryAfter(time.Duration(s)*time.Second, failure)
	}
	return failure
}

// sender makes single attempts over HTTP or gRPC.
type sender struct {
	attempt func(ctx context.Context, endpoint int) error // without a timeout
	closers []func()
}

func newSender(e *Env) (*sender, error) {
	w := &sender{}
	if !e.GRPC {
		tr := testbed.NewTransport(maxIdleConns)
		c := &http.Client{Transport: recordingTransport{tr}}
		w.closers = append(w.closers, tr.CloseIdleConnections)
		w.attempt = func(ctx context.Context, i int) error { return get(ctx, c, e.Endpoints[i].URL) }
		return w, nil
	}
	var clients []*grpc.ClientConn
	for _, at := range e.Endpoints {
		c, err := grpc.NewClient(at.Addr, testbed.Plaintext(),
			grpc.WithDisableRetry(), grpc.WithStatsHandler(recordingHandler{}))
		if err != nil {
			w.close()
			return nil, err
		}
		w.closers = append(w.closers, func() { _ = c.Close() })
		clients = append(clients, c)
	}
	w.attempt = func(ctx context.Context, i int) error { return check(ctx, clients[i]) }
	return w, nil
}

// once makes one attempt within its timeout.
func (w *sender) once(ctx context.Context, endpoint int) error {
	ctx, cancel := context.WithTimeout(ctx, AttemptTimeout)
	defer cancel()
	return w.attempt(ctx, endpoint)
}

func (w *sender) close() {
	for _, f := range w.closers {
		f()
	}
}

// recordingHandler records gRPC attempts, including those of grpc-go's own retries.
type recordingHandler struct{ nopHandler }

func (recordingHandler) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	recordAttempt(ctx)
	return ctx
}

// nopHandler implements the unused methods of stats.Handler.
type nopHandler struct{}

func (nopHandler) HandleRPC(context.Context, stats.RPCStats)                         {}
func (nopHandler) HandleConn(context.Context, stats.ConnStats)                       {}
func (nopHandler) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
