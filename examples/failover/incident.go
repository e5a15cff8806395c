package main

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/examples/internal/reasons"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// fleet holds the zones, the members and their calls.
type fleet struct {
	settings
	zones   []*zone
	members []*member
	log     callLog
	spans   reasons.Spans
}

// incident runs the whole incident and returns a report.
func incident(ctx context.Context, s settings, v *view) (*report, error) {
	f, err := newFleet(ctx, s, v)
	if err != nil {
		return nil, err
	}
	defer f.close()
	return f.run(ctx, v)
}

// newFleet starts the zones and the members.
func newFleet(ctx context.Context, s settings, v *view) (*fleet, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	f := &fleet{settings: s}
	if err := f.start(ctx, v); err != nil {
		f.close()
		return nil, err
	}
	f.log.start = time.Now().Add(100 * time.Millisecond)
	for _, z := range f.zones {
		z.Begin(f.log.start)
	}
	v.note("%d members, zone a %.0f of %.0f calls per second, zone b %.0f of %.0f", s.members, s.demand[0], s.capacity[0], s.demand[1], s.capacity[1])
	return f, nil
}

// run makes the users' calls and waits until all of them have ended.
func (f *fleet) run(ctx context.Context, v *view) (*report, error) {
	var drivers, calls sync.WaitGroup
	for i, m := range f.members {
		due := testbed.Arrivals(f.seed, i, f.demand[m.zone]/float64(f.membersIn(m.zone)), f.end())
		drivers.Go(func() { f.log.drive(ctx, m, due, &calls) })
	}
	finished := testbed.Go(func() {
		drivers.Wait()
		calls.Wait()
	})
	v.watch(f, finished)
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	return f.report(), nil
}

// start starts the servers and the members, and waits until the cluster has formed.
func (f *fleet) start(ctx context.Context, v *view) error {
	for i := range zoneNames {
		z, err := newZone(ctx, f.settings, i)
		if err != nil {
			return err
		}
		f.zones = append(f.zones, z)
	}
	share := f.demand[0] / (f.demand[0] + f.demand[1])
	inA := min(max(int(math.Round(share*float64(f.settings.members))), 1), f.settings.members-1)
	var seeds []string
	for i := range f.settings.members {
		at := 0
		if i >= inA {
			at = 1
		}
		m, err := newMember(ctx, f.settings, f.zones, at, seeds, &f.spans)
		if err != nil {
			return err
		}
		f.members = append(f.members, m)
		if m.cluster != nil && len(seeds) < 3 {
			seeds = append(seeds, m.cluster.Addr())
		}
	}
	return f.awaitFormation(ctx, v)
}

// formationTimeout limits the wait for the members to find each other. That is usually quick, but
// after a lost packet it takes until memberlist's next full state exchange.
const formationTimeout = 10 * time.Second

// awaitFormation waits until every member knows all others. After formationTimeout it continues
// regardless, because the cluster also works with incomplete member lists.
func (f *fleet) awaitFormation(ctx context.Context, v *view) error {
	err := testbed.AwaitAll(ctx, f.members, formationTimeout, func(m *member) bool {
		return m.cluster == nil || m.cluster.Health().Members >= len(f.members)
	})
	if err != nil && ctx.Err() == nil {
		v.note("some members have not found all others; starting anyway")
	}
	return ctx.Err()
}

// membersIn returns the number of members in a zone.
func (f *fleet) membersIn(zone int) int {
	n := 0
	for _, m := range f.members {
		if m.zone == zone {
			n++
		}
	}
	return n
}

// close ends the members and the zones. It closes all members at the same time, since
// each may be waiting for another.
func (f *fleet) close() {
	_ = testbed.CloseAll(f.members, func(m *member) error { m.close(); return nil })
	for _, z := range f.zones {
		z.server.Close()
	}
}
