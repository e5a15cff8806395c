package scenarios

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/internal/grouptest"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// said is what the client of a public server claims about its request, in headers or in metadata.
type said map[string][]string

// A public server responds to a request with the result of call.
type public func(ctx context.Context, s said, call func(context.Context) error) error

func overHTTP(ctx context.Context, s said, call func(context.Context) error) error {
	return handle(ctx, http.Header(s), retryhttp.Handler, call)
}

// overTiers has the public server call another one, which is the one that makes the call.
func overTiers(ctx context.Context, s said, call func(context.Context) error) error {
	return overHTTP(ctx, s, func(ctx context.Context) error {
		h := http.Header{}
		retryhttp.Set(ctx, h)
		below, end := context.WithCancel(context.Background())
		defer context.AfterFunc(ctx, end)()
		defer end()
		return handle(below, h, retryhttp.Internal, call)
	})
}

func handle(ctx context.Context, h http.Header, as func(http.Handler) http.Handler, call func(context.Context) error) (err error) {
	r := httptest.NewRequestWithContext(ctx, http.MethodGet, "/", nil)
	r.Header = h
	as(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err = call(r.Context()); err != nil {
			w.WriteHeader(http.StatusBadGateway)
		}
	})).ServeHTTP(httptest.NewRecorder(), r)
	return err
}

func overGRPC(ctx context.Context, s said, call func(context.Context) error) error {
	ctx, end := arrive(ctx, s)
	defer end()
	_, err := retrygrpc.UnaryServerInterceptor(ctx, nil, nil, func(ctx context.Context, _ any) (any, error) { return nil, unavailable(call(ctx)) })
	return err
}

func overStream(ctx context.Context, s said, call func(context.Context) error) error {
	ctx, end := arrive(ctx, s)
	defer end()
	return retrygrpc.StreamServerInterceptor(nil, arrived{ctx: ctx}, nil, func(_ any, s grpc.ServerStream) error { return unavailable(call(s.Context())) })
}

// arrive returns the context that gRPC makes for a call. Its deadline travels as grpc-timeout.
func arrive(ctx context.Context, s said) (context.Context, context.CancelFunc) {
	end := func() {}
	if t := s["grpc-timeout"]; len(t) > 0 {
		d, _ := time.ParseDuration(t[0])
		ctx, end = context.WithTimeout(ctx, d)
	}
	return metadata.NewIncomingContext(ctx, metadata.MD(s)), end
}

type arrived struct {
	grpc.ServerStream
	ctx context.Context
}

func (a arrived) Context() context.Context { return a.ctx }
func (a arrived) SetTrailer(metadata.MD)   {}

func unavailable(err error) error {
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	return nil
}

// TestUntrustedClients has one request in ten come from an untrusted client, in bursts of ten, for
// an operation that takes half a second while all others are instant. Whatever that client's
// headers claim, other clients still get a retry for one attempt in twenty.
func TestUntrustedClients(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		serve public
		says  []said
	}{
		"HTTP": {overHTTP, []said{
			nil,
			{retryhttp.Timeout: {"1"}}, {retryhttp.Timeout: {"200"}}, {retryhttp.Timeout: {"99999999999999999999", "450"}}, {retryhttp.Timeout: {"0", "-1", "soon"}},
			{retryhttp.PreviousAttempts: {"1"}}, {retryhttp.PreviousAttempts: {"x", "99999999999999999999"}},
			{retryhttp.Priority: {"critical-plus; turn=1"}}, {retryhttp.Priority: {"sheddable", "critical"}}, {retryhttp.Priority: {"; turn=-1"}},
		}},
		"HTTP, tiers": {overTiers, []said{{retryhttp.Timeout: {"200"}}, {retryhttp.PreviousAttempts: {"1"}}, {retryhttp.Priority: {"sheddable"}}}},
		"gRPC": {overGRPC, []said{
			{"grpc-timeout": {"1ms"}}, {"grpc-timeout": {"200ms"}},
			{retrygrpc.PreviousAttempts: {"1"}}, {retrygrpc.PreviousAttempts: {"x", "99999999999999999999"}},
			{retrygrpc.Priority: {"critical-plus; turn=1"}}, {retrygrpc.Priority: {"sheddable"}},
		}},
		"streams": {overStream, []said{{"grpc-timeout": {"200ms"}}, {retrygrpc.PreviousAttempts: {"1"}}, {retrygrpc.Priority: {"sheddable"}}}},
	} {
		for _, s := range tc.says {
			for _, timeout := range []time.Duration{0, time.Second} {
				t.Run(fmt.Sprintf("%s, AttemptTimeout %v, %v", name, timeout, s), func(t *testing.T) {
					testenv.Sample(t, timeout > 0)
					virtualtime.Test(t, func(t *testing.T) {
						if failed := besideAStranger(t, tc.serve, s, timeout, 5*time.Millisecond); failed > 10 {
							t.Errorf("%d of 2700 requests of others fail", failed)
						}
					})
				})
			}
		}
	}
}

// TestUntrustedClientsInACluster has two replicas of a public service in a cluster: a busy one, and
// a low-traffic one that relies on the cluster's evidence. Other clients lose no more calls than if
// the untrusted client sent no headers.
func TestUntrustedClientsInACluster(t *testing.T) {
	testenv.ThoroughOnly(t)
	nettest.SkipUnderRace(t)
	t.Parallel()
	for name, tc := range map[string]struct {
		serve public
		says  []said
	}{
		"HTTP": {overHTTP, []said{
			{retryhttp.Timeout: {"1"}}, {retryhttp.Timeout: {"200"}}, {retryhttp.PreviousAttempts: {"1"}}, {retryhttp.Priority: {"critical-plus; turn=1"}},
			{retryhttp.Priority: {"sheddable"}, retryhttp.Timeout: {"450"}, retryhttp.PreviousAttempts: {"9"}},
		}},
		"gRPC": {overGRPC, []said{
			{"grpc-timeout": {"1ms"}}, {"grpc-timeout": {"200ms"}}, {retrygrpc.PreviousAttempts: {"1"}}, {retrygrpc.Priority: {"critical-plus; turn=1"}},
			{retrygrpc.Priority: {"sheddable"}, "grpc-timeout": {"450ms"}, retrygrpc.PreviousAttempts: {"9"}},
		}},
	} {
		for _, gap := range []time.Duration{5 * time.Millisecond, 200 * time.Millisecond} {
			t.Run(fmt.Sprintf("%s, every %v", name, gap), func(t *testing.T) {
				testenv.Sample(t, gap == 5*time.Millisecond)
				t.Parallel()
				beside := func(s said) (failed int) {
					virtualtime.Test(t, func(t *testing.T) { failed = besideAStranger(t, tc.serve, s, time.Second, gap, fleetOfThree(t)...) })
					return failed
				}
				silent := beside(nil)
				for _, s := range tc.says {
					if failed := beside(s); failed > silent+10 {
						t.Errorf("%d of 2700 requests of others fail beside %v, and %d beside a stranger who says nothing", failed, s, silent)
					}
				}
			})
		}
	}
}

// fleetOfThree starts three members on a network of their own, in virtual time.
func fleetOfThree(t *testing.T) (members []*gossip.Cluster) {
	ctx := network.With(t.Context(), nettest.NewVirtual(1).Open)
	t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's goroutines end when they time out
	for i := range 3 {
		m, err := gossip.Join(ctx, gossip.Config{
			Cluster: "public", Bind: fmt.Sprintf("10.0.0.%d:7960", i+1), Seeds: []string{"10.0.0.1:7960"}, AllowPlaintext: true,
			JoinTimeout: -1, Logger: slog.New(slog.DiscardHandler),
		})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = m.Close() })
		members = append(members, m)
	}
	for _, m := range members {
		for m.Health().Members < 3 {
			time.Sleep(time.Second)
		}
	}
	return members
}

// besideAStranger makes 2,700 requests, one after each gap, and returns how many fail. They are
// spread over the replicas: one for each member of a fleet, or a single one that is standalone.
func besideAStranger(t *testing.T, serve public, s said, timeout, gap time.Duration, fleet ...*gossip.Cluster) (failed int) {
	var replicas []*failover.Group
	for i := range max(len(fleet), 1) {
		cfg := failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{AttemptTimeout: timeout}}
		if len(fleet) > 0 {
			cfg.Cluster = fleet[i]
		}
		g, err := failover.New("payments", cfg)
		if err != nil {
			t.Fatal(err)
		}
		defer g.Close()
		replicas = append(replicas, g)
	}
	var attempts, requests atomic.Int64
	call := func(takes time.Duration) func(context.Context) error {
		g := replicas[requests.Add(1)%int64(len(replicas))]
		return func(ctx context.Context) error {
			return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
				select {
				case <-ctx.Done():
					return ctx.Err()
				case <-time.After(takes):
				}
				if attempts.Add(1)%20 == 0 {
					return grouptest.ErrDown
				}
				return nil
			})
		}
	}
	var stranger sync.WaitGroup
	for i := range 2700 {
		if i%90 == 89 {
			for range 10 {
				stranger.Go(func() { _ = serve(t.Context(), s, call(time.Second/2)) })
			}
		}
		time.Sleep(gap)
		if serve(t.Context(), nil, call(5*time.Millisecond)) != nil {
			failed++
		}
	}
	stranger.Wait()
	return failed
}

// TestUntrustedClientsAfterAnOutage checks that an untrusted client cannot take over the probes and
// make them all fail. A service that hung for ten seconds is available to others shortly after.
func TestUntrustedClientsAfterAnOutage(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, s := range []said{
		nil,
		{retryhttp.Priority: {"sheddable"}, retryhttp.Timeout: {"20"}},
		{retryhttp.Priority: {"critical-plus; turn=1"}, retryhttp.Timeout: {"20"}},
	} {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				if failed := afterAnOutage(t, s); failed > 500 {
					t.Errorf("%d of 3510 requests of others fail after it", failed)
				}
			})
		})
	}
}

func afterAnOutage(t *testing.T, s said) (failed int) {
	g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}, Retry: retry.Policy{AttemptTimeout: time.Second}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	const begins, ends = 10 * time.Second, 20 * time.Second
	start := time.Now()
	call := func(takes time.Duration) func(context.Context) error {
		return func(ctx context.Context) error {
			return g.Do(ctx, func(ctx context.Context, _ failover.Endpoint) error {
				answer := time.After(takes)
				if at := time.Since(start); begins < at && at < ends {
					answer = nil
				}
				select {
				case <-ctx.Done():
					return ctx.Err()
				case <-answer:
					return nil
				}
			})
		}
	}
	var all sync.WaitGroup
	var after atomic.Int64
	for i := range 6000 {
		time.Sleep(10 * time.Millisecond)
		all.Go(func() {
			if i%10 == 0 {
				_ = overHTTP(t.Context(), s, call(time.Second/2))
			} else if overHTTP(t.Context(), nil, call(5*time.Millisecond)) != nil && time.Since(start) > ends+time.Second {
				after.Add(1)
			}
		})
	}
	all.Wait()
	return int(after.Load())
}

// TestUntrustedClientsInAnOverload has a server take twenty times as long for half a minute, and
// keep its queue. The program gives each request a second. Whatever timeout an untrusted client
// sends, the concurrency limit falls, so that the queue is gone soon after.
func TestUntrustedClientsInAnOverload(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	for _, s := range []said{nil, {retryhttp.Timeout: {"200"}}, {retryhttp.Timeout: {"900"}}, {retryhttp.Timeout: {"86400000"}}} {
		t.Run(fmt.Sprint(s), func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				if failed := afterAnOverload(t, s); failed > 0 {
					t.Errorf("%d requests of others fail over ten seconds after it", failed)
				}
			})
		})
	}
}

func afterAnOverload(t *testing.T, s said) (failed int64) {
	g, err := failover.New("payments", failover.Config{Endpoints: []failover.Endpoint{{Name: "a"}}})
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	const begins, ends = 25 * time.Second, 55 * time.Second
	start := time.Now()
	var mu sync.Mutex
	var free time.Duration // when the server will have worked off its backlog
	server := func(ctx context.Context, _ failover.Endpoint) error {
		now, takes := time.Since(start), 5*time.Millisecond
		if begins < now && now < ends {
			takes *= 20
		}
		mu.Lock()
		free = max(free, now) + takes
		answer := time.After(free - now)
		mu.Unlock()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-answer:
			return nil
		}
	}
	call := func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		return g.Do(ctx, server)
	}
	var all sync.WaitGroup
	var after atomic.Int64
	for i := range 7000 {
		time.Sleep(10 * time.Millisecond)
		all.Go(func() {
			if i%10 == 0 {
				_ = overHTTP(t.Context(), s, call)
			} else if overHTTP(t.Context(), nil, call) != nil && time.Since(start) > ends+10*time.Second {
				after.Add(1)
			}
		})
	}
	all.Wait()
	return after.Load()
}
