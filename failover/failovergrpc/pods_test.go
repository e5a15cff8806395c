package failovergrpc_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	testpb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/internal/testserver"
	"github.com/murmuration-go/murmuration/internal/testutil/dnstest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

// pod serves calls and records their authority.
type pod struct {
	testpb.UnimplementedTestServiceServer
	mu    sync.Mutex
	names map[string]int // by authority, and by the server name of TLS
}

func (p *pod) EmptyCall(ctx context.Context, _ *testpb.Empty) (*testpb.Empty, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	name := strings.Join(md[":authority"], " ")
	if c, ok := peer.FromContext(ctx); ok {
		if i, ok := c.AuthInfo.(credentials.TLSInfo); ok {
			name += " " + i.State.ServerName
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.names[name]++
	return new(testpb.Empty), nil
}

// TestPods calls the pods behind a DNS name. Each pod has its own connection and gets calls that
// are addressed to the name, which is the only one in its certificate. A pod that DNS no longer
// lists loses its connection, and no call fails.
func TestPods(t *testing.T) {
	for _, tc := range []struct {
		name       string
		tls        bool
		serverName string
		want       string
	}{
		{"plaintext", false, "", "payments.test:%d"},
		{"TLS", true, "", "payments.test:%d payments.test"},
		{"TLS with a name", true, "payments.test", "payments.test payments.test"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			virtualtime.Test(t, func(t *testing.T) {
				cert, pool := testserver.Certificate(t, "payments.test")
				network := newMemoryNetwork(t, nil)
				dns := dnstest.Piped()
				const port = 50051
				ips := []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}
				var all []*pod
				var servers []*grpc.Server
				for _, ip := range ips {
					l := network.listen(fmt.Sprintf("%s:%d", ip, port))
					var opts []grpc.ServerOption
					if tc.tls {
						opts = append(opts, grpc.Creds(credentials.NewServerTLSFromCert(&cert)))
					}
					p, s := &pod{names: map[string]int{}}, grpc.NewServer(opts...)
					testpb.RegisterTestServiceServer(s, p)
					served := make(chan error, 1)
					go func() { served <- s.Serve(l) }()
					t.Cleanup(func() { s.Stop(); <-served })
					all, servers = append(all, p), append(servers, s)
				}
				dns.Set("payments.test.", ips[0], ips[1], ips[2])
				g, err := failover.New("svc", failover.Config{DNS: dns.Resolver(), Endpoints: []failover.Endpoint{{URL: fmt.Sprintf("dns+payments.test.:%d", port)}}})
				if err != nil {
					t.Fatal(err)
				}
				defer g.Close()
				latest := make(chan int, 100)
				defer g.Watch(func(list []failover.Endpoint) { latest <- len(list) })()
				await := func(n int) {
					t.Helper()
					for late := time.After(20 * time.Second); ; {
						select {
						case got := <-latest:
							if got == n {
								return
							}
						case <-late:
							t.Fatalf("the pods were not found: %+v", g.Explain().Lookups)
						}
					}
				}
				await(3)
				creds := plaintext
				if tc.tls {
					creds = grpc.WithTransportCredentials(credentials.NewClientTLSFromCert(pool, tc.serverName))
				}
				var targets sync.Map
				note := grpc.WithUnaryInterceptor(func(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
					targets.Store(cc.CanonicalTarget(), true)
					return invoke(ctx, method, req, reply, cc, opts...)
				})
				conn, err := failovergrpc.NewClient(g, creds, note, network.dialer())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				client := testpb.NewTestServiceClient(conn)
				call := func() {
					t.Helper()
					if _, err := client.EmptyCall(bounded(t), new(testpb.Empty)); err != nil {
						t.Fatal(err)
					}
				}
				for range 40 {
					call()
				}
				want := tc.want
				if strings.Contains(want, "%d") {
					want = fmt.Sprintf(want, port)
				}
				for i, p := range all {
					p.mu.Lock()
					if len(p.names) != 1 || p.names[want] == 0 {
						t.Errorf("pod %d got calls for %v, want %q", i, p.names, want)
					}
					p.mu.Unlock()
				}
				targets.Range(func(target, _ any) bool {
					if want := fmt.Sprintf("dns:///payments.test:%d", port); target != want {
						t.Errorf("gRPC's metrics have the target %v, want %s", target, want)
					}
					return true
				})
				dns.Set("payments.test.", ips[1], ips[2])
				stopped := make(chan struct{})
				go func() { servers[0].GracefulStop(); close(stopped) }()
				for left := false; !left; {
					call()
					select {
					case n := <-latest:
						left = n == 2
					case <-time.After(10 * time.Millisecond):
					}
				}
				<-stopped
				call()
				g.Watch(func([]failover.Endpoint) {})() // returns once conn has been notified too
				names := slices.Sorted(maps.Keys(conn.States()))
				if want := []string{fmt.Sprintf("%s:%d", ips[1], port), fmt.Sprintf("%s:%d", ips[2], port)}; !slices.Equal(names, want) {
					t.Errorf("connections lead to %q, want %q", names, want)
				}
			})
		})
	}
}
