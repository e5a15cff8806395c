package main

import (
	"context"
	"net"
	"net/http"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A client is a library in one configuration.
type client struct {
	name    string
	gossips bool // whether each replica is a gossip member

	// open adds n replicas that call s to the fleet.
	open func(ctx context.Context, f *fleet, s *server, n int) error
}

func (c client) String() string { return c.name }

var clients = []client{
	{"cluster", true, openCluster},
	{"alone", false, openAlone},
	{"gobreaker", false, openGobreaker},
	{"distributed", false, openDistributed},
}

// A caller makes the call whose ID is in the context. It is safe for concurrent use.
type caller func(context.Context) error

// A fleet is the replicas of one trial and the resources that they hold.
type fleet struct {
	replicas []caller
	clients  []*testbed.Client
	cluster  testbed.Fleet // empty unless the client gossips
}

func openFleet(ctx context.Context, c client, s *server, n int) (*fleet, error) {
	f := new(fleet)
	if err := c.open(ctx, f, s, n); err != nil {
		f.close()
		return nil, err
	}
	return f, nil
}

// connect returns a caller with its own connections, whose calls go through a group. Without a
// group, each call is a single attempt. gRPC's reconnection backoff is left at the default of
// grpc-go or of failovergrpc.
func (f *fleet) connect(s *server, group *failover.Config) (caller, error) {
	// The context of an HTTP dial has the values of the request that caused it.
	dialHTTP := func(ctx context.Context, _, _ string) (net.Conn, error) { return s.dial(ctx, callIDFrom(ctx)) }
	dialGRPC := func(ctx context.Context, _ string) (net.Conn, error) { return s.dial(ctx, noCall) }
	c, err := testbed.NewClient(testbed.ClientConfig{
		Service: "payments", Group: group, URL: s.URL(), GRPC: s.GRPC,
		Transport:   &http.Transport{DialContext: dialHTTP, MaxIdleConnsPerHost: 100},
		GRPCOptions: []grpc.DialOption{grpc.WithContextDialer(dialGRPC)},
	})
	if err != nil {
		return nil, err
	}
	f.clients = append(f.clients, c)
	return func(ctx context.Context) error { return c.Call(ctx, callIDFrom(ctx).String()) }, nil
}

func (f *fleet) close() {
	for _, c := range f.clients {
		c.Close()
	}
	_ = f.cluster.Close()
}
