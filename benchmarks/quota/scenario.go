package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// lab is a vendor and the replicas that call it.
type lab struct {
	ctx                    context.Context //nolint:containedctx // of the command
	host                   *network.Host   // runs all processes
	program, limiter, logs string
	limit                  float64 // calls per second that the vendor allows
	minute                 bool    // configure the replicas with a limit per minute
	began                  time.Time
	progress               io.Writer

	vendor   *vendor
	store    store
	replicas []*replica
	started  int

	possible float64 // see tally
	tallied  time.Time
}

// scenario is a sequence of changes to the replicas and their demand.
type scenario struct {
	name, what string
	fixedSize  int // if positive, the initial number of replicas, regardless of -n
	play       func(l *lab, n int) error
}

// result holds the figures of one run.
type result struct {
	used    float64       // accepted calls, as a share of those that were possible
	refused float64       // rejected calls, as a share of those that were sent
	maxLag  time.Duration // maximum scheduling lag
}

var scenarios = []scenario{
	{name: "moving", what: "demand of twice the limit, 80 % of it from a tenth of the replicas, others every 10 s", play: moving},
	{name: "cut", what: "the network is partitioned into two halves for a minute", play: halved},
	{name: "rolling", what: "all replicas are replaced, one after the other", play: rolling},
	{name: "scale", what: "from 3 replicas to 50 in ten seconds, and back", fixedSize: 3, play: scale},
	{name: "outage", what: "demand as in moving; the store, if there is one, is down for 10 s of a minute", play: outage},
}

func (l *lab) logf(format string, args ...any) {
	fmt.Fprintf(l.progress, "%5.1f s  %s\n", time.Since(l.began).Seconds(), fmt.Sprintf(format, args...))
}

func (l *lab) run(s scenario, n int) (r result, err error) {
	l.logf("%s with %d replicas: %s", s.name, n, l.limiter)
	if l.vendor, err = newVendor(l.host, l.limit); err != nil {
		return r, err
	}
	defer l.vendor.Close()
	if l.logs != "" {
		log, err := os.Create(filepath.Join(l.logs, "vendor.log"))
		if err != nil {
			return r, err
		}
		done := make(chan struct{})
		defer close(done)
		go l.vendor.logCounts(log, done)
	}
	if strings.HasPrefix(l.limiter, "store") {
		if err := l.store.start(l.host); err != nil {
			return r, err
		}
		defer l.store.stop()
	}
	defer func() {
		for _, r := range l.replicas {
			r.Signal(os.Kill)
		}
		for len(l.replicas) > 0 {
			l.stop(l.replicas[0])()
		}
	}()
	for i := range n {
		started, err := l.start(i % 2)
		if err == nil && i < 3 { // The first three are the seeds.
			err = started.awaitReady()
		}
		if err != nil {
			return r, err
		}
	}
	for _, started := range l.replicas[min(3, n):] {
		if err := started.awaitReady(); err != nil {
			return r, err
		}
	}
	l.skew(0)
	l.sleep(10 * time.Second) // Drain the initially full bucket before measuring.
	ok, refused := l.vendor.counts()
	l.tally()
	l.possible = 0
	stopMeasuring := command.MeasureLag(10 * time.Millisecond)
	err = s.play(l, n)
	r.maxLag = stopMeasuring().Max
	l.tally()
	ok2, refused2 := l.vendor.counts()
	accepted, all := float64(ok2-ok), float64(ok2-ok+refused2-refused)
	r.used, r.refused = accepted/l.possible, (all-accepted)/max(all, 1)
	l.logf("%.1f %% of what was possible, %.2f %% rejected with 429, maximum lag %v", 100*r.used, 100*r.refused, r.maxLag.Round(time.Millisecond))
	return r, err
}

func (l *lab) sleep(d time.Duration) { _ = testbed.Sleep(l.ctx, d) }

// skew gives 80 % of the demand to a tenth of the replicas, starting at the index first.
func (l *lab) skew(first int) {
	const most = .8
	demand := 2 * l.limit
	n := len(l.replicas)
	busy := max(n/10, 1)
	for i, r := range l.replicas {
		if (i-first%n+n)%n < busy {
			l.demand(r, demand*most/float64(busy))
		} else {
			l.demand(r, demand*(1-most)/float64(n-busy))
		}
	}
}

// even divides a demand of twice the limit evenly among the replicas.
func (l *lab) even() {
	for _, r := range l.replicas {
		l.demand(r, 2*l.limit/float64(len(l.replicas)))
	}
}

func moving(l *lab, n int) error {
	for i := range 6 {
		l.skew((i + 1) * max(n/10, 1))
		l.sleep(10 * time.Second)
	}
	return l.ctx.Err()
}

func halved(l *lab, _ int) error {
	l.even()
	l.sleep(15 * time.Second) // Otherwise, recent arrivals would count as replacements of the unreachable members.
	if err := l.partition(); err != nil {
		return err
	}
	l.sleep(time.Minute)
	if err := l.host.FilterOutput(); err != nil {
		return err
	}
	l.sleep(15 * time.Second)
	return l.ctx.Err()
}

func rolling(l *lab, n int) error {
	l.even()
	every := max(30*time.Second/time.Duration(n), time.Second)
	for _, old := range append([]*replica(nil), l.replicas...) {
		next := time.After(every)
		r, err := l.start(old.side)
		if err == nil {
			err = r.awaitReady()
		}
		if err != nil {
			return err
		}
		l.demand(r, 2*l.limit/float64(n))
		l.stop(old)()
		<-next
	}
	l.sleep(5 * time.Second)
	return l.ctx.Err()
}

func scale(l *lab, _ int) error {
	const most = 50
	each := l.limit * 8 / 100
	for _, r := range l.replicas {
		l.demand(r, each)
	}
	l.sleep(5 * time.Second)
	for i := 3; i < most; i++ {
		next := time.After(10 * time.Second / (most - 3))
		r, err := l.start(i % 2)
		if err != nil {
			return err
		}
		l.demand(r, each)
		<-next
	}
	l.sleep(20 * time.Second)
	for len(l.replicas) > 3 {
		next := time.After(10 * time.Second / (most - 3))
		defer l.stop(l.replicas[len(l.replicas)-1])()
		<-next
	}
	l.sleep(5 * time.Second)
	return l.ctx.Err()
}

func outage(l *lab, n int) error {
	for i := range 6 {
		l.skew((i + 1) * max(n/10, 1))
		if i == 2 && l.store.cmd != nil {
			l.logf("the store is down")
			l.store.stop()
			l.sleep(10 * time.Second)
			if err := l.store.start(l.host); err != nil {
				return err
			}
			continue
		}
		l.sleep(10 * time.Second)
	}
	return l.ctx.Err()
}
