package failovergrpc_test

import (
	"bytes"
	"context"
	"log/slog"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

func (n *memoryNetwork) dialBlocking(t *testing.T, target string, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	cc, err := grpc.DialContext(bounded(t), target, append(opts, plaintext, n.dialer(), grpc.WithBlock())...)
	if err == nil {
		t.Cleanup(func() { _ = cc.Close() })
	}
	return cc, err
}

func TestRedirectedClientBlocksUntilAnyEndpointIsReady(t *testing.T) {
	own := manual.NewBuilderWithScheme("own")
	own.InitialState(resolver.State{Addresses: []resolver.Address{{Addr: "a"}}})
	for target, option := range map[string]grpc.DialOption{
		"a":                  grpc.EmptyDialOption{},
		"dns:///127.0.0.1:1": grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"round_robin":{}}]}`),
		"passthrough:///a":   grpc.WithDisableServiceConfig(),
		"own:///a":           grpc.WithResolvers(own),
	} {
		virtualtime.Test(t, func(t *testing.T) {
			n := newMemoryNetwork(t, says(codes.OK, 0), "b")
			conn := n.conn(t, memoryGroup(t, failover.Config{}, "a", "b"))
			cc, err := n.dialBlocking(t, target, append(conn.DialOptions(), option)...)
			if err != nil {
				t.Fatalf("%s: %v", target, err)
			}
			_ = conn.Close()
			if s := cc.GetState(); s != connectivity.TransientFailure {
				t.Errorf("%s: the client of a closed Conn is %v", target, s)
			}
		})
	}
}

func TestRedirectedClientBlocksWhileAllEndpointsAreDown(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		n := newMemoryNetwork(t, says(codes.OK, 0), "target")
		if _, err := n.dialBlocking(t, "target", n.conn(t, memoryGroup(t, failover.Config{}, "a", "b")).DialOptions()...); err == nil {
			t.Error("the client is ready without an endpoint")
		}
	})
}

// onlyName accepts a handshake only for the server name api.test.
type onlyName struct {
	credentials.TransportCredentials
}

func (c onlyName) ClientHandshake(ctx context.Context, name string, conn net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if name != "api.test" {
		return nil, nil, net.ErrClosed
	}
	return c.TransportCredentials.ClientHandshake(ctx, name, conn)
}

func TestRedirectedClientBlocksWithItsAuthority(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		n := newMemoryNetwork(t, says(codes.OK, 0), "b")
		conn, err := failovergrpc.NewClient(memoryGroup(t, failover.Config{}, "a", "b"), n.dialer(), grpc.WithTransportCredentials(onlyName{insecure.NewCredentials()}))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := n.dialBlocking(t, "a", append(conn.DialOptions(), grpc.WithAuthority("api.test"))...); err != nil {
			t.Error(err)
		}
	})
}

func TestRedirectedCallsKeepTheirIdentity(t *testing.T) {
	named := func(name string) []grpc.DialOption {
		return []grpc.DialOption{grpc.WithAuthority(name + ".test"), grpc.WithUserAgent(name + "/1")}
	}
	for _, tc := range []struct {
		conn, client []grpc.DialOption
		want         string
		warnings     int
	}{
		{nil, nil, "b", 0},
		{nil, named("sdk"), "sdk.test sdk/1", 0},
		{named("own"), named("sdk"), "own.test own/1", 1},
	} {
		forEachShape(t, func(t *testing.T, call shapedCall) {
			n := newMemoryNetwork(t, func(ctx context.Context, _ int) error {
				md, _ := metadata.FromIncomingContext(ctx)
				if got := md[":authority"][0] + " " + md["user-agent"][0]; got != tc.want+" grpc-go/"+grpc.Version {
					t.Errorf("the server got %q, want %q", got, tc.want)
				}
				return nil
			}, "b")
			var log bytes.Buffer
			conn := n.conn(t, memoryGroup(t, failover.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))}, "a", "b"), tc.conn...)
			client := n.client(t, slices.Concat(conn.DialOptions(), tc.client)...)
			for range 2 {
				wantCode(t, call(t.Context(), client), codes.OK)
			}
			synctest.Wait()
			if strings.Count(log.String(), "WithAuthority") != tc.warnings {
				t.Errorf("want %d warnings:\n%s", tc.warnings, &log)
			}
		})
	}
}

func TestConnServesOneTarget(t *testing.T) {
	for kind, desc := range callKinds {
		inShop(t, kind, throughConn, func(t *testing.T, s *shop) {
			s.serve(desc, failsOnce(nil))
			opts := append(s.connect().(*failovergrpc.Conn).DialOptions(), plaintext)
			call := func(target string) error {
				cc, err := grpc.NewClient(target, opts...)
				if err != nil {
					t.Fatal(err)
				}
				defer cc.Close()
				return order(bounded(t), cc, desc)
			}
			s.wantRuns(call("eu:443"), codes.OK, 1)
			s.wantRuns(call("us:443"), codes.FailedPrecondition, 1)
			s.wantRuns(call("dns:///eu:443"), codes.OK, 2)
		})
	}
}
