package affinity

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

// arrival is what a server sees of a request.
type arrival struct{ pod, headers string }

// internalPods returns endpoints that get all the headers that the library can send.
func internalPods(n int, scheme string) []failover.Endpoint {
	pods := calltest.Pods(n)
	for i := range pods {
		pods[i].URL = scheme + pods[i].Name
		pods[i].Internal = true
	}
	return pods
}

func httpToPods(g *failover.Group, serve func(arrival)) func(context.Context) error {
	return calltest.Request(failoverhttp.NewTransport(g, calltest.Respond(func(r *http.Request) int {
		serve(arrival{r.URL.Host, fmt.Sprint(r.URL.RequestURI(), r.Header)})
		return http.StatusOK
	})), http.MethodGet)
}

func grpcToPods(t *testing.T, g *failover.Group, serve func(arrival)) healthpb.HealthClient {
	record := func(ctx context.Context) {
		md, _ := metadata.FromIncomingContext(ctx)
		pod := md.Get(":authority")[0]
		md.Delete(":authority")
		serve(arrival{pod, fmt.Sprint(md)})
	}
	server := grpc.NewServer(
		grpc.UnaryInterceptor(func(ctx context.Context, r any, _ *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			record(ctx)
			return next(ctx, r)
		}),
		grpc.StreamInterceptor(func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			record(s.Context())
			return next(server, s)
		}))
	healthpb.RegisterHealthServer(server, health.NewServer())
	listener := bufconn.Listen(1 << 16)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	conn := must(failovergrpc.NewClient(g, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return listener.DialContext(ctx) })))
	t.Cleanup(func() { conn.Close() })
	return healthpb.NewHealthClient(conn)
}

// keyedTransport is a way to call pods. connect returns a call whose requests are passed to serve.
type keyedTransport struct {
	scheme  string
	connect func(t *testing.T, g *failover.Group, serve func(arrival)) func(context.Context) error
}

var keyedTransports = map[string]keyedTransport{
	"Do": {"http://", func(_ *testing.T, g *failover.Group, serve func(arrival)) func(context.Context) error {
		return func(ctx context.Context) error {
			return g.Do(ctx, func(_ context.Context, e failover.Endpoint) error {
				serve(arrival{pod: e.Name})
				return nil
			})
		}
	}},
	"HTTP": {"http://", func(_ *testing.T, g *failover.Group, serve func(arrival)) func(context.Context) error {
		return httpToPods(g, serve)
	}},
	"gRPC": {"passthrough:///", func(t *testing.T, g *failover.Group, serve func(arrival)) func(context.Context) error {
		client := grpcToPods(t, g, serve)
		return func(ctx context.Context) error {
			_, err := client.Check(ctx, &healthpb.HealthCheckRequest{})
			return err
		}
	}},
	"gRPC stream": {"passthrough:///", func(t *testing.T, g *failover.Group, serve func(arrival)) func(context.Context) error {
		client := grpcToPods(t, g, serve)
		return func(ctx context.Context) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			_, err := must(client.Watch(ctx, &healthpb.HealthCheckRequest{})).Recv()
			return err
		}
	}},
}

func TestTransportsFollowAKeyWithoutSendingIt(t *testing.T) {
	for name, via := range keyedTransports {
		calltest.InVirtualTime(t, name, func(t *testing.T) {
			arrived := make(chan arrival, 1)
			g := calltest.NewGroup(t, failover.Config{Endpoints: internalPods(4, via.scheme)})
			call := via.connect(t, g, func(a arrival) { arrived <- a })
			send := func(key string) arrival {
				if err := call(failover.WithAffinity(t.Context(), key)); err != nil {
					t.Fatal(err)
				}
				time.Sleep(10 * ms)
				return <-arrived
			}
			plain := send("")
			want := podsOfKeys(t, calltest.NewGroup(t, failover.Config{Endpoints: calltest.Pods(4)}))
			var got []string
			for key := range want {
				a := send(fmt.Sprint(key))
				got = append(got, a.pod)
				if a.headers != plain.headers {
					t.Fatalf("a request has %s with a key, and %s without", a.headers, plain.headers)
				}
			}
			if !slices.Equal(got, want) {
				t.Errorf("got %v, want %v as with Do", got, want)
			}
		})
	}
}
