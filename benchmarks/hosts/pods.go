package main

import (
	"cmp"
	"fmt"
	"net/netip"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/hosts/internal/network"
)

// deployment is a service of several pods behind one name, as Kubernetes has it with a headless service.
// Each pod is a backend on a host of its own.
type deployment struct {
	*lab
	rpc  bool
	pods []*backend
}

// deploy starts pods and names them.
func (l *lab) deploy(n int, rpc bool) *deployment {
	d := &deployment{lab: l, rpc: rpc}
	for range n {
		d.pods = append(d.pods, d.pod())
	}
	d.name()
	return d
}

func (d *deployment) pod() *backend {
	b, err := newBackend(d.newHost(network.Host{}, four), d.rpc)
	d.must(err)
	return b
}

// name has the name server know the pods.
func (d *deployment) name() {
	var addrs []netip.Addr
	for _, p := range d.pods {
		addrs = append(addrs, p.host.IP4)
	}
	d.names.Set("payments", network.Domain, addrs...)
}

// down ends all pods.
func (d *deployment) down() {
	for _, p := range d.pods {
		p.down()
	}
}

// url is what replicas call.
func (d *deployment) url() string {
	if d.rpc {
		return "dns+payments:8080"
	}
	return "dns+http://payments:8080"
}

// replace replaces the oldest pod. Once a new one is ready, the old one loses its name and is told to
// end. After its grace it takes no new connections, and when it has finished its requests its address
// leads nowhere.
func (d *deployment) replace(grace time.Duration) {
	old := d.pods[0]
	d.pods = append(d.pods[1:], d.pod())
	d.name()
	d.sleep(grace)
	if cut := old.drain(); cut > 0 {
		d.say("a pod has ended without answering %d requests", cut)
	}
	d.sleep(teardown)
	d.must(old.host.Unplug())
}

// teardown is how long the host of a pod that has ended still refuses connections.
const teardown = 300 * time.Millisecond

// rollout is how ten pods are replaced one by one, while five replicas call them.
type rollout struct {
	pods    int  // instead of ten; a single one is replaced ten times
	fast    bool // within some seconds, in which there are not many calls
	rpc     bool
	trouble func(*lab) // with the name server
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
	// Over gRPC a call may wait for a pod that has gone until its own deadline, unless attempts have a timeout.
	all := l.fleet(5, setup{url: d.url(), rate: rate, patient: !o.rpc})
	since := time.Now()
	if o.trouble != nil {
		o.trouble(l)
	}
	for i := range 10 {
		next := time.Now().Add(every)
		d.replace(grace * time.Duration(i%2)) // every second one stops at once
		l.say("%d of 10 pods are replaced", i+1)
		l.sleep(time.Until(next))
	}
	l.make(enough, all, since)
	l.nothingLost(since, "while ten pods are replaced")
	l.note("%s", l.slowest(all, since))
	_, errs := called(all, since)
	for _, err := range errs[:min(len(errs), 20)] {
		l.say("a lost call: %s", err)
	}
}

// make waits until some replicas have made so many calls since a time.
func (l *lab) make(enough int, all []*replica, since time.Time) {
	for late := time.Now().Add(time.Minute); ; l.sleep(100 * time.Millisecond) {
		c, _ := called(all, since)
		if c.all() >= enough {
			return
		}
		if time.Now().After(late) {
			l.wrong("there were only %d of %d calls", c.all(), enough)
			return
		}
	}
}

// late has the name server be ten seconds late from now on.
func late(l *lab) { l.names.Late(10 * time.Second) }

// mute has the name server answer nothing for 30 seconds.
func mute(l *lab) {
	l.names.Mute(true)
	time.AfterFunc(30*time.Second, func() { l.names.Mute(false) })
}

// slowest says how long the slowest calls of some replicas have taken since a time.
func (l *lab) slowest(some []*replica, since time.Time) string {
	sum := took{}
	for _, r := range some {
		seen := r.since(since)
		if len(seen) == 0 {
			continue
		}
		for ms, n := range seen[len(seen)-1].Took {
			sum[ms] += n - seen[0].Took[ms]
		}
	}
	return fmt.Sprintf("1 %% took %v or longer, .1 %% %v", sum.slowest(.01), sum.slowest(.001))
}

// badpod has one of ten pods hang and later another one answer 503, and measures what callers notice and
// how many requests these pods get.
func badpod(l *lab) {
	const lasts, spared = 20 * time.Second, 2 * time.Second
	d := l.deploy(10, false)
	defer d.down()
	all := l.fleet(6, setup{url: d.url(), rate: 50})
	faults := []struct {
		name string
		set  func(b *backend, on bool)
	}{
		{"hangs", func(b *backend, on bool) {
			b.until = time.Time{}
			if on {
				b.until = time.Now().Add(time.Hour)
			}
		}},
		{"answers 503", func(b *backend, on bool) { b.unwell = on }},
	}
	for i, fault := range faults {
		began, pod := time.Now(), d.pods[i]
		pod.set(func(b *backend) { fault.set(b, true) })
		l.sleep(lasts)
		c, _ := called(all, began)
		l.note("one pod %s: %.2f %% of %d calls succeed, %s, and it gets %d requests in %v and %d in the %v after that",
			fault.name, 100*float64(c["ok"])/float64(c.all()), c.all(), l.slowest(all, began),
			pod.requests(began, began.Add(spared)), spared, pod.requests(began.Add(spared), time.Now()), lasts-spared)
		pod.set(func(b *backend) { fault.set(b, false) })
		l.sleep(10 * time.Second)
	}
}
