package main

import (
	"context"
	"errors"
	"math"
	"slices"
	"syscall"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/diagnostics"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// cost is the network and CPU use of one member under one load.
type cost struct {
	Virtual bool     `json:"virtual"`
	Members int      `json:"members"`
	Load    string   `json:"load"`
	Bytes   float64  `json:"bytes_per_s"`   // sent per second, without IP, UDP and TCP headers
	Packets float64  `json:"packets_per_s"` // sent per second
	CPU     *float64 `json:"cpu_percent"`   // of one core; null in virtual time
}

// The loads, in the order of measurement. The first two are baselines: the cost of memberlist
// itself, and the cost of the calls themselves.
const (
	idle       = "nothing called"
	alone      = "5 services, outside" // like five, but outside the cluster
	one        = "1 service"
	five       = "5 services"
	oneStalled = "5 services, one stalled"
	active     = 5 // number of called services
)

// measure takes all measurements for one fleet size.
func (l *lab) measure(ctx context.Context, n int, r *report) (err error) {
	f := &fleet{lab: *l}
	defer func() { err = errors.Join(err, f.Close()) }()
	began := time.Now()
	j := joinTimes{Virtual: l.cpu == nil, Members: n}
	fleet, err := f.gather(ctx, n)
	if err != nil {
		return err
	}
	j.Fleet = fleet.Seconds()
	f.note("converged %v after the last had started", fleet.Round(time.Millisecond))
	if f.wants(loadTable) {
		if err := f.costs(ctx, r); err != nil {
			return err
		}
	}
	if f.wants(onsetTable) {
		o := onset{Virtual: l.cpu == nil, Members: n}
		for range f.runs {
			if err := f.fault(ctx, &o); err != nil {
				return err
			}
		}
		r.Onsets = append(r.Onsets, o)
	}
	if f.wants(joinTable) {
		if err := f.join(ctx, &j); err != nil {
			return err
		}
		r.Joins = append(r.Joins, j)
	}
	if f.wants(splitTable) {
		p := healTimes{Virtual: l.cpu == nil, Members: n}
		if err := f.partition(ctx, &p); err != nil {
			return err
		}
		r.Splits = append(r.Splits, p)
	}
	if f.late(began) > .01 {
		r.Starved = append(r.Starved, n)
	}
	return nil
}

// late returns the fraction of the members' 250 ms ticks that were over 100 ms late.
func (f *fleet) late(began time.Time) float64 {
	late := uint64(0)
	for _, m := range f.Members() {
		late += diagnostics.Of(m).Health().LateTicks
	}
	return float64(late) / (4 * time.Since(began).Seconds() * float64(len(f.Members())))
}

// costs measures each load.
func (f *fleet) costs(ctx context.Context, r *report) error {
	services := newDependencies(active, "service")
	for _, what := range []string{idle, alone, one, five, oneStalled} {
		called := services
		switch what {
		case idle:
			called = nil
		case one:
			called = services[:1]
		}
		l, err := f.call(ctx, called, what != alone)
		if err != nil {
			return err
		}
		err = testbed.Sleep(ctx, f.settle)
		if what == oneStalled {
			services[0].stalled.Store(true) // The start of a fault is its most expensive part.
		}
		c := f.watch(ctx, what)
		services[0].stalled.Store(false)
		l.end()
		if err := errors.Join(err, ctx.Err()); err != nil {
			return err
		}
		f.note("%s: %.1f kB/s and %.0f packets/s per member", what, c.Bytes/1000, c.Packets)
		r.Costs = append(r.Costs, c)
	}
	return nil
}

func (f *fleet) watch(ctx context.Context, what string) cost {
	used := func() time.Duration {
		if f.cpu == nil {
			return 0
		}
		return f.cpu()
	}
	began, before, busy := time.Now(), f.meter.Sent(), used()
	_ = testbed.Sleep(ctx, f.measureFor)
	took, after := time.Since(began).Seconds(), f.meter.Sent()
	share := 1 / (took * float64(len(f.Members())))
	c := cost{
		Virtual: f.cpu == nil, Members: len(f.Members()), Load: what,
		Bytes:   testbed.Round(float64(after.Bytes-before.Bytes) * share),
		Packets: testbed.Round(float64(after.Packets-before.Packets) * share),
	}
	if f.cpu != nil {
		percent := testbed.Round(100 * (used() - busy).Seconds() * share)
		c.CPU = &percent
	}
	return c
}

// cpuTime returns the user and system CPU time of this process.
func cpuTime() time.Duration {
	var u syscall.Rusage
	if syscall.Getrusage(syscall.RUSAGE_SELF, &u) != nil {
		return 0
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}

// onset holds the times from a fault until the members react, in seconds. In each run, a healthy
// service that all members call becomes unresponsive. A member has reacted once its admit ratio is
// below 1.
type onset struct {
	Virtual bool      `json:"virtual"`
	Members int       `json:"members"`
	Half    []float64 `json:"half_s"`
	Most    []float64 `json:"most_s"` // 99 % of the members
	All     []float64 `json:"all_s"`
}

// fault measures one onset.
func (f *fleet) fault(ctx context.Context, o *onset) error {
	u := newDependencies(1, "fault")[0]
	u.name += time.Now().Format("-150405.000") // A new name selects new aggregators.
	l, err := f.call(ctx, []*dependency{u}, true)
	if err != nil {
		return err
	}
	defer l.end()
	if err := testbed.Sleep(ctx, f.settle); err != nil {
		return err
	}
	u.stalled.Store(true)
	began := time.Now()
	var acting []float64
	waiting := f.Members()
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for len(waiting) > 0 {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return errors.New("interrupted")
		}
		at := time.Since(began)
		waiting = slices.DeleteFunc(waiting, func(m *gossip.Cluster) bool {
			acts := f.admitRatio(m, u) < 1
			if acts {
				acting = append(acting, at.Seconds())
			}
			return acts
		})
		if at > time.Minute {
			return errors.New("some members do not act within a minute")
		}
	}
	share := func(p float64) float64 { return acting[int(math.Ceil(p*float64(len(acting))))-1] }
	o.Half, o.Most, o.All = append(o.Half, share(.5)), append(o.Most, share(.99)), append(o.All, share(1))
	f.note("after a fault half acted after %.2f s, 99 %% after %.2f s, all after %.2f s", share(.5), share(.99), share(1))
	return nil
}
