//go:build linux

package main

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/gossip"
)

const (
	podVariable = "TIERS_POD" // holds a podConfig as JSON, and makes this program run as that pod
	anyPort     = "127.0.0.1:0"
)

type podConfig struct {
	Client          string
	Tier            tier
	Work, Deadline  time.Duration
	Next, Seeds     []string // addresses of the next tier, and of the cluster's members
	Cache, Database string

	// Only -cost sets these.
	Protocol protocol
	Procs    int

	// Only -root-cause sets these.
	Program, IP string
	Provider    string // its address; empty if the leaves do not call it
	Unguarded   bool   // as in scenario
}

// podStatus is what a pod prints when it is ready.
type podStatus struct {
	Addr, GossipAddr string
	InternalAddr     string // of the console, with -root-cause
	Backends         []int  // IDs of the PostgreSQL processes that serve a leaf
}

// servePod runs a pod until the harness kills it.
func servePod(ctx context.Context, config string, stdout, stderr io.Writer) error {
	var p podConfig
	if err := json.Unmarshal([]byte(config), &p); err != nil {
		return err
	}
	if p.Protocol != "" {
		return serveCostPod(ctx, p, stdout, slog.New(slog.NewTextHandler(stderr, nil)))
	}
	if p.Program != "" {
		return serveMemberPod(ctx, p, stdout, slog.New(slog.NewTextHandler(stderr, nil)))
	}
	chosen, err := choose(clients, p.Client)
	if err != nil {
		return err
	}
	c := chosen[0]
	next, status, err := connectPod(ctx, p, c, slog.New(slog.NewTextHandler(stderr, nil)))
	if err != nil {
		return err
	}
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", anyPort)
	if err != nil {
		return err
	}
	status.Addr = listener.Addr().String()
	if err := json.NewEncoder(stdout).Encode(status); err != nil {
		return err
	}
	server := grpc.NewServer(grpc.UnaryInterceptor(c.interceptor(p.Tier)))
	server.RegisterService(newService(p.Work, next), nil)
	context.AfterFunc(ctx, server.Stop)
	return server.Serve(listener)
}

// connectPod connects a pod to its dependency and, if it has one, to its cluster.
func connectPod(ctx context.Context, p podConfig, c client, log *slog.Logger) (dependency, podStatus, error) {
	if p.Tier == leaf {
		s, err := connectLookAside(ctx, p.Cache, p.Database)
		if err != nil {
			return nil, podStatus{}, err
		}
		return s.call, podStatus{Backends: s.backends}, nil
	}
	var cluster *gossip.Cluster
	if c.cluster {
		var err error
		cluster, err = gossip.Join(ctx, gossip.Config{
			Cluster: c.name, Program: p.Tier.String(), Bind: anyPort, Logger: log,
			Seeds: p.Seeds, RequireSeeds: len(p.Seeds) > 0,
		})
		if err != nil {
			return nil, podStatus{}, err
		}
	}
	conn, err := c.connect(p, cluster, log)
	if err != nil {
		return nil, podStatus{}, err
	}
	return remote(conn), podStatus{GossipAddr: cluster.Addr()}, nil
}
