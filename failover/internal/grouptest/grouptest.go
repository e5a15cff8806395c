// Package grouptest has the helpers that the unit tests and the scenarios of package failover share.
package grouptest

import (
	"errors"
	"fmt"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

// ErrDown is a failure without a classification.
var ErrDown = errors.New("down")

// ErrClosedPort is the error of connecting to a port on which nothing listens.
var ErrClosedPort = fmt.Errorf("get: %w", &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED})

// New returns a group for the service "svc", by default with the one endpoint "a".
func New(tb testing.TB, c failover.Config) *failover.Group {
	tb.Helper()
	if len(c.Endpoints) == 0 {
		c.Endpoints = Named("a")
	}
	g, err := failover.New("svc", c)
	if err != nil {
		tb.Fatal(err)
	}
	return g
}

// Named returns endpoints that have only a name.
func Named(names ...string) (list []failover.Endpoint) {
	for _, n := range names {
		list = append(list, failover.Endpoint{Name: n})
	}
	return list
}

// Quick returns a configuration with three attempts, no waits and a large budget, so that a test
// sees only the choice of endpoints. The first endpoint is the nearest.
func Quick(names ...string) failover.Config {
	c := failover.Config{Endpoints: Named(names...), DrainOver: -1}
	for i := range c.Endpoints {
		c.Endpoints[i].Priority = i
	}
	c.Retry = retry.Policy{MaxAttempts: 3, BaseDelay: -1}
	c.Queue.MaxWait = -1
	c.Budget = retry.BudgetConfig{Ratio: 10, Burst: 1e6}
	return c
}

// InCluster is Quick with a fake cluster. It also returns the service, for Advise.
func InCluster(names ...string) (failover.Config, *upstream.Service) {
	s := upstream.NewService("svc")
	c := Quick(names...)
	c.Cluster = clustertest.Of(s)
	return c, s
}

// Trip opens an endpoint's local breaker.
func Trip(g *failover.Group, endpoint string) {
	for range model.DefaultConsecutiveFailures {
		g.Report(endpoint, ErrDown)
	}
}

// State returns what Explain says about an endpoint.
func State(t *testing.T, g *failover.Group, endpoint string) inspect.Endpoint {
	t.Helper()
	for _, e := range g.Explain().Endpoints {
		if e.Name == endpoint {
			return e
		}
	}
	t.Fatalf("no endpoint %q", endpoint)
	return inspect.Endpoint{}
}

// Decisions returns the latest decisions about the service of a group, oldest first.
func Decisions(g *failover.Group) []model.Decision { return upstream.ServiceOf(g).Log().Decisions() }

// Advise publishes advice on an endpoint, as the cluster would.
func Advise(s *upstream.Service, endpoint string, a model.Advice) {
	e := s.Endpoint(endpoint)
	e.Publish(a)
}

// These are common values of the advice of a cluster.
var (
	AllRejected = model.Advice{Mode: inspect.RetryNone, Source: inspect.SourceCluster, Evidence: inspect.Evidence{Outcomes: 9, Failures: 9}}
	RetriesOff  = model.Advice{AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, Source: inspect.SourceCluster}
	Healthy     = model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, RecentlyCoordinated: true}
)

// Override returns an override that lasts for an hour.
func Override(kind inspect.OverrideKind) *inspect.Override {
	return &inspect.Override{ID: "1f", Kind: kind, Author: "ada", Reason: "the deploy went wrong", Expires: time.Now().Add(time.Hour)}
}

// Overridden returns Healthy with an operator's override.
func Overridden(o model.Overrides) model.Advice { return o.Apply(Healthy, Healthy, clock.Now()) }
