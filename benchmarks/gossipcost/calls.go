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
	healthy        = 3 * time.Millisecond // what a call takes
)

// dependency is a service that is called: a function in the place of a server.
type dependency struct {
	name    string
	stalled atomic.Bool
}

func (u *dependency) serve(ctx context.Context, _ failover.Endpoint) error {
	wait := healthy
	if u.stalled.Load() {
		wait = time.Hour
	}
	return testbed.Sleep(ctx, wait)
}

// load is calls of all members to some services, by chance and whether or not earlier
// ones have ended.
type load struct {
	stop context.CancelFunc
	work sync.WaitGroup
}

// call has all members call the services until end. Without a cluster each decides
// alone, and nobody is told.
func (f *fleet) call(ctx context.Context, services []*dependency, cluster bool) (*load, error) {
	l := &load{}
	ctx, l.stop = context.WithCancel(ctx)
	for _, m := range f.members {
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
		l.work.Go(func() { l.drive(ctx, services, groups, f.rate) })
	}
	return l, nil
}

func (l *load) drive(ctx context.Context, services []*dependency, groups []*failover.Group, rate float64) {
	if len(groups) == 0 {
		return
	}
	t := time.NewTimer(0)
	defer t.Stop()
	for {
		select {
		case <-t.C:
		case <-ctx.Done():
			return
		}
		at := rand.IntN(len(groups))
		l.work.Go(func() { _ = groups[at].Do(ctx, services[at].serve) })
		t.Reset(testbed.Gap(rate * float64(len(groups))))
	}
}

// end waits until all calls have ended.
func (l *load) end() {
	l.stop()
	l.work.Wait()
}

// endpoints returns the endpoints of a service. Many have names as long as those found by DNS.
func endpoints(n int) (l []failover.Endpoint) {
	if n == 1 {
		return []failover.Endpoint{{Name: "primary"}}
	}
	for i := range n {
		l = append(l, failover.Endpoint{Name: fmt.Sprintf("10.20.30.%d:8080", 100+i)})
	}
	return l
}

// upstreams names services that nobody has called yet.
func upstreams(n int, name string) (l []*dependency) {
	for i := range n {
		l = append(l, &dependency{name: fmt.Sprintf("%s-%d", name, i+1)})
	}
	return l
}

// phi is what is in force at a member.
func (f *fleet) phi(m *gossip.Cluster, u *dependency) float64 {
	return upstream.Resolve(m, u.name).Endpoint(endpoints(f.pods)[0].Name).Advice().Phi.Float()
}
