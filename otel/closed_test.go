package otel_test

import (
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/failover"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
	"github.com/murmuration-go/murmuration/retry/quota"
)

func TestClosedGroupsLeaveTheGauges(t *testing.T) {
	virtualtime.Test(t, func(t *testing.T) {
		l := newLab(t)
		withBudget := func(c *failover.Config) { c.Budget.Hooks, c.Budget.Burst = l.Budget(), 7 }
		var closed []*failover.Group
		for range 600 { // more than the metrics can list
			g := l.group(withBudget, "old")
			g.Route("reports")
			_ = g.Close()
			_ = g.Close()
			closed = append(closed, g)
		}
		if got := l.metrics(); len(got) > 0 {
			t.Errorf("closed groups have the metrics %v", got)
		}
		defer l.group(withBudget, "new").Close()
		l.wantMetric("endpoint.phi{endpoint=new service=svc}", "1 1")
		l.wantMetric("budget.level{service=svc}", "7 {token}")
		runtime.KeepAlive(closed)
	})
}

func TestBudgetInAClusterIsObservedWhileAGroupHasIt(t *testing.T) {
	live.InFleet(t, 1, gossip.Config{Cluster: "test"}, func(t testing.TB, members []*gossip.Cluster) {
		l := newLab(t)
		var closed []*failover.Group
		for _, pause := range []time.Duration{0, time.Second, time.Minute} { // The cluster keeps a budget for 10 s.
			time.Sleep(pause)
			g := l.group(func(c *failover.Config) { c.Cluster, c.Budget.Hooks, c.Budget.Burst = members[0], l.Budget(), 7 }, "a")
			l.wantMetric("budget.level{service=svc}", "7 {token}")
			_ = g.Close()
			l.wantMetric("budget.level{service=svc}", "")
			closed = append(closed, g)
		}
		runtime.KeepAlive(closed)
	})
}

func TestClosedLimiterKeepsOnlyItsCounter(t *testing.T) {
	l := newLab(t)
	open := func(count float64) *quota.Limiter {
		q, err := quota.New("api", quota.Config{Limit: quota.Limit{Count: count, Per: time.Second}, Hooks: l.Quota()})
		if err != nil {
			t.Fatal(err)
		}
		return q
	}
	old := open(500)
	old.Allow()
	old.Close()
	l.wantMetric("quota.limit{quota=api}", "")
	l.wantMetric("quota.usage{outcome=used quota=api}", "1 {unit}")
	defer open(10).Close()
	l.wantMetric("quota.limit{quota=api}", "10 {unit}")
	runtime.KeepAlive(old)
}

func TestClosedClusterDoesNotHideAnOpenOne(t *testing.T) {
	nettest.InBubble(t, func(t testing.TB) {
		l := newLab(t)
		c := gossip.Config{Cluster: "test", Hooks: l.Gossip()}
		open := live.Join(t, 1, c)[0]
		defer l.group(func(c *failover.Config) { c.Cluster = open }, "a").Close()
		_ = live.Join(t, 1, c)[0].Close()
		l.wantMetric("endpoint.phi{endpoint=a service=svc}", "1 1")
	})
}
