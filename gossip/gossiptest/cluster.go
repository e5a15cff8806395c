// Package gossiptest has a cluster for the tests of programs. It is in memory and has no other members: it says what the test
// wants, at once.
//
//	cluster := gossiptest.For(t)
//	payments, err := failover.New("payments", failover.Config{Cluster: cluster, Endpoints: ...})
//	cluster.Dim("payments", "primary", .25) // three of four calls are refused
//
// It starts no goroutine and waits for nothing, so it works in testing/synctest too.
package gossiptest

import (
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/base/clock"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/model/coord"
	"github.com/murmuration-go/murmuration/internal/upstream"
)

// Cluster takes the place of a *gossip.Cluster in the Config of a failover.Group, a breaker.Breaker or a retry.Budget. What it says
// about an endpoint holds until it says something else. At first all is well, and a retry budget has ten tokens. It is safe for
// concurrent use.
//
// An endpoint that has no Name in the failover.Config goes by its URL, and one that was looked up by its address. So an empty name
// stands for all endpoints of the service, also for those that are yet to come.
type Cluster struct {
	mu       sync.Mutex
	services map[string]*upstream.Service
	used     map[string]bool // services that a group, a breaker or a budget has asked for
	said     []about
}

// New returns a cluster that finds everything well. It cannot tell a misspelt name from one that is yet to be used: see For.
func New() *Cluster {
	return &Cluster{services: map[string]*upstream.Service{}, used: map[string]bool{}}
}

// CoordService is for the other packages of this module.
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
		s.BeginWith(func(*upstream.Endpoint) model.Advice { return well() })
		s.Company().BeginAlone()
		c.services[name] = s
	}
	return s
}

// Well says that an endpoint is well: all calls may go, with retries, and it takes calls that leave other endpoints. The retry
// budget is empty after Dim and RetriesOff, and earns new tokens with the calls.
func (c *Cluster) Well(service, endpoint string) { c.say(service, endpoint, well()) }

// Dim lets only a share of the first attempts through, from 0 to 1, as while an endpoint is overloaded. With 0 the endpoint is down.
// Retries are off. Calls that may not go end with a *breaker.OpenError, or go to another endpoint that is well.
// They do not wait in the queue of a group, so the test sees at once what callers get when waiting has not helped.
//
// If calls have classes (see package retry/priority), those above critical all go, and those below it are all refused, unless the
// share is 0 or 1.
func (c *Cluster) Dim(service, endpoint string, through float64) {
	a := restricted()
	if a.Phi = model.PhiOf(min(max(through, 0), 1)); a.Phi == 0 { // nobody is answered, so siblings take the calls
		a.Evidence.Failures = a.Evidence.Outcomes
	}
	a.Mix = model.Mix{Plus: 1, SheddablePlus: 1, Sheddable: 1} // next to none, so that the share is that of critical calls
	c.say(service, endpoint, a)
}

// RetriesOff turns retries to an endpoint off, as while they only make things worse. First attempts go on.
func (c *Cluster) RetriesOff(service, endpoint string) { c.say(service, endpoint, restricted()) }

// Fault is what is wrong with one of several endpoints. Package breaker has names for them, such as breaker.FaultHangs.
type Fault = model.Fault

// Avoid has nearly all first attempts go to the endpoint's siblings, as if it alone were in trouble.
func (c *Cluster) Avoid(service, endpoint string, fault Fault) {
	a := well()
	a.Avoid, a.Fault = model.PhiOf(.97), fault
	a.Avoiding = &model.Avoiding{AvoidedOn: evidence(), AvoidedAt: clock.Now()}
	c.say(service, endpoint, a)
}

func (c *Cluster) say(service, endpoint string, a model.Advice) {
	c.mu.Lock()
	if x := (about{service, endpoint}); !slices.Contains(c.said, x) {
		c.said = append(c.said, x)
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

func well() model.Advice {
	return model.Advice{Phi: model.PhiFull, Fresh: 3, Lately: true}
}

func restricted() model.Advice {
	return model.Advice{
		Phi: model.PhiFull, Mode: coord.RetryNone, Fresh: 3, Lately: true, Scripted: true,
		Source: model.SourceCluster, AsOf: clock.Now(), Evidence: evidence(),
	}
}

func evidence() model.Evidence {
	return model.Evidence{Steward: "gossiptest", State: "dim", Reporters: 3, Failures: 45, Outcomes: 60, Window: 500 * time.Millisecond}
}
