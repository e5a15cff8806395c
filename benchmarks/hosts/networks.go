package main

import (
	"fmt"
	"strings"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
)

func dns(l *lab) {
	l.unpublished = true
	l.program(present) // Build first, so that the time without a name server is exact.
	began := time.Now()
	all := l.startMany("new", 6, setup{})
	l.sleep(4 * time.Second)
	l.logf("there is a name server from now on, which knows no replica")
	l.serveNames()
	served := time.Now()
	l.within(10*time.Second, "all report that their seeds do not resolve", all, func(_ *replica, s *status) string {
		if !strings.Contains(s.Health.Reason, "dns+shop-gossip:7960") {
			return s.Health.Reason
		}
		return ""
	})
	l.sleep(time.Until(began.Add(10 * time.Second)))
	l.unpublished = false
	l.publish()
	l.note("converged %.1f s after the names appeared", l.awaitConverged(35*time.Second).Seconds()) // Config.RejoinInterval plus a margin
	l.within(10*time.Second, "all are coordinated", all, coordinated)
	l.expectRecovery(served)
}

func latename(l *lab) {
	l.serveNames()
	l.names.Remove("backend", network.Domain)
	all := l.startMany("new", 6, setup{})
	l.awaitConverged(10 * time.Second)
	l.sleep(4 * time.Second)
	l.nameBackend(network.Domain)
	l.logf("the backend has a name from now on")
	l.expectRecovery(time.Now())
	l.within(10*time.Second, "all are coordinated", all, coordinated)
}

func partition(l *lab) {
	all := l.fleet(10, setup{})
	l.sleep(15 * time.Second) // For 20 s after it joins, a replica counts as the replacement of one that fails.
	stalled := time.Now()
	l.backend.Stall(8 * time.Second)
	l.sleep(2 * time.Second)
	l.split(all[:6], all[6:])
	l.logf("split into 6 and 4")
	l.sleep(time.Until(stalled.Add(8 * time.Second)))
	l.expectThrottled(stalled, "split in mid-incident", 2)
	l.within(30*time.Second, "both sides suspect a split", all, func(r *replica, s *status) string {
		if noSplit(r, s) == "" {
			return fmt.Sprintf("%d missing", s.Health.Missing)
		}
		return ""
	})
	l.expectRecovery(stalled.Add(8 * time.Second))
	healed := time.Now()
	for _, r := range all {
		l.must(r.host.Filter())
	}
	l.note("converged %.1f s after the split", l.awaitConverged(60*time.Second).Seconds())
	l.within(10*time.Second, "no member is missing", all, noneMissing)
	l.expectNoLoss(healed, "while it heals")
}

// split drops all packets between two sets of replicas.
func (l *lab) split(a, b []*replica) {
	for _, sides := range [][2][]*replica{{a, b}, {b, a}} {
		for _, r := range sides[0] {
			l.must(r.host.Filter("ip saddr { " + strings.Join(addresses(sides[1]), ", ") + " } drop"))
		}
	}
}

func addresses(all []*replica) (addrs []string) {
	for _, r := range all {
		addrs = append(addrs, r.host.IP4.String())
	}
	return addrs
}

func pause(l *lab) {
	all := l.fleet(6, setup{})
	since := time.Now()
	for _, r := range all[:2] {
		r.signal(syscall.SIGSTOP)
	}
	l.awaitMembers(20*time.Second, all[2:])
	l.sleep(10 * time.Second)
	for _, r := range all[:2] {
		r.signal(syscall.SIGCONT)
	}
	goOn := time.Now()
	l.note("converged %.1f s after they resume", l.awaitConverged(20*time.Second).Seconds())
	l.within(10*time.Second, "no member is missing", all, noneMissing)
	l.within(15*time.Second, "all are coordinated", all, coordinated)
	l.expectNoLossBy(all[2:], since, "the others")
	l.expectRecovery(goOn)
}

func loss(l *lab) {
	all := l.fleet(8, setup{})
	for _, percent := range []int{10, 30} {
		for _, r := range all {
			l.must(r.host.Filter(fmt.Sprintf("ip saddr 10.77.1.0/24 numgen random mod 100 < %d drop", percent)))
		}
		l.logf("%d %% of the packets between replicas are lost", percent)
		began := time.Now()
		l.sleep(20 * time.Second)
		l.expectNoLoss(began, fmt.Sprintf("with %d %% loss", percent))
		l.always(began, "no split is suspected", all, noSplit)
		l.incident(6 * time.Second)
	}
}

func regions(l *lab) {
	l.must(l.net.Distance(100*time.Millisecond, 20*time.Millisecond))
	l.serveNames()
	near := l.startMany("near", 4, setup{})
	far := l.startMany("far", 4, setup{on: network.Host{Far: true}})
	l.awaitConverged(30 * time.Second)
	l.within(15*time.Second, "all are coordinated", append(near, far...), coordinated)
	l.sleep(10 * time.Second)
	began := time.Now()
	l.incident(8 * time.Second)
	l.always(began, "no member is missing", l.replicas, noneMissing)
}

// families runs a fleet whose hosts are divided evenly among the given address families.
func families(of ...family) func(*lab) {
	return func(l *lab) {
		l.serveNames()
		for i := range 8 {
			l.start(setup{name: fmt.Sprint("new", i), family: of[i*len(of)/8]})
			l.sleep(time.Second / 2)
		}
		l.awaitConverged(20 * time.Second)
		l.within(20*time.Second, "all are coordinated", l.live(), coordinated)
		l.sleep(5 * time.Second)
		l.incident(6 * time.Second)
		l.always(l.began, "no member is missing", l.replicas, noneMissing)
	}
}

// mtu runs a fleet on hosts with a reduced MTU or path MTU.
func mtu(on network.Host, services int) func(*lab) {
	return func(l *lab) {
		l.serveNames()
		all := l.startMany("new", 8, setup{on: on, services: services})
		for _, r := range all {
			l.must(r.host.CountOversized(7960, maxDatagram))
		}
		l.awaitConverged(30 * time.Second)
		l.within(30*time.Second, "all are coordinated", all, coordinated)
		l.sleep(10 * time.Second)
		l.backend.Stall(5 * time.Second)
		l.sleep(5 * time.Second)
		l.expectRecovery(time.Now())
		long := 0
		for _, r := range all {
			n, err := r.host.Oversized()
			l.must(err)
			long += n
		}
		l.note("%d datagrams over %d bytes", long, maxDatagram)
		if long > 0 {
			l.errorf("%d datagrams of gossip were longer than %d bytes, which is what each IPv6 path carries", long, maxDatagram)
		}
	}
}

const maxDatagram = 1232 // bytes of UDP payload that every IPv6 path carries
