package comparison

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/retry"
)

const serviceName = "service"

var requireCauses = flag.Bool("require-causes", true, "fail for an avoided endpoint without a cause; otherwise its world counts as misjudged")

// runOurs runs a world with the library. It also checks what each replica reports; see views.
func runOurs(t *testing.T, w world) result {
	var reports []*views
	r := run(t, w, func(t *testing.T, w world) []client {
		for range w.replicas {
			reports = append(reports, newViews(t))
		}
		return startOurs(t, w, reports)
	})
	// A failure within the bubble would end the test, and hide the remaining worlds.
	for _, v := range reports {
		causes := v.checkCauses(w)
		if causes != nil && (!*requireCauses || errors.Is(causes, errUnexplainedPod)) {
			r.misjudged = true
			causes = nil
		}
		if err := errors.Join(v.mismatch, v.checkFinalLog(), causes); err != nil {
			t.Errorf("seed %d: %v\n\t%v", w.seed, err, w)
			break
		}
	}
	return r
}

func startOurs(t *testing.T, w world, reports []*views) (clients []client) {
	members := []*gossip.Cluster{nil}
	if w.replicas > 1 {
		members = joinCluster(t, w, reports)
	}
	all := startServers(t, w)
	for i, member := range members {
		p, config := protocols[w.entry], groupConfig(w, member)
		if w.check != noCheck {
			config.HealthCheck = p.healthCheck(t, all)
		}
		config.Logger, config.Hooks = slog.New(reports[i]), reports[i].hooks()
		group := newGroup(t, config)
		call := withFlowTimeouts(w, p.guarded(t, all, group))
		clients = append(clients, reports[i].watch(t, w, group, call))
	}
	return clients
}

// withFlowTimeouts gives slow calls their own AttemptTimeout, as the documentation asks.
func withFlowTimeouts(w world, call client) client {
	return func(ctx context.Context, op operation) error {
		if timeout := w.asFlow(op.flow).timeout; timeout != w.timeout {
			ctx = retry.WithAttemptTimeout(ctx, timeout)
		}
		return call(ctx, op)
	}
}

func groupConfig(w world, cluster *gossip.Cluster) failover.Config {
	s := w.settings
	config := failover.Config{
		Cluster: cluster,
		Queue:   failover.QueueConfig{MaxWait: w.maxWait, MaxCalls: s.maxCalls},
		Retry:   retry.Policy{AttemptTimeout: w.timeout, MaxAttempts: s.maxAttempts, BaseDelay: s.baseDelay, MaxDelay: s.maxDelay},
		Breaker: breaker.Config{
			ConsecutiveFailures: s.consecutiveFailures, FailureRatio: s.failureRatio,
			MinRequests: s.minRequests, OpenTimeout: s.openTimeout,
		},
	}
	for i, host := range w.hosts() {
		e := failover.Endpoint{URL: protocols[w.entry].url(host)}
		switch w.topology {
		case standby:
			e.Priority = i
		case activePassive:
			config.ActivePassive = &failover.ActivePassive{OneWay: true}
		case otherZone:
			config.Zone, e.Zone = zoneName(w.zone), zoneName(i)
		}
		if w.setsCapacity {
			e.Capacity = w.throughput[i]
		}
		config.Endpoints = append(config.Endpoints, e)
	}
	return config
}

func zoneName(zone int) string { return fmt.Sprint("zone", zone) }

func newGroup(t *testing.T, config failover.Config) *failover.Group {
	group, err := failover.New(serviceName, config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { group.Close() })
	return group
}

// joinCluster starts a member for each replica on a virtual network, and waits until all have met.
func joinCluster(t *testing.T, w world, reports []*views) (members []*gossip.Cluster) {
	virtual := nettest.NewVirtual(w.seed)
	for i := range w.replicas {
		members = append(members, join(t, virtual, gossip.Config{
			Bind: memberAddress(i), Seeds: []string{memberAddress(0)},
			JoinTimeout: -1, Logger: slog.New(reports[i]), Hooks: reports[i].Gossip(),
		}))
	}
	awaitMembers(members)
	return members
}

func memberAddress(n int) string { return fmt.Sprint("127.0.0.1:", 40000+n) }

func join(t *testing.T, virtual *nettest.Virtual, config gossip.Config) *gossip.Cluster {
	config.Cluster = "comparison"
	config.AllowPlaintext = true
	m, err := gossip.Join(network.With(t.Context(), virtual.Open), config)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { m.Close() })
	return m
}

// awaitMembers waits until all members have met.
func awaitMembers(members []*gossip.Cluster) {
	for _, m := range members {
		for len(m.Members()) < len(members) {
			time.Sleep(time.Second)
		}
	}
}
