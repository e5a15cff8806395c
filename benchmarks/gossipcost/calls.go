package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
	"github.com/murmuration-go/murmuration/internal/upstream"
	"github.com/murmuration-go/murmuration/retry"
)

const (
	attemptTimeout = time.Second
	healthyLatency = 3 * time.Millisecond // latency of a call
)

// dependency is a called service, simulated by a function.
type dependency struct {
	name    string
	stalled atomic.Bool
}

func (u *dependency) serve(ctx context.Context, _ failover.Endpoint) error {
	wait := healthyLatency
	if u.stalled.Load() {
		wait = time.Hour
	}
	return testbed.Sleep(ctx, wait)
}

// load is open-loop Poisson traffic from all members to some services.
type load struct {
	stop context.CancelFunc
	work sync.WaitGroup
}

// call starts calls from all members to the services, until load.end. If cluster is false, the
// clients are standalone and cause no gossip.
func (f *fleet) call(ctx context.Context, services []*dependency, cluster bool) (*load, error) {
	l := &load{}
	ctx, l.stop = context.WithCancel(ctx)
	for _, m := range f.Members() {
		var groups []*failover.Group
		for _, u := range services {
			c := failover.Config{
				Endpoints: endpoints(f.pods),
				Retry:     retry.Policy{AttemptTimeout: attemptTimeout},
			}
			if cluster {
				c.Cluster = m
			}
			g, err := failover.New(u.name, c)
			if err != nil {
				l.end()
				return nil, err
			}
			groups = append(groups, g)
		}
		if len(groups) == 0 {
			continue
		}
		l.work.Go(func() {
			testbed.DriveAtRate(ctx, f.rate*float64(len(groups)), func() {
				at := rand.IntN(len(groups))
				_ = groups[at].Do(ctx, services[at].serve)
			})
		})
	}
	return l, nil
}

// end cancels the calls and waits for them.
func (l *load) end() {
	l.stop()
	l.work.Wait()
}

// endpoints returns the endpoints of a service. If there are several, their names are as long as
// those from DNS discovery.
func endpoints(n int) (l []failover.Endpoint) {
	if n == 1 {
		return []failover.Endpoint{{Name: "primary"}}
	}
	for i := range n {
		l = append(l, failover.Endpoint{Name: fmt.Sprintf("10.20.30.%d:8080", 100+i)})
	}
	return l
}

// newDependencies returns n new services.
func newDependencies(n int, name string) (l []*dependency) {
	for i := range n {
		l = append(l, &dependency{name: fmt.Sprintf("%s-%d", name, i+1)})
	}
	return l
}

// admitRatio returns the admit ratio that is in force at a member.
func (f *fleet) admitRatio(m *gossip.Cluster, u *dependency) float64 {
	return upstream.Resolve(m, u.name).Endpoint(endpoints(f.pods)[0].Name).Advice().AdmitRatio.Float()
}
