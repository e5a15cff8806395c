//go:build linux

package main

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"strconv"

	"github.com/failsafe-go/failsafe-go"
	"github.com/failsafe-go/failsafe-go/circuitbreaker"
	"github.com/failsafe-go/failsafe-go/failsafegrpc"
	"github.com/failsafe-go/failsafe-go/failsafehttp"
	"github.com/failsafe-go/failsafe-go/retrypolicy"
	"github.com/hashicorp/memberlist"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
)

// This file has the processes whose CPU -cost measures.

type protocol string

const (
	overGRPC protocol = "gRPC"
	overHTTP protocol = "HTTP"
)

var protocols = []protocol{overGRPC, overHTTP}

func (p protocol) String() string { return string(p) }

const (
	bareClient       = "bare"
	failsafeClient   = "failsafe-go"
	aloneClient      = "alone"
	memberlistClient = "bare+memberlist"
	clusterClient    = "cluster"
)

var costClients = []string{bareClient, failsafeClient, aloneClient, memberlistClient, clusterClient}

// serveCostPod runs a caller, or a leaf that responds at once, until the harness kills it.
func serveCostPod(ctx context.Context, p podConfig, stdout io.Writer, log *slog.Logger) error {
	cluster, gossipAddr, err := joinCallers(ctx, p, log)
	if err != nil {
		return err
	}
	var next dependency
	switch {
	case p.Tier == leaf:
		next = func(context.Context, string, int64) error { return nil }
	case p.Protocol == overHTTP:
		next, err = leavesOverHTTP(p, cluster, log)
	default:
		var conn grpc.ClientConnInterface
		conn, err = leavesOverGRPC(p, cluster, log)
		next = remote(conn)
	}
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", anyPort)
	if err != nil {
		return err
	}
	context.AfterFunc(ctx, func() { _ = listener.Close() })
	if err := json.NewEncoder(stdout).Encode(podStatus{Addr: listener.Addr().String(), GossipAddr: gossipAddr}); err != nil {
		return err
	}
	if p.Protocol == overHTTP {
		return http.Serve(listener, newHandler(p.Work, next))
	}
	server := grpc.NewServer()
	server.RegisterService(newService(p.Work, next), nil)
	return server.Serve(listener)
}

// joinCallers joins the other callers if the client gossips, and returns its own address for that.
func joinCallers(ctx context.Context, p podConfig, log *slog.Logger) (*gossip.Cluster, string, error) {
	switch p.Client {
	case clusterClient:
		c, err := gossip.Join(ctx, gossip.Config{Cluster: p.Client, Bind: anyPort, Logger: log, Seeds: p.Seeds, RequireSeeds: len(p.Seeds) > 0})
		return c, c.Addr(), err
	case memberlistClient:
		c := memberlist.DefaultLANConfig()
		c.Name = strconv.Itoa(os.Getpid())
		c.BindAddr = "127.0.0.1"
		c.BindPort = 0
		c.EnableCompression = false
		m, err := memberlist.Create(c)
		if err != nil {
			return nil, "", err
		}
		_, err = m.Join(p.Seeds)
		return nil, m.LocalNode().Address(), err
	}
	return nil, "", nil
}

func leavesOverGRPC(p podConfig, cluster *gossip.Cluster, log *slog.Logger) (grpc.ClientConnInterface, error) {
	switch p.Client {
	case aloneClient, clusterClient:
		return client{policy: withDefaults, cluster: cluster != nil}.connect(p, cluster, log)
	case failsafeClient:
		policies := withBreaker(failsafegrpc.NewRetryPolicyBuilder[*emptypb.Empty]())
		return connectGRPC(p.Next, grpc.WithDisableRetry(), grpc.WithUnaryInterceptor(failsafegrpc.NewUnaryClientInterceptor(policies...)))
	}
	return connectGRPC(p.Next)
}

func leavesOverHTTP(p podConfig, cluster *gossip.Cluster, log *slog.Logger) (dependency, error) {
	base := newHTTPTransport()
	switch p.Client {
	case aloneClient, clusterClient:
		config := failover.Config{Cluster: cluster, Logger: log}
		for _, addr := range p.Next {
			config.Endpoints = append(config.Endpoints, failover.Endpoint{URL: "http://" + addr, Internal: true})
		}
		group, err := failover.New(leaf.String(), config)
		if err != nil {
			return nil, err
		}
		return remoteHTTP(failoverhttp.NewTransport(group, base), p.Next[0]), nil
	case failsafeClient:
		return remoteHTTP(failsafehttp.NewRoundTripper(base, withBreaker(failsafehttp.NewRetryPolicyBuilder())...), p.Next...), nil //nolint:bodyclose // A builder is no response.
	}
	return remoteHTTP(base, p.Next...), nil
}

func withBreaker[R any](retries retrypolicy.Builder[R]) []failsafe.Policy[R] {
	return []failsafe.Policy[R]{retries.Build(), circuitbreaker.NewWithDefaults[R]()}
}
