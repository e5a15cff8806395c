package ways

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/cenkalti/backoff/v5"
	"google.golang.org/grpc"
	"google.golang.org/grpc/stats"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// maxIdleConns is the number of idle HTTP connections that a client keeps per server.
const maxIdleConns = 32

// Trip is what one call has sent.
type Trip struct {
	mu   sync.Mutex
	sent []time.Time
}

type tripKey struct{}

// NewTrip returns a context whose attempts are noted.
func NewTrip(ctx context.Context) (context.Context, *Trip) {
	t := &Trip{}
	return context.WithValue(ctx, tripKey{}, t), t
}

// Sent returns when attempts were sent.
func (t *Trip) Sent() []time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.sent
}

type pathKey struct{}

// WithPath returns a context whose call asks for a path. Other calls ask for none.
func WithPath(ctx context.Context, path string) context.Context {
	return context.WithValue(ctx, pathKey{}, path)
}

func path(ctx context.Context) string {
	s, _ := ctx.Value(pathKey{}).(string)
	return s
}

// check asks a server once over gRPC.
func check(ctx context.Context, conn grpc.ClientConnInterface) error {
	return testbed.Check(ctx, conn, path(ctx))
}

func note(ctx context.Context) {
	if t, ok := ctx.Value(tripKey{}).(*Trip); ok {
		t.mu.Lock()
		t.sent = append(t.sent, time.Now())
		t.mu.Unlock()
	}
}

// noting notes the requests that really go out.
type noting struct{ base http.RoundTripper }

func (n noting) RoundTrip(r *http.Request) (*http.Response, error) {
	note(r.Context())
	return n.base.RoundTrip(r)
}

// get asks a server once over HTTP.
func get(ctx context.Context, c *http.Client, url string) error {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/"+path(ctx), http.NoBody)
	if err != nil {
		return err
	}
	resp, err := c.Do(req)
	if err != nil {
		return err
	}
	return ended(resp)
}

// ended reads a response, and says whether it is a success.
func ended(resp *http.Response) error {
	_, _ = io.Copy(io.Discard, io.LimitReader(resp.Body, 4<<10))
	_ = resp.Body.Close()
	if resp.StatusCode < 500 {
		return nil
	}
	if s, err := strconv.Atoi(resp.Header.Get("Retry-After")); err == nil {
		return backoff.RetryAfter(s)
	}
	return fmt.Errorf("status %d", resp.StatusCode)
}

// wire makes attempts, over HTTP or gRPC.
type wire struct {
	attempt func(ctx context.Context, endpoint int) error // without a timeout
	timeout time.Duration
	closers []func()
}

func newWire(e *Env) (*wire, error) {
	w := &wire{timeout: e.timeout()}
	if !e.GRPC {
		tr := testbed.NewTransport(maxIdleConns)
		c := &http.Client{Transport: noting{tr}}
		w.closers = append(w.closers, tr.CloseIdleConnections)
		w.attempt = func(ctx context.Context, i int) error { return get(ctx, c, e.Endpoints[i].URL) }
		return w, nil
	}
	var clients []*grpc.ClientConn
	for _, at := range e.Endpoints {
		c, err := grpc.NewClient(at.Addr, testbed.Plaintext(),
			grpc.WithDisableRetry(), grpc.WithStatsHandler(notingRPC{}))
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
func (w *wire) once(ctx context.Context, endpoint int) error {
	ctx, cancel := context.WithTimeout(ctx, w.timeout)
	defer cancel()
	return w.attempt(ctx, endpoint)
}

func (w *wire) close() {
	for _, f := range w.closers {
		f()
	}
}

// notingRPC notes the attempts of gRPC, whoever makes them.
type notingRPC struct{ idle }

func (notingRPC) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context {
	note(ctx)
	return ctx
}

// idle is what a stats handler need not do here.
type idle struct{}

func (idle) HandleRPC(context.Context, stats.RPCStats)                         {}
func (idle) HandleConn(context.Context, stats.ConnStats)                       {}
func (idle) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }
