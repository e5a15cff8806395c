package main

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// deployment is a set of pods behind one name, like a headless service of Kubernetes. Each pod is a
// backend on its own host.
type deployment struct {
	*lab
	rpc  bool
	pods []*backend
}

// deploy starts n pods and publishes them in DNS.
func (l *lab) deploy(n int, rpc bool) *deployment {
	d := &deployment{lab: l, rpc: rpc}
	for range n {
		d.pods = append(d.pods, d.pod())
	}
	d.publishPods()
	return d
}

func (d *deployment) pod() *backend {
	b, err := newBackend(d.newHost(network.Host{}, ipv4), d.rpc)
	d.must(err)
	return b
}

// publishPods updates the DNS record of the pods.
func (d *deployment) publishPods() {
	var addrs []netip.Addr
	for _, p := range d.pods {
		addrs = append(addrs, p.host.IP4)
	}
	d.names.Set("payments", network.Domain, addrs...)
}

// down stops all pods.
func (d *deployment) down() {
	for _, p := range d.pods {
		p.down()
	}
}

// url returns the endpoint URL for the replicas.
func (d *deployment) url() string {
	if d.rpc {
		return "dns+payments:8080"
	}
	return "dns+http://payments:8080"
}

// replace replaces the oldest pod. Once the new pod is ready, the old one is removed from DNS.
// After the grace period it drains, and then its address becomes unreachable.
func (d *deployment) replace(grace time.Duration) {
	old := d.pods[0]
	d.pods = append(d.pods[1:], d.pod())
	d.publishPods()
	d.sleep(grace)
	if cut := old.drain(); cut > 0 {
		d.logf("a pod has stopped with %d requests in flight", cut)
	}
	d.sleep(teardown)
	d.must(old.host.Unplug())
}

// teardown is how long the host of a stopped pod refuses connections before it becomes unreachable.
const teardown = 300 * time.Millisecond

// rollout is a scenario in which ten pods are replaced one by one while five replicas call them.
type rollout struct {
	pods     int  // number of pods, if not ten; there are always ten replacements
	fast     bool // replace them within a few seconds, with few calls
	rpc      bool
	dnsFault func(*lab) // injects a DNS fault
}

// run checks that no call is lost.
func (o rollout) run(l *lab) {
	every, grace, rate, enough := 4*time.Second, 2*time.Second, 450., 100_000
	if o.fast {
		every, grace, rate, enough = 600*time.Millisecond, 0, 200, 0
	}
	if o.pods > 0 {
		rate, enough = 20*float64(o.pods), 0
	}
	d := l.deploy(cmp.Or(o.pods, 10), o.rpc)
	defer d.down()
	// Without an attempt timeout, a gRPC call may wait for a vanished pod until its deadline.
	all := l.fleet(5, setup{url: d.url(), rate: rate, noAttemptTimeout: !o.rpc})
	since := time.Now()
	if o.dnsFault != nil {
		o.dnsFault(l)
	}
	for i := range 10 {
		next := time.Now().Add(every)
		d.replace(grace * time.Duration(i%2)) // Every second pod has no grace period.
		l.logf("%d of 10 pods are replaced", i+1)
		l.sleep(time.Until(next))
	}
	l.awaitCalls(enough, all, since)
	l.expectNoLoss(since, "while ten pods are replaced")
	l.note("%s", l.tailLatency(all, since))
	_, errs := callsSince(all, since)
	for _, err := range errs[:min(len(errs), 20)] {
		l.logf("a lost call: %s", err)
	}
}

// awaitCalls waits until the replicas have made enough calls since the given time.
func (l *lab) awaitCalls(enough int, all []*replica, since time.Time) {
	for late := time.Now().Add(time.Minute); ; l.sleep(100 * time.Millisecond) {
		c, _ := callsSince(all, since)
		if c.all() >= enough {
			return
		}
		if time.Now().After(late) {
			l.errorf("there were only %d of %d calls", c.all(), enough)
			return
		}
	}
}

// laggingDNS makes the name server lag by 10 s from now on.
func laggingDNS(l *lab) { l.names.SetLag(10 * time.Second) }

// unresponsiveDNS makes the name server drop all queries for 30 s.
func unresponsiveDNS(l *lab) {
	l.names.DropQueries(true)
	time.AfterFunc(30*time.Second, func() { l.names.DropQueries(false) })
}

// tailLatency describes the p99 and p99.9 latencies of the replicas' calls since the given time.
func (l *lab) tailLatency(some []*replica, since time.Time) string {
	sum := histogram{}
	for _, r := range some {
		seen := r.since(since)
		if len(seen) == 0 {
			continue
		}
		for ms, n := range seen[len(seen)-1].Took {
			sum[ms] += n - seen[0].Took[ms]
		}
	}
	return fmt.Sprintf("1 %% took %v or longer, 0.1 %% %v", sum.slowest(.01), sum.slowest(.001))
}

// badpod makes one of ten pods hang, and later another one return 503. It measures the effect on
// callers, and how many requests these pods receive.
func badpod(l *lab) {
	const lasts, spared = 20 * time.Second, 2 * time.Second
	d := l.deploy(10, false)
	defer d.down()
	all := l.fleet(6, setup{url: d.url(), rate: 50})
	faults := []struct {
		name   string
		inject func(*testbed.Behavior)
	}{
		{"hangs", func(b *testbed.Behavior) { b.StalledUntil = time.Now().Add(time.Hour) }},
		{"returns 503", func(b *testbed.Behavior) { b.ErrorRatio = 1 }},
	}
	for i, fault := range faults {
		began, pod := time.Now(), d.pods[i]
		pod.Update(fault.inject)
		l.sleep(lasts)
		c, _ := callsSince(all, began)
		l.note("one pod %s: %.2f %% of %d calls succeed, %s, and it gets %d requests in %v and %d in the %v after that",
			fault.name, 100*float64(c["ok"])/float64(c.all()), c.all(), l.tailLatency(all, began),
			pod.requests(began, began.Add(spared)), spared, pod.requests(began.Add(spared), time.Now()), lasts-spared)
		pod.Set(testbed.Behavior{Latency: defaultLatency})
		l.sleep(10 * time.Second)
	}
}
