//go:build linux

package main

import (
	"log/slog"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/retry"
	"github.com/murmuration-go/murmuration/retry/retrygrpc"
)

// A client is the way in which the frontends and the middle service call the next tier.
type client struct {
	name    string
	cluster bool

	// policy returns the retry policy, given the attempt timeout that suits the calling tier. Nil
	// means grpc-go without Murmuration.
	policy func(timeout time.Duration) retry.Policy
}

var clients = []client{
	{name: "grpc-go"},
	{name: "timeout", policy: withTimeout},
	{name: "timeout-cluster", policy: withTimeout, cluster: true},
	{name: "default", policy: withDefaults},
	{name: "default-cluster", policy: withDefaults, cluster: true},
	{name: "hedge", policy: withHedge},
	{name: "hedge-cluster", policy: withHedge, cluster: true},
}

func withTimeout(d time.Duration) retry.Policy { return retry.Policy{AttemptTimeout: d} }
func withDefaults(time.Duration) retry.Policy  { return retry.Policy{} }
func withHedge(d time.Duration) retry.Policy   { return retry.Policy{Hedge: &retry.Hedge{Delay: d}} }

// timeoutFraction is each tier's attempt timeout as a share of the request's deadline. It is less
// than half of the caller's timeout.
var timeoutFraction = map[tier]float64{frontend: 0.45, middle: 0.2}

const grpcServiceConfig = `{
	"loadBalancingConfig": [{"round_robin": {}}],
	"retryThrottling": {"maxTokens": 10, "tokenRatio": 0.1},
	"methodConfig": [{
		"name": [{}],
		"waitForReady": true,
		"retryPolicy": {
			"maxAttempts": 3, "retryableStatusCodes": ["UNAVAILABLE"],
			"initialBackoff": "0.025s", "maxBackoff": "0.25s", "backoffMultiplier": 2
		}
	}]
}`

var plaintext = grpc.WithTransportCredentials(insecure.NewCredentials())

func (c client) String() string { return c.name }

// connect returns a pod's connection to the next tier, which lasts as long as the process.
func (c client) connect(p podConfig, cluster *gossip.Cluster, log *slog.Logger) (grpc.ClientConnInterface, error) {
	if c.policy == nil {
		return connectGRPC(p.Next)
	}
	next := p.Tier + 1
	timeout := time.Duration(timeoutFraction[p.Tier] * float64(p.Deadline))
	config := failover.Config{Retry: c.policy(timeout), Logger: log}
	if c.cluster {
		config.Cluster = cluster
	}
	for i, addr := range p.Next {
		config.Endpoints = append(config.Endpoints, failover.Endpoint{Name: next.podName(i), URL: addr, Internal: true})
	}
	group, err := failover.New(next.String(), config)
	if err != nil {
		return nil, err
	}
	conn, err := failovergrpc.NewClient(group, plaintext)
	if err != nil {
		return nil, err
	}
	conn.Resend = func(method string) bool { return method == readMethod }
	conn.Connect()
	return conn, nil
}

func connectGRPC(addrs []string, opts ...grpc.DialOption) (*grpc.ClientConn, error) {
	var state resolver.State
	for _, addr := range addrs {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: addr})
	}
	pods := manual.NewBuilderWithScheme("pods")
	pods.InitialState(state)
	opts = append(opts, plaintext, grpc.WithResolvers(pods), grpc.WithDefaultServiceConfig(grpcServiceConfig))
	conn, err := grpc.NewClient("pods:///localhost", opts...)
	if err != nil {
		return nil, err
	}
	conn.Connect()
	return conn, nil
}

// interceptor returns the server interceptor of a tier, or nil if it has none.
func (c client) interceptor(t tier) grpc.UnaryServerInterceptor {
	if c.policy == nil {
		return nil
	}
	if t == frontend {
		return retrygrpc.UnaryServerInterceptor
	}
	return retrygrpc.InternalUnaryServerInterceptor
}
