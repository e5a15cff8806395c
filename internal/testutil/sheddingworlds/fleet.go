package sheddingworlds

import (
	"context"
	"log/slog"
	"net/http"
	"testing"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/failover/failoverhttp"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/calltest"
)

// A Client makes one call of a replica, with all its attempts.
type Client = func(context.Context) error

// A Fleet returns the client of each replica for a service.
type Fleet func(t testing.TB, service string, server *Server) []Client

// Plain is a Fleet whose calls make one attempt.
func Plain(_ testing.TB, _ string, server *Server) []Client {
	return []Client{calltest.Request(server, http.MethodGet)}
}

// Separate returns a Fleet of groups with the defaults and without a cluster.
func Separate(replicas int) Fleet { return Clustered(make([]*gossip.Cluster, replicas)) }

// Clustered returns a Fleet with a group for each member.
func Clustered(members []*gossip.Cluster) Fleet {
	return func(t testing.TB, service string, server *Server) (replicas []Client) {
		for _, member := range members {
			group, err := failover.New(service, failover.Config{
				Cluster: member, Endpoints: []failover.Endpoint{{URL: "http://server"}}, Logger: slog.New(slog.DiscardHandler),
			})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = group.Close() })
			replicas = append(replicas, calltest.Request(failoverhttp.NewTransport(group, server).AllHosts(), http.MethodGet))
		}
		return replicas
	}
}
