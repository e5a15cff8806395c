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
	cluster testbed.Fleet // empty with -alone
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
	var drivers sync.WaitGroup
	for i, m := range f.members {
		due := testbed.Arrivals(f.seed, i, f.demand[m.zone]/float64(f.membersIn(m.zone)), f.end())
		drivers.Go(func() { testbed.Drive(ctx, f.log.start, due, func(n int) { f.log.run(ctx, m, due[n]) }) })
	}
	v.watch(f, testbed.Go(drivers.Wait))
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
	for i := range f.settings.members {
		at := 0
		if i >= inA {
			at = 1
		}
		m, err := f.newMember(ctx, at)
		if err != nil {
			return err
		}
		f.members = append(f.members, m)
	}
	if f.cluster.AwaitFormation(ctx, formationTimeout) != nil && ctx.Err() == nil {
		v.note("some members have not found all others; starting anyway")
	}
	return ctx.Err()
}

// formationTimeout limits the wait for the members to find each other. The cluster also works with
// incomplete member lists.
const formationTimeout = 10 * time.Second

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

// close closes the cluster, the clients and the servers.
func (f *fleet) close() {
	_ = f.cluster.Close()
	for _, m := range f.members {
		m.Close()
	}
	for _, z := range f.zones {
		z.server.Close()
	}
}
