//go:build linux

package main

import (
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net"
	"net/http"
	"time"

	"google.golang.org/grpc"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failovergrpc"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/gossip/console"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
)

// This file is a pod of -root-cause. It is a member, and has its own IP address and a console.

const (
	consolePath = "/debug/murmuration/"
	viewPath    = "/view"
)

// memberClient is the recommended configuration.
var memberClient = client{name: "default-cluster", policy: withDefaults, cluster: true}

// A view is what a member says at one moment.
type view struct {
	RootCauses []inspect.RootCause
	Statuses   []failover.Status // of the services that it calls
	Incidents  []gossip.Incident // only their root causes and times
}

// A memberPod is the state of such a pod. All of it lasts as long as the process.
type memberPod struct {
	podConfig
	cluster *gossip.Cluster
	log     *slog.Logger
	groups  []*failover.Group
	status  podStatus
}

func serveMemberPod(ctx context.Context, p podConfig, stdout io.Writer, log *slog.Logger) error {
	addr := net.JoinHostPort(p.IP, "0")
	cluster, err := gossip.Join(ctx, gossip.Config{
		Cluster: "tiers", Program: p.Program, Bind: addr, Logger: log,
		Seeds: p.Seeds, RequireSeeds: len(p.Seeds) > 0,
	})
	if err != nil {
		return err
	}
	defer func() { _ = cluster.Close() }()
	m := &memberPod{podConfig: p, cluster: cluster, log: log}
	next, err := m.connect(ctx)
	if err != nil {
		return err
	}
	internal, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	go m.serveInternal(internal)
	m.status.GossipAddr = cluster.Addr()
	m.status.InternalAddr = internal.Addr().String()
	ready := func() error { return json.NewEncoder(stdout).Encode(m.status) }
	if p.Program == jobName {
		return runJob(ctx, next, p.Deadline, ready)
	}

	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	m.status.Addr = listener.Addr().String()
	if err := ready(); err != nil {
		return err
	}
	server := grpc.NewServer(grpc.UnaryInterceptor(memberClient.interceptor(p.Tier)))
	server.RegisterService(newService(p.Work, next), nil)
	context.AfterFunc(ctx, server.Stop)
	return server.Serve(listener)
}

// connect returns the pod's dependency.
func (m *memberPod) connect(ctx context.Context) (dependency, error) {
	if m.Tier == leaf {
		return m.connectStorage(ctx)
	}
	var endpoints []failover.Endpoint
	for _, addr := range m.Next {
		// Pods that DNS has found have no names either.
		endpoints = append(endpoints, failover.Endpoint{URL: addr, Internal: true})
	}
	group, err := m.newGroup((m.Tier + 1).String(), endpoints...)
	if err != nil {
		return nil, err
	}
	conn, err := failovergrpc.NewClient(group, plaintext)
	if err != nil {
		return nil, err
	}
	conn.Resend = func(method string) bool { return method == readMethod }
	conn.Connect()
	return remote(conn), nil
}

func (m *memberPod) newGroup(service string, endpoints ...failover.Endpoint) (*failover.Group, error) {
	group, err := failover.New(service, failover.Config{Cluster: m.cluster, Endpoints: endpoints, Logger: m.log})
	if err != nil {
		return nil, err
	}
	m.groups = append(m.groups, group)
	return group, nil
}

// serveInternal serves the console and the view.
func (m *memberPod) serveInternal(listener net.Listener) {
	mux := http.NewServeMux()
	mux.Handle(consolePath, console.Handler(m.cluster, console.Options{}))
	mux.HandleFunc(viewPath, func(w http.ResponseWriter, _ *http.Request) {
		v := view{RootCauses: m.cluster.Health().RootCauses}
		for _, group := range m.groups {
			v.Statuses = append(v.Statuses, group.Status())
		}
		for _, r := range append(diagnostics.Of(m.cluster).OngoingIncidents(), m.cluster.Incidents()...) {
			v.Incidents = append(v.Incidents, gossip.Incident{RootCause: r.RootCause, Began: r.Began, Ended: r.Ended})
		}
		_ = json.NewEncoder(w).Encode(v) // The harness counts an incomplete view as none.
	})
	server := &http.Server{Handler: mux, ReadHeaderTimeout: time.Minute}
	m.log.Error("the internal listener has failed", "error", server.Serve(listener))
}
