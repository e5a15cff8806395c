package history

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/arrival"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

var noLog = slog.New(slog.DiscardHandler)

// result has the calls that fail after the rest, and the requests at the failing server during the fault.
type result struct{ failed, load int }

// A program is the running replicas of a history.
type program struct {
	history
	t        testing.TB
	servers  *servers
	replicas []*replica
	pod      int // the generation of the last endpoint

	arrivals *rand.Rand
	calls    sync.WaitGroup
	failed   atomic.Int64
}

type replica struct {
	cluster *gossip.Cluster // nil in a single process
	group   *failover.Group
	call    func(context.Context) error
	close   func()
}

func (h history) run(t *testing.T) (r result) {
	t.Helper()
	nettest.InVirtualTime(t, func(t testing.TB) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // Timers run out.
		p := h.start(t)
		p.callFor(period{warmUp, h.rate})
		for _, e := range h.past {
			p.play(e)
			p.callFor(period{e.then, h.rate})
		}
		p.callFor(h.rest)
		p.calls.Wait()

		p.reseed() // Both processes get the same calls from here on.
		p.failed.Store(0)
		p.callFor(h.leadIn())
		r.load = p.suffer(h.fault)
		p.callFor(period{aftermath, h.rate})
		p.calls.Wait()
		r.failed = int(p.failed.Load())
	})
	return r
}

func (h history) start(t testing.TB) *program {
	t.Helper()
	p := &program{history: h, t: t, servers: newServers(h)}
	p.reseed()
	members := make([]*gossip.Cluster, h.replicas)
	if h.replicas > 1 {
		members = live.Form(t, h.replicas, clusterConfig())
	}
	for _, m := range members {
		p.replicas = append(p.replicas, p.newReplica(m))
	}
	return p
}

func clusterConfig() gossip.Config { return gossip.Config{Cluster: "history", AllowPlaintext: true} }

func (p *program) reseed() {
	p.arrivals = rand.New(rand.NewPCG(p.seed, 1))
	p.servers.reseed(p.seed)
}

func (p *program) config(cluster *gossip.Cluster) failover.Config {
	c := failover.Config{Endpoints: p.endpoints(), Logger: noLog}
	c.Retry.AttemptTimeout = p.timeout
	if cluster != nil {
		c.Cluster = cluster
	}
	if p.topology == "zone" {
		c.Zone = "near"
	}
	return c
}

func (p *program) endpoints() []failover.Endpoint {
	scheme := "http://"
	if p.entry == "gRPC" {
		scheme = "passthrough:///"
	}
	first := failover.Endpoint{URL: scheme + "a.test"}
	last := failover.Endpoint{URL: fmt.Sprint(scheme, "c", p.pod, ".test")}
	switch p.topology {
	case "standby":
		last.Priority = 1
	case "zone":
		last.Zone = "far"
	case "pods":
		return []failover.Endpoint{first, {URL: scheme + "b.test"}, last}
	default:
		return []failover.Endpoint{first}
	}
	return []failover.Endpoint{first, last}
}

func (p *program) newReplica(cluster *gossip.Cluster) *replica {
	g, err := failover.New("service", p.config(cluster))
	p.check(err)
	call, closeClient := p.newClient(g)
	r := &replica{cluster: cluster, group: g, call: call}
	r.close = sync.OnceFunc(func() {
		closeClient()
		p.check(g.Close())
	})
	p.t.Cleanup(r.close)
	return r
}

func (p *program) play(e event) {
	switch e.kind {
	case "incident":
		p.suffer(e.incident)
	case "burst":
		p.callFor(period{2 * time.Second, burstRatio * p.rate})
	case "night":
		p.callFor(period{lasts: p.idleTime(8 * time.Hour)})
	case "new pod":
		p.pod++
		for _, r := range p.replicas {
			p.check(r.group.Update(p.endpoints()))
		}
	case "new member":
		p.replaceMember()
	case "Reconfigure": // An operator sets a timeout that is far too short, and takes that back.
		p.setTimeout(p.latency / 2)
		p.callFor(period{5 * time.Second, p.rate})
		p.setTimeout(p.timeout)
	}
}

func (p *program) setTimeout(d time.Duration) {
	for _, r := range p.replicas {
		c := p.config(r.cluster)
		c.Retry.AttemptTimeout = d
		p.check(r.group.Reconfigure(c))
	}
}

// replaceMember crashes the oldest replica of a cluster, and starts a new one.
func (p *program) replaceMember() {
	old := p.replicas[0]
	if old.cluster == nil {
		return
	}
	old.close()
	p.check(old.cluster.Close())
	c := clusterConfig()
	c.Seeds = []string{p.replicas[1].cluster.Addr()}
	p.replicas = append(p.replicas[1:], p.newReplica(live.Join(p.t, 1, c)[0]))
}

// suffer makes the usual calls during an incident, and returns the requests that its hosts have got.
func (p *program) suffer(i incident) int {
	p.servers.begin(i)
	p.callFor(period{i.lasts, p.rate})
	return p.servers.end()
}

func (p *program) callFor(d period) {
	if d.rate == 0 {
		time.Sleep(d.lasts)
		return
	}
	for range arrival.Poisson(p.t.Context(), p.arrivals.ExpFloat64, d.rate, d.lasts) {
		r := p.replicas[p.arrivals.IntN(len(p.replicas))]
		p.calls.Go(func() {
			ctx, cancel := context.WithTimeout(context.Background(), p.deadline)
			defer cancel()
			err := r.call(ctx)
			if err != nil {
				p.failed.Add(1)
			}
			if err != nil && *trace {
				fmt.Println(time.Now().Format("02 15:04:05.000"), err)
			}
		})
	}
}

func (p *program) check(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatal(err)
	}
}
