package main

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// run is the trial of one strategy. It has its own servers, and the same traffic as the other runs.
type run struct {
	strategy
	fleet    testbed.Fleet // empty unless the strategy has a cluster
	services []*service    // by incident

	mu       sync.Mutex
	replicas []*replica
}

// replica stands for one process that calls all services.
type replica struct {
	number  int
	cluster *gossip.Cluster // may be nil
	clients []client        // by incident
	dead    atomic.Bool
}

// prepare starts the servers and the replicas.
func (r *run) prepare(ctx context.Context, s settings, start time.Time) error {
	for _, in := range incidents(s) {
		v := &service{incident: in, start: start, network: s.network}
		r.services = append(r.services, v)
		if err := v.serve(ctx, s); err != nil {
			return err
		}
	}
	for range s.members {
		if _, err := r.join(ctx); err != nil {
			return err
		}
	}
	return nil
}

// join starts a replica.
func (r *run) join(ctx context.Context) (_ *replica, err error) {
	p := &replica{}
	if r.clustered {
		if p.cluster, err = r.fleet.Join(ctx, gossip.Config{Cluster: "quickstart"}); err != nil {
			return nil, err
		}
	}
	for _, v := range r.services {
		c, err := r.newClient(v, p.cluster)
		if err != nil {
			p.kill()
			return nil, err
		}
		p.clients = append(p.clients, c)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	p.number = len(r.replicas)
	r.replicas = append(r.replicas, p)
	return p, nil
}

// living returns the replicas that have not been killed.
func (r *run) living() []*replica {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(r.replicas), func(p *replica) bool { return p.dead.Load() })
}

// drive makes the calls of a replica that are due from the given time on, unless it is killed.
func (r *run) drive(ctx context.Context, s settings, p *replica, from time.Duration) {
	var drivers sync.WaitGroup
	for i, v := range r.services {
		due := slices.DeleteFunc(arrivals(s, p.number), func(t time.Duration) bool { return t < from || !v.traffic.contains(t) })
		drivers.Go(func() {
			testbed.Drive(ctx, v.start, due, func(n int) {
				if !p.dead.Load() {
					v.call(ctx, p.clients[i], due[n])
				}
			})
		})
	}
	drivers.Wait()
}

// kill simulates a crash: it closes the sockets without notifying other members.
func (p *replica) kill() {
	p.dead.Store(true)
	if p.cluster != nil {
		_ = p.cluster.Close()
	}
	for _, c := range p.clients {
		c.Close()
	}
}

// close closes the cluster, the clients and the servers.
func (r *run) close() {
	_ = r.fleet.Close()
	for _, p := range r.living() {
		p.kill()
	}
	for _, v := range r.services {
		for _, server := range v.servers {
			server.Close()
		}
	}
}
