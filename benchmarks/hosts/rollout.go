package main

import (
	"fmt"
	"syscall"
	"time"
)

// roll replaces replicas one by one. Each new replica runs for 3 s before an old one is stopped.
func (l *lab) roll(all []*replica, to func(i int) setup) (anew []*replica) {
	for i, old := range all {
		anew = append(anew, l.start(to(i)))
		l.sleep(3 * time.Second)
		l.end(syscall.SIGTERM, old)
	}
	return anew
}

// named returns a function that numbers copies of a setup.
func named(name string, s setup) func(int) setup {
	return func(i int) setup {
		s.name = fmt.Sprint(name, i)
		return s
	}
}

func rolling(l *lab) {
	all := l.fleet(6, setup{})
	began := time.Now()
	all = l.roll(all, named("new", setup{}))
	l.awaitConverged(5 * time.Second)
	l.expectNoLoss(began, "rolling restart")
	l.always(began, "no member is missing", l.replicas, noneMissing)

	l.logf("each is replaced by one of the same name and address, as in a StatefulSet")
	began = time.Now()
	for _, old := range all {
		l.end(syscall.SIGTERM, old)
		l.start(setup{name: old.name, host: old.host})
		l.sleep(2 * time.Second)
	}
	l.awaitConverged(5 * time.Second)
	l.within(10*time.Second, "all are coordinated", l.live(), coordinated)
	l.expectNoLoss(began, "with the same addresses")
	l.always(began, "no member is missing", l.replicas, noneMissing)
}

func upgrade(l *lab) {
	all := l.fleet(6, setup{version: released})
	l.program(present) // Build first, so that the rollout is not delayed.
	began := time.Now()
	half := l.roll(all[:3], named("new", setup{}))
	l.awaitConverged(5 * time.Second)
	l.expectNoLoss(began, "half upgraded")
	l.incident(10 * time.Second)
	again := time.Now()
	half = append(half, l.roll(all[3:], named("newer", setup{}))...)
	l.awaitConverged(5 * time.Second)
	l.expectNoLoss(again, "all upgraded")
	l.always(began, "no member is missing", half, noneMissing)
}

func node(l *lab) {
	all := l.fleet(6, setup{})
	for _, r := range all[:2] {
		l.must(r.host.Unplug())
	}
	l.end(syscall.SIGKILL, all[:2]...)
	l.expectReplaced(l.startMany("new", 2, setup{}))
}

// expectReplaced checks that the cluster forgets the replicas that have just failed, now that
// replacements have joined.
func (l *lab) expectReplaced(instead []*replica) {
	died := time.Now()
	l.note("converged again after %.1f s", l.awaitConverged(30*time.Second).Seconds())
	l.within(15*time.Second, "no member is missing", l.live(), noneMissing)
	l.within(15*time.Second, "all are coordinated", l.live(), coordinated)
	back := time.Now()
	l.sleep(10 * time.Second)
	l.always(back, "no member is missing again", l.live(), noneMissing)
	l.always(died, "no replacement suspects a split", instead, noSplit)
}

func crash(l *lab) {
	all := l.fleet(8, setup{})
	since := time.Now()
	aggregator := l.aggregators()[0]
	l.end(syscall.SIGKILL, aggregator)
	l.note("an aggregator's crash is detected after %.1f s", l.awaitConverged(20*time.Second).Seconds())
	l.start(setup{name: "instead", host: aggregator.host}) // same address, different name
	l.awaitConverged(10 * time.Second)
	l.within(10*time.Second, "no member is missing", l.live(), noneMissing)

	l.logf("three crash at once and are back in 2 s, with the same names and addresses")
	victims := l.live()[:3]
	l.end(syscall.SIGKILL, victims...)
	l.sleep(2 * time.Second)
	l.expectReplaced(l.restart(victims, setup{}))
	l.expectNoLoss(since, fmt.Sprintf("while 4 of %d crashed", len(all)))
}

func crashloop(l *lab) {
	all := l.fleet(6, setup{})
	others, victim := all[:5], all[5]
	began, well := time.Now(), time.Time{}
	for i := range 10 {
		l.end(syscall.SIGKILL, victim)
		l.sleep(time.Second)
		if i == 4 {
			l.backend.Stall(5 * time.Second)
			well = time.Now().Add(5 * time.Second)
		}
		victim = l.start(setup{name: victim.name, host: victim.host})
		l.sleep(3 * time.Second)
	}
	l.expectRecovery(well)
	l.awaitConverged(10 * time.Second)
	l.always(began, "no split is suspected", others, noSplit)
}

func scaleup(l *lab) {
	l.fleet(6, setup{})
	stalled := time.Now()
	l.backend.Stall(15 * time.Second)
	l.sleep(3 * time.Second)
	l.startMany("new", 6, setup{})
	l.awaitConverged(10 * time.Second)
	l.sleep(time.Until(stalled.Add(15 * time.Second)))
	l.expectThrottled(stalled, "with twice the replicas", 1)
	l.expectRecovery(stalled.Add(15 * time.Second))
}

// small runs a deployment so small that there is little evidence to pool.
func small(n int) func(*lab) {
	return func(l *lab) {
		all := l.fleet(n, setup{rate: 60})
		l.incident(10 * time.Second)
		since := time.Now()
		all = l.roll(all, named("new", setup{rate: 60}))
		l.awaitConverged(5 * time.Second)
		l.end(syscall.SIGKILL, all[0])
		l.awaitConverged(20 * time.Second)
		l.expectNoLoss(since, "rolling restart and a crash")
	}
}
