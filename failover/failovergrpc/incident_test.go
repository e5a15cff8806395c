package failovergrpc_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	mathrand "math/rand/v2"
	"net"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
	"github.com/murmuration-go/murmuration/retry/retryhttp"
)

// evening simulates a shop: a gateway calls orders, which calls payments and inventory, and
// payments calls a bank. Each pod has an address. All pods except those of the bank and the
// inventory are members of one cluster.
type evening struct {
	*testing.T
	ctx     context.Context
	net     *nettest.Virtual
	log     journal // the gateway's
	grpc    bool    // or else HTTP
	harmed  bool    // a pod has had a fault, or has ended while it was called
	started int
	seeds   []string
	stop    []func()
	waits   time.Duration // the customers' timeout

	mu   sync.Mutex
	pods map[string][]*replica // that a lookup finds
	runs map[string]*replica   // by address
}

type replica struct {
	service, address string
	http             http.Handler
	grpc             *bufconn.Listener                              // nil if it speaks HTTP
	calls            map[string]func(context.Context, string) error // to the services that it calls
	database         chan struct{}                                  // connections to it
	fault            atomic.Pointer[func(ctx context.Context, route string) error]
}

// journal is a log that can be read while it is written.
type journal struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *journal) Write(b []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(b)
}

// take returns the text, and clears it.
func (j *journal) take() string {
	j.mu.Lock()
	defer j.mu.Unlock()
	defer j.text.Reset()
	return j.text.String()
}

var below = map[string][]string{"gateway": {"orders"}, "orders": {"payments", "inventory"}, "payments": {"bank"}}

func newEvening(t *testing.T, grpc bool) *evening {
	s := &evening{T: t, grpc: grpc, waits: 10 * time.Second, net: nettest.NewVirtual(1), pods: map[string][]*replica{}, runs: map[string]*replica{}}
	s.ctx = network.With(context.Background(), s.net.Open)
	t.Cleanup(s.close)
	for _, service := range []string{"bank", "inventory", "payments", "payments", "payments", "orders", "orders", "orders", "orders", "gateway"} {
		s.start(service)
	}
	return s
}

func (s *evening) close() {
	for _, stop := range slices.Backward(s.stop) {
		stop()
	}
	time.Sleep(time.Minute) // memberlist's goroutines end when they time out
}

// start starts one more pod of a service.
func (s *evening) start(service string) *replica {
	s.started++
	ip := fmt.Sprintf("10.0.0.%d", s.started)
	p := &replica{service: service, address: ip + ":8080", calls: map[string]func(context.Context, string) error{}, database: make(chan struct{}, 4)}
	p.http = retryhttp.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := p.serve(r.Context(), strings.Trim(r.URL.Path, "/")); errors.Is(err, errBug) {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		} else if err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
		}
	}))
	if s.grpc {
		server := grpc.NewServer(grpc.UnaryInterceptor(retrygrpc.UnaryServerInterceptor))
		testpb.RegisterTestServiceServer(server, routes{serve: p.serve})
		p.grpc = bufconn.Listen(1 << 16)
		go func() { _ = server.Serve(p.grpc) }()
		s.stop = append(s.stop, server.Stop)
	}
	if below[service] != nil {
		log := slog.New(slog.DiscardHandler)
		if service == "gateway" {
			log = slog.New(slog.NewTextHandler(&s.log, nil))
		}
		m, err := gossip.Join(s.ctx, gossip.Config{
			Cluster: "shop", Program: service, Bind: ip + ":7960", Seeds: slices.Clone(s.seeds), AllowPlaintext: true, JoinTimeout: -1, Logger: log,
		})
		if err != nil {
			s.Fatal(err)
		}
		s.stop = append(s.stop, func() { _ = m.Close() })
		s.seeds = append(s.seeds, ip+":7960")
		for _, to := range below[service] {
			g, err := failover.New(to, failover.Config{
				Cluster: m, Endpoints: []failover.Endpoint{s.endpoint(to)}, Discover: s.finds(to), Retry: retry.Policy{AttemptTimeout: time.Second},
			})
			if err != nil {
				s.Fatal(err)
			}
			s.stop = append(s.stop, func() { _ = g.Close() })
			p.calls[to] = s.client(g)
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods[service], s.runs[p.address] = append(s.pods[service], p), p
	return p
}

func (s *evening) finds(service string) failover.Resolver {
	return failover.ResolverFunc(func(context.Context) (all []failover.Endpoint, err error) {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range s.pods[service] {
			all = append(all, s.endpoint(p.address))
		}
		return all, nil
	})
}

func (s *evening) endpoint(address string) failover.Endpoint {
	if s.grpc {
		return failover.Endpoint{Name: address, URL: "passthrough:///" + address, Internal: true}
	}
	return failover.Endpoint{Name: address, URL: "http://" + address, Internal: true}
}

// client returns the function with which a pod calls a service.
func (s *evening) client(g *failover.Group) func(ctx context.Context, route string) error {
	if s.grpc {
		conn, err := failovergrpc.NewClient(g, plaintext, grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			p, err := s.at(address)
			if err != nil {
				return nil, err
			}
			return p.grpc.DialContext(ctx)
		}))
		if err != nil {
			s.Fatal(err)
		}
		s.stop = append(s.stop, func() { _ = conn.Close() })
		client := testpb.NewTestServiceClient(conn)
		return func(ctx context.Context, route string) error {
			_, err := client.UnaryCall(ctx, &testpb.SimpleRequest{Payload: &testpb.Payload{Body: []byte(route)}})
			return err
		}
	}
	client := &http.Client{Transport: failoverhttp.NewTransport(g, s).AllHosts()}
	return func(ctx context.Context, route string) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://any/"+route, nil)
		if err != nil {
			return err
		}
		if route == "charge" {
			r.Method = http.MethodPost
			r.Header.Set("Idempotency-Key", rand.Text())
		}
		resp, err := client.Do(r)
		if err != nil {
			return err
		}
		defer resp.Body.Close()
		if resp.StatusCode >= 500 {
			return errors.New(resp.Status)
		}
		return nil
	}
}

func (s *evening) at(address string) (*replica, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.runs[address]; p != nil {
		return p, nil
	}
	return nil, &net.OpError{Op: "dial", Err: errors.New("connection refused")}
}

// RoundTrip is the network between pods that speak HTTP.
func (s *evening) RoundTrip(r *http.Request) (*http.Response, error) {
	p, err := s.at(r.URL.Host)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(s.ctx) // the server process sees only that its client has disconnected
	context.AfterFunc(r.Context(), cancel)
	asked := httptest.NewRequestWithContext(ctx, r.Method, r.URL.String(), nil)
	asked.Header = r.Header.Clone()
	answer, answered := httptest.NewRecorder(), make(chan struct{})
	go func() {
		defer close(answered)
		defer cancel()
		p.http.ServeHTTP(answer, asked)
	}()
	select {
	case <-answered:
		return answer.Result(), r.Context().Err()
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

// routes is a gRPC server that finds the route in the payload.
type routes struct {
	testpb.UnimplementedTestServiceServer
	serve func(ctx context.Context, route string) error
}

func (r routes) UnaryCall(ctx context.Context, in *testpb.SimpleRequest) (*testpb.SimpleResponse, error) {
	if err := r.serve(ctx, string(in.GetPayload().GetBody())); errors.Is(err, errBug) {
		return nil, status.Error(codes.Internal, err.Error())
	} else if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	return new(testpb.SimpleResponse), nil
}

func (p *replica) serve(ctx context.Context, route string) error {
	if fault := p.fault.Load(); fault != nil {
		if err := (*fault)(ctx, route); err != nil {
			return err
		}
	}
	next := ""
	switch {
	case p.service == "gateway":
		next = "orders"
	case p.service == "orders" && route == "stock":
		next = "inventory"
	case p.service == "orders":
		next = "payments"
	default:
		p.query(10 * time.Millisecond)
		if p.service == "payments" && route == "charge" {
			next = "bank"
		}
	}
	if next == "" {
		return nil
	}
	if p.calls[next](ctx, route) != nil {
		return errors.New(next + " is not available")
	}
	return nil
}

// query uses one of the pod's database connections, even if the caller has given up.
func (p *replica) query(takes time.Duration) {
	p.database <- struct{}{}
	time.Sleep(takes)
	<-p.database
}

// run has customers make 30 calls a second.
func (s *evening) run(lasts time.Duration) {
	var all sync.WaitGroup
	gateway := s.pods["gateway"][0]
	random := mathrand.New(mathrand.NewPCG(1, uint64(lasts)))
	for range arrival.Poisson(s.ctx, random.ExpFloat64, 30, lasts) {
		route := "invoice"
		switch x := random.Float64(); {
		case x < .25:
			route = "charge"
		case x < .35:
			route = "stock"
		}
		all.Go(func() {
			ctx, cancel := context.WithTimeout(s.ctx, s.waits)
			defer cancel()
			_ = gateway.serve(ctx, route)
		})
	}
	all.Wait()
}

// breaks gives some pods a fault until the returned function is called.
func (s *evening) breaks(pods []*replica, fault func(ctx context.Context, p *replica, route string) error) (mend func()) {
	s.harmed = true
	for _, p := range pods {
		f := func(ctx context.Context, route string) error { return fault(ctx, p, route) }
		p.fault.Store(&f)
	}
	return func() {
		for _, p := range pods {
			p.fault.Store(nil)
		}
	}
}

func hang(ctx context.Context, _ *replica, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func slowly(_ context.Context, p *replica, _ string) error {
	p.query(1500 * time.Millisecond)
	return nil
}

var errBug = errors.New("no column vat_rate")

func badCharge(_ context.Context, _ *replica, route string) error {
	if route == "charge" {
		return errBug
	}
	return nil
}

// move has lookups find new pods of payments, and ends the old ones ten seconds later.
func (s *evening) move() {
	old := s.pods["payments"]
	for range old {
		s.start("payments")
	}
	s.unname(old...)
	s.run(10 * time.Second)
	s.end(old...)
	s.run(10 * time.Second)
}

// restart stops the pods one after the other, without draining. Lookups show the removal one second
// late, and the replacement after another second.
func (s *evening) restart() {
	s.harmed = true
	for _, p := range s.pods["payments"] {
		s.end(p)
		s.run(time.Second)
		s.unname(p)
		s.run(time.Second)
		s.start("payments")
		s.run(2 * time.Second)
	}
}

func (s *evening) end(pods ...*replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range pods {
		delete(s.runs, p.address)
	}
}

func (s *evening) unname(pods ...*replica) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.pods["payments"] = slices.DeleteFunc(slices.Clone(s.pods["payments"]), func(p *replica) bool { return slices.Contains(pods, p) })
}

// TestGatewayLogNamesTheBrokenService runs each kind of incident in a shop, over HTTP and gRPC. The
// gateway's log must have only a few lines, which name the broken service.
func TestGatewayLogNamesTheBrokenService(t *testing.T) {
	testenv.ParallelCPUBound(t)
	nettest.SkipUnderRace(t)
	breaks := func(service string, pods int, fault func(context.Context, *replica, string) error) func(*evening) {
		return func(s *evening) {
			mend := s.breaks(s.pods[service][:pods], fault)
			s.run(20 * time.Second)
			mend()
		}
	}
	for _, tc := range []struct {
		name  string
		fault func(*evening)
		says  string // in a warning; empty: there is none, because the gateway's calls succeed
	}{
		{"nothing", func(s *evening) { s.run(20 * time.Second) }, ""},
		{"payments are slow", breaks("payments", 3, slowly), `look at payments\.`},
		{"payments are slow, and customers impatient", func(s *evening) {
			s.waits = 800 * time.Millisecond
			breaks("payments", 3, slowly)(s)
		}, `look at payments\.`},
		{"the database of payments and inventory stalls", func(s *evening) {
			until := time.Now().Add(20 * time.Second)
			mend := s.breaks(slices.Concat(s.pods["payments"], s.pods["inventory"]), func(_ context.Context, p *replica, _ string) error {
				p.database <- struct{}{}
				time.Sleep(time.Until(until))
				<-p.database
				return nil
			})
			s.run(20 * time.Second)
			mend()
		}, `look at (payments|inventory)\.`},
		{"payments hang", breaks("payments", 3, hang), `look at payments\.`},
		{"orders hang", breaks("orders", 4, hang), `orders has been unresponsive on all 4 pods since`},
		{"the bank hangs", breaks("bank", 1, hang), `look at bank\.`},
		{"a pod of payments hangs", breaks("payments", 1, hang), ""},
		{"a pod of payments cannot charge", breaks("payments", 1, badCharge), ""},
		{"payments move", (*evening).move, ""},
		{"payments restart", (*evening).restart, ""},
	} {
		for _, grpc := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, gRPC %v", tc.name, grpc), func(t *testing.T) {
				testenv.Sample(t, grpc && tc.name == "the bank hangs" || !grpc && tc.name == "payments restart")
				t.Parallel()
				virtualtime.Test(t, func(t *testing.T) { play(t, newEvening(t, grpc), tc.fault, tc.says) })
			})
		}
	}
}

func play(t *testing.T, s *evening, fault func(*evening), says string) {
	const over = "orders has recovered"
	s.run(20 * time.Second)
	s.log.take()
	fault(s)
	log := s.log.take()
	for range 12 {
		s.run(5 * time.Second)
		if log += s.log.take(); says == "" || strings.Contains(log, over) {
			break
		}
	}
	t.Logf("the gateway's log:\n%s", log)
	if says == "" && s.harmed { // a few calls may fail before the faulty pod is identified
		log = regexp.MustCompile(`(?m)^.* failures=1?\d .*\n`).ReplaceAllString(log, "")
	}
	warnings := regexp.MustCompile("(?m)^.*level=(WARN|ERROR).*\n").FindAllString(log, -1)
	found := slices.ContainsFunc(warnings, regexp.MustCompile(says).MatchString)
	if len(warnings) > 6 || found != (says != "") || strings.Contains(log, over) != found {
		t.Errorf("%d warnings, want one with %q, and a line at the end", len(warnings), says)
	}
}
