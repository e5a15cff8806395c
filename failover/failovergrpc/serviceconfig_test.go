package failovergrpc_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// configBed has in-memory servers, and a resolver that may provide a service config for them.
type configBed struct {
	*server
	listener *bufconn.Listener
	down     func(addr string) bool // which addresses refuse connections; may be nil

	fallback     string        // the default service config, if any
	resolved     string        // the resolver's service config, if any
	resolveDelay time.Duration // until the resolver reports
	updates      chan func(config string)
}

func newConfigBed(t *testing.T, act func(context.Context, int) error) *configBed {
	b := &configBed{
		server:   &server{Server: grpc.NewServer(), act: act, changed: make(chan struct{})},
		listener: bufconn.Listen(1 << 16),
		updates:  make(chan func(string), 100),
	}
	testpb.RegisterTestServiceServer(b.Server, b.server)
	go func() { _ = b.Serve(b.listener) }()
	t.Cleanup(b.Stop)
	return b
}

func (*configBed) Scheme() string { return "bed" }

func (b *configBed) Build(target resolver.Target, cc resolver.ClientConn, _ resolver.BuildOptions) (resolver.Resolver, error) {
	update := func(config string) {
		s := resolver.State{Addresses: []resolver.Address{{Addr: target.Endpoint()}}}
		if config != "" {
			s.ServiceConfig = cc.ParseServiceConfig(config)
		}
		_ = cc.UpdateState(s)
	}
	b.updates <- update
	config := b.resolved
	return timerResolver{time.AfterFunc(b.resolveDelay, func() { update(config) })}, nil
}

type timerResolver struct{ *time.Timer }

func (timerResolver) ResolveNow(resolver.ResolveNowOptions) {}
func (r timerResolver) Close()                              { r.Stop() }

// The kinds of client that are compared. The first one is the reference.
const (
	plainGRPC        = "grpc-go"
	viaRetrygrpc     = "retrygrpc"
	viaConn          = "Conn"
	viaDialOptions   = "DialOptions"
	viaInterceptors  = "interceptors"
	testServiceName  = `{"service": "grpc.testing.TestService"}`
	defaultForAll    = `{}`
	waitForReadyJSON = `"waitForReady": true`
)

func methodConfig(name, fields string) string {
	return fmt.Sprintf(`{"methodConfig": [{"name": [%s], %s}]}`, name, fields)
}

func (b *configBed) client(t *testing.T, kind string, policy retry.Policy, opts ...grpc.DialOption) testpb.TestServiceClient {
	opts = append(opts, grpc.WithResolvers(b), grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
		if b.down != nil && b.down(addr) {
			return nil, errors.New("connection refused")
		}
		return b.listener.DialContext(ctx)
	}))
	if b.fallback != "" {
		opts = append(opts, grpc.WithDefaultServiceConfig(b.fallback))
	}
	endpoints := []failover.Endpoint{{URL: "bed:///a"}}
	if kind == viaConn {
		endpoints = append(endpoints, failover.Endpoint{URL: "bed:///b", Priority: 1}, failover.Endpoint{URL: "bed:///c", Priority: 1})
	}
	g, err := failover.New("svc", failover.Config{Endpoints: endpoints, Retry: policy, Queue: failover.QueueConfig{MaxWait: -1}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = g.Close() })
	switch kind {
	case viaConn:
		conn, err := failovergrpc.NewClient(g, append(opts, plaintext)...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		return testpb.NewTestServiceClient(conn)
	case viaDialOptions:
		opts = append(opts, failovergrpc.DialOptions(g)...)
	case viaInterceptors:
		opts = append(opts, grpc.WithUnaryInterceptor(failovergrpc.UnaryClientInterceptor(g)), grpc.WithStreamInterceptor(failovergrpc.StreamClientInterceptor(g)))
	case viaRetrygrpc:
		opts = append(opts, grpc.WithUnaryInterceptor(retrygrpc.UnaryClientInterceptor), grpc.WithStreamInterceptor(retrygrpc.StreamClientInterceptor))
	}
	return single(t, g, "bed:///a", opts...)
}

// shapedCall makes a repeatable unary or streaming call, and returns its first result.
type shapedCall func(context.Context, testpb.TestServiceClient, ...grpc.CallOption) error

var callShapes = map[string]shapedCall{
	"unary": func(ctx context.Context, c testpb.TestServiceClient, opts ...grpc.CallOption) error {
		_, err := c.UnaryCall(failovergrpc.WithResend(ctx), &testpb.SimpleRequest{Payload: payload(100), ResponseSize: 100}, opts...)
		return err
	},
	"stream": func(ctx context.Context, c testpb.TestServiceClient, opts ...grpc.CallOption) error {
		ctx, cancel := context.WithCancel(failovergrpc.WithResend(ctx))
		defer cancel()
		request := &testpb.StreamingOutputCallRequest{Payload: payload(100), ResponseParameters: []*testpb.ResponseParameters{{Size: 100}}}
		s, err := c.StreamingOutputCall(ctx, request, opts...)
		if err == nil {
			_, err = s.Recv()
		}
		return err
	},
}

// forEachClient runs a test in virtual time for each kind of client and each shape of call.
func forEachClient(t *testing.T, kinds []string, test func(t *testing.T, kind string, call shapedCall)) {
	for _, kind := range kinds {
		for shape, call := range callShapes {
			t.Run(kind+"/"+shape, func(t *testing.T) {
				virtualtime.Test(t, func(t *testing.T) { test(t, kind, call) })
			})
		}
	}
}

func hangUntilCancelled(ctx context.Context, _ int) error {
	<-ctx.Done()
	return status.FromContextError(ctx.Err()).Err()
}

func wantOutcome(t *testing.T, code codes.Code, after time.Duration, call func() error) {
	t.Helper()
	began := time.Now()
	err := call()
	if took := time.Since(began); status.Code(err) != code || took != after {
		t.Errorf("the call ended after %v with %v, want %v after %v", took, err, code, after)
	}
}

// Each case has the same outcome in grpc-go and in every client of this module, both for the first
// call, which starts before the config is known, and for a later one.
func TestServiceConfigMatchesGRPC(t *testing.T) {
	const timeout = `"timeout": "20s"`
	const methods = `{"service": "grpc.testing.TestService", "method": "UnaryCall"}, {"service": "grpc.testing.TestService", "method": "StreamingOutputCall"}`
	for name, tc := range map[string]struct {
		fallback, resolved string
		healthy, down      bool
		deadline           time.Duration
		dial               []grpc.DialOption
		opts               []grpc.CallOption
		code               codes.Code
		after              time.Duration
	}{
		"timeout by default":     {fallback: methodConfig(defaultForAll, timeout), code: codes.DeadlineExceeded, after: 20 * time.Second},
		"timeout of the service": {fallback: methodConfig(testServiceName, timeout), code: codes.DeadlineExceeded, after: 20 * time.Second},
		"timeout of the method": {
			fallback: `{"methodConfig": [{"name": [{}], "timeout": "1s"}, {"name": [` + methods + `], "timeout": "20s"}]}`,
			code:     codes.DeadlineExceeded, after: 20 * time.Second,
		},
		"timeout from the resolver": {
			fallback: methodConfig(defaultForAll, `"timeout": "1s"`), resolved: methodConfig(defaultForAll, timeout),
			code: codes.DeadlineExceeded, after: 20 * time.Second,
		},
		"timeout of another service": {
			fallback: methodConfig(`{"service": "other"}`, timeout), deadline: time.Minute,
			code: codes.DeadlineExceeded, after: time.Minute,
		},
		"earlier deadline": {fallback: methodConfig(defaultForAll, timeout), deadline: time.Second, code: codes.DeadlineExceeded, after: time.Second},
		"later deadline":   {fallback: methodConfig(defaultForAll, timeout), deadline: time.Hour, code: codes.DeadlineExceeded, after: 20 * time.Second},
		"zero timeout":     {fallback: methodConfig(defaultForAll, `"timeout": "0s"`), code: codes.DeadlineExceeded},
		"negative timeout": {fallback: methodConfig(defaultForAll, `"timeout": "-1s"`), healthy: true},
		"waitForReady until the timeout": {
			resolved: methodConfig(defaultForAll, timeout+", "+waitForReadyJSON), down: true,
			code: codes.DeadlineExceeded, after: 20 * time.Second,
		},
		"WaitForReady option until the timeout": {
			fallback: methodConfig(defaultForAll, timeout+`, "waitForReady": false`), down: true, opts: []grpc.CallOption{grpc.WaitForReady(true)},
			code: codes.DeadlineExceeded, after: 20 * time.Second,
		},
		"call option overrides waitForReady": {
			fallback: methodConfig(defaultForAll, waitForReadyJSON), down: true, deadline: time.Minute,
			opts: []grpc.CallOption{grpc.WaitForReady(false)}, code: codes.Unavailable,
		},
		"default call option overrides waitForReady": {
			fallback: methodConfig(defaultForAll, waitForReadyJSON), down: true, deadline: time.Minute,
			dial: []grpc.DialOption{grpc.WithDefaultCallOptions(grpc.WaitForReady(false))}, code: codes.Unavailable,
		},
		"maxRequestMessageBytes":  {fallback: methodConfig(defaultForAll, `"maxRequestMessageBytes": 10`), healthy: true, code: codes.ResourceExhausted},
		"maxResponseMessageBytes": {resolved: methodConfig(defaultForAll, `"maxResponseMessageBytes": 10`), healthy: true, code: codes.ResourceExhausted},
	} {
		t.Run(name, func(t *testing.T) {
			kinds := []string{plainGRPC, viaRetrygrpc, viaConn, viaDialOptions, viaInterceptors}
			forEachClient(t, kinds, func(t *testing.T, kind string, call shapedCall) {
				b := newConfigBed(t, hangUntilCancelled)
				if tc.healthy {
					b.act = nil
				}
				b.fallback, b.resolved, b.down = tc.fallback, tc.resolved, func(string) bool { return tc.down }
				client := b.client(t, kind, retry.Policy{MaxAttempts: 3, BaseDelay: -1}, tc.dial...)
				for range 2 {
					wantOutcome(t, tc.code, tc.after, func() error {
						ctx := t.Context()
						if tc.deadline > 0 {
							var cancel context.CancelFunc
							ctx, cancel = context.WithTimeout(ctx, tc.deadline)
							defer cancel()
						}
						return call(ctx, client, tc.opts...)
					})
				}
				synctest.Wait()
				if calls, _ := b.seen(); calls > 2 {
					t.Errorf("two calls reached the server %d times", calls)
				}
			})
		})
	}
}

func TestServiceConfigTimeoutCoversAllAttempts(t *testing.T) {
	forEachClient(t, []string{viaConn, viaDialOptions, viaInterceptors}, func(t *testing.T, kind string, call shapedCall) {
		b := newConfigBed(t, func(ctx context.Context, _ int) error {
			select {
			case <-time.After(2 * time.Second):
			case <-ctx.Done():
			}
			return status.Error(codes.Unavailable, "busy")
		})
		b.resolved = methodConfig(defaultForAll, `"timeout": "5s"`)
		client := b.client(t, kind, retry.Policy{MaxAttempts: 10, BaseDelay: -1})
		for range 2 {
			before, _ := b.seen()
			began := time.Now()
			err := call(t.Context(), client)
			after, _ := b.seen()
			if took := time.Since(began); err == nil || took > 5*time.Second || after-before < 2 {
				t.Errorf("the call ended after %v and %d attempts with %v", took, after-before, err)
			}
		}
	})
}

func TestServiceConfigTimeoutExcludesNameResolution(t *testing.T) {
	forEachClient(t, []string{plainGRPC, viaConn, viaDialOptions}, func(t *testing.T, kind string, call shapedCall) {
		b := newConfigBed(t, hangUntilCancelled)
		b.resolved, b.resolveDelay = methodConfig(defaultForAll, `"timeout": "2s"`), 3*time.Second
		client := b.client(t, kind, retry.Policy{})
		wantOutcome(t, codes.DeadlineExceeded, 5*time.Second, func() error { return call(t.Context(), client) })
	})
}

func TestServiceConfigFollowsResolverUpdates(t *testing.T) {
	forEachClient(t, []string{plainGRPC, viaConn, viaDialOptions, viaInterceptors}, func(t *testing.T, kind string, call shapedCall) {
		b := newConfigBed(t, hangUntilCancelled)
		b.resolved = methodConfig(defaultForAll, `"timeout": "2s"`)
		client := b.client(t, kind, retry.Policy{})
		wantOutcome(t, codes.DeadlineExceeded, 2*time.Second, func() error { return call(t.Context(), client) })
		update := <-b.updates
		for _, timeout := range []time.Duration{5 * time.Second, time.Second} {
			b.resolved = methodConfig(defaultForAll, fmt.Sprintf(`"timeout": "%v"`, timeout))
			update(b.resolved)
			wantOutcome(t, codes.DeadlineExceeded, timeout, func() error { return call(t.Context(), client) })
		}
	})
}

func TestServiceConfigTimeoutEndsAnsweredStream(t *testing.T) {
	for _, kind := range []string{plainGRPC, viaConn, viaDialOptions, viaInterceptors} {
		virtualtime.Test(t, func(t *testing.T) {
			b := newConfigBed(t, nil)
			b.fallback = methodConfig(defaultForAll, `"timeout": "20s"`)
			client := b.client(t, kind, retry.Policy{AttemptTimeout: time.Second})
			for range 2 {
				request := &testpb.StreamingOutputCallRequest{ResponseParameters: []*testpb.ResponseParameters{{IntervalUs: -1}}}
				s, err := client.StreamingOutputCall(t.Context(), request)
				if err != nil {
					t.Fatal(kind, err)
				}
				recv := func() error { _, err := s.Recv(); return err }
				wantOutcome(t, codes.OK, 0, recv)
				wantOutcome(t, codes.DeadlineExceeded, 20*time.Second, recv)
			}
		})
	}
}

func TestServiceConfigWaitForReadySkipsDeadEndpoint(t *testing.T) {
	forEachClient(t, []string{viaConn}, func(t *testing.T, kind string, call shapedCall) {
		b := newConfigBed(t, nil)
		b.resolved, b.down = methodConfig(testServiceName, waitForReadyJSON), func(addr string) bool { return addr == "a" }
		client := b.client(t, kind, retry.Policy{AttemptTimeout: time.Second})
		for range 20 {
			wantOutcome(t, codes.OK, 0, func() error { return call(t.Context(), client) })
		}
	})
}

func TestServiceConfigWaitForReadyOutlastsAttemptTimeout(t *testing.T) {
	forEachClient(t, []string{plainGRPC, viaConn, viaDialOptions}, func(t *testing.T, kind string, call shapedCall) {
		b, up := newConfigBed(t, nil), time.Now().Add(30*time.Second)
		b.fallback, b.down = methodConfig(defaultForAll, waitForReadyJSON), func(string) bool { return time.Now().Before(up) }
		client := b.client(t, kind, retry.Policy{MaxAttempts: 2, AttemptTimeout: time.Second})
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		defer cancel()
		results := make(chan error)
		go func() { results <- call(ctx, client) }()
		synctest.Wait() // The second call starts when the config is known.
		go func() { results <- call(ctx, client) }()
		if err := errors.Join(<-results, <-results); err != nil {
			t.Error(err)
		}
	})
}

// The group's policy decides how often a repeatable call is retried, whatever the service config says.
func TestGroupReplacesTheRetriesOfAServiceConfig(t *testing.T) {
	const retryPolicy = `"retryPolicy": {"maxAttempts": 5, "initialBackoff": "0.1s", "maxBackoff": "1s", "backoffMultiplier": 2, "retryableStatusCodes": ["UNAVAILABLE"]}`
	for name, tc := range map[string]struct {
		config string
		plain  int32 // attempts that grpc-go makes
	}{
		"retryPolicy":   {methodConfig(defaultForAll, retryPolicy), 5},
		"hedgingPolicy": {methodConfig(defaultForAll, `"hedgingPolicy": {"maxAttempts": 5, "nonFatalStatusCodes": ["UNAVAILABLE"]}`), 1},
		"retryThrottling": {
			strings.Replace(methodConfig(defaultForAll, retryPolicy), "{", `{"retryThrottling": {"maxTokens": 1, "tokenRatio": 0.1}, `, 1), 1,
		},
	} {
		t.Run(name, func(t *testing.T) {
			forEachClient(t, []string{plainGRPC, viaConn, viaDialOptions}, func(t *testing.T, kind string, call shapedCall) {
				var attempts atomic.Int32
				b := newConfigBed(t, func(context.Context, int) error {
					attempts.Add(1)
					return status.Error(codes.Unavailable, "busy")
				})
				b.fallback = tc.config
				want := int32(2)
				if kind == plainGRPC {
					want = tc.plain
				}
				err := call(failovergrpc.WithResend(t.Context()), b.client(t, kind, retry.Policy{MaxAttempts: 2}))
				if status.Code(err) != codes.Unavailable || attempts.Load() != want {
					t.Errorf("%d attempts ended with %v, want %d", attempts.Load(), err, want)
				}
			})
		})
	}
}
