// Package gossiptest provides a fake cluster for tests. Create one with [For], throttle an endpoint
// with [Cluster.Dim], eject it with [Cluster.Avoid], and restore it with [Cluster.Well].
//
// The cluster is in memory and has no other members. Each change takes effect immediately.
//
//	cluster := gossiptest.For(t)
//	payments, err := failover.New("payments", failover.Config{Cluster: cluster, Endpoints: ...})
//	cluster.Dim("payments", "primary", 0) // an outage
//
// A group's calls wait through an outage, as they do in production. Make the cluster and the group
// inside synctest.Test, where that takes no real time. The cluster starts no goroutines.
package gossiptest

import (
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Cluster is a fake that replaces a *gossip.Cluster in the Config of a failover.Group, a
// breaker.Breaker or a retry.Budget. The state that a test sets for an endpoint holds until the
// test sets another. Initially all endpoints are healthy, and a retry budget has ten tokens. A
// Cluster is safe for concurrent use.
//
// An endpoint without a Name in the failover.Config is identified by its URL, and a discovered one
// by its address. For convenience, an empty endpoint name means all endpoints of the service,
// including future ones.
type Cluster struct {
	mu       sync.Mutex
	services map[string]*upstream.Service
	used     map[string]bool // services that a group, a breaker or a budget has asked for
	targets  []target
}

// New returns a cluster in which all endpoints are healthy. It does not detect misspelled names;
// use For to check them.
func New() *Cluster {
	return &Cluster{services: map[string]*upstream.Service{}, used: map[string]bool{}}
}

// CoordService is for use by this module's other packages only.
func (c *Cluster) CoordService(name string) coord.Service {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.used[name] = true
	return c.service(name)
}

func (c *Cluster) service(name string) *upstream.Service {
	s := c.services[name]
	if s == nil {
		s = upstream.NewService(name)
		s.BeginWith(func(*upstream.Endpoint) model.Advice { return healthy() })
		s.ClusterSize().BeginStandalone()
		c.services[name] = s
	}
	return s
}

// Well marks an endpoint as healthy: all calls and retries are admitted, and it accepts spillover
// traffic from other endpoints. The retry budget is empty after Dim and RetriesOff, and earns new
// tokens from later calls.
func (c *Cluster) Well(service, endpoint string) { c.set(service, endpoint, healthy()) }

// Dim throttles an endpoint as if it were overloaded. through is the admit ratio: the share of
// first attempts that are admitted, from 0 to 1. Retries are off. Calls that are not admitted go to
// another healthy endpoint, or end with a *breaker.OpenError.
//
// With 0 the endpoint is down, and a group's calls wait for it as in a real outage: they succeed if
// Well comes in time, and fail at once only with retry.WithFailFast. Use that to test a fallback.
// With a higher ratio they do not wait, or nearly all of them would be admitted in the end.
//
// If calls have criticality classes (see package retry/priority), those above critical are all
// admitted and those below it are all refused, unless through is 0 or 1.
func (c *Cluster) Dim(service, endpoint string, through float64) {
	a := restricted()
	a.AdmitRatio = model.RatioOf(min(max(through, 0), 1))
	if a.AdmitRatio == 0 { // an outage, so calls go to siblings or wait
		a.Evidence.Failures = a.Evidence.Outcomes
		a.Scripted = false
	}
	// The other classes are negligible, so the admit ratio applies to critical calls.
	a.Mix = model.Mix{Plus: 1, SheddablePlus: 1, Sheddable: 1}
	c.set(service, endpoint, a)
}

// RetriesOff turns off retries to an endpoint, as the cluster does when they cannot help. First
// attempts are still admitted.
func (c *Cluster) RetriesOff(service, endpoint string) { c.set(service, endpoint, restricted()) }

// Avoid ejects an endpoint as an outlier: nearly all first attempts go to its siblings.
func (c *Cluster) Avoid(service, endpoint string, fault inspect.Fault) {
	a := healthy()
	a.Eject = model.RatioOf(.97)
	a.Fault = fault
	a.Ejection = &model.Ejection{EjectedOn: evidence(), EjectedAt: clock.Now()}
	c.set(service, endpoint, a)
}

func (c *Cluster) set(service, endpoint string, a model.Advice) {
	c.mu.Lock()
	if x := (target{service, endpoint}); !slices.Contains(c.targets, x) {
		c.targets = append(c.targets, x)
	}
	s := c.service(service)
	c.mu.Unlock()
	if endpoint != "" {
		s.Endpoint(endpoint).Publish(a)
		return
	}
	s.BeginWith(func(*upstream.Endpoint) model.Advice { return a })
	for _, e := range s.Endpoints() {
		e.Publish(a)
	}
}

func healthy() model.Advice {
	return model.Advice{AdmitRatio: model.AdmitAll, FreshVerdicts: 3, RecentlyCoordinated: true}
}

func restricted() model.Advice {
	return model.Advice{
		AdmitRatio: model.AdmitAll, Mode: inspect.RetryNone, FreshVerdicts: 3, RecentlyCoordinated: true, Scripted: true,
		Source: inspect.SourceCluster, AsOf: clock.Now(), Evidence: evidence(),
	}
}

func evidence() inspect.Evidence {
	return inspect.Evidence{Aggregator: "gossiptest", State: "dim", Reporters: 3, Failures: 45, Outcomes: 60, Window: 500 * time.Millisecond}
}
