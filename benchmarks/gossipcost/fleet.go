package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// lab is the environment of a measurement: real sockets, or virtual time.
type lab struct {
	settings
	open network.Opener
	addr func(member int) string // returns a member's bind address
	cpu  func() time.Duration    // CPU time of this process; nil in virtual time
	// split partitions the members with these addresses from the others. Without addresses, it
	// heals the partition.
	split func(addrs ...string)
	note  func(string, ...any)
}

// fleet holds the members and a meter of their traffic.
type fleet struct {
	lab
	testbed.Fleet
	meter   nettest.Meter
	started int // including members that have left
	seeds   []string
}

// start starts the member with a number.
func (f *fleet) start(ctx context.Context, number int) (*gossip.Cluster, error) {
	return f.Join(network.With(ctx, f.meter.Over(f.open)), gossip.Config{
		Cluster: "cost", Bind: f.addr(number), AllowPlaintext: true, Seeds: f.seeds,
	})
}

// add starts the next member.
func (f *fleet) add(ctx context.Context) (*gossip.Cluster, error) {
	f.started++
	return f.start(ctx, f.started)
}

// pace returns the interval between the starts of members. Members that start at the same instant
// would keep their timers in step. However, a large fleet starts within one second: every member
// must process every join, and that is cheaper in batches.
func pace(n int) time.Duration { return min(10*time.Millisecond, time.Second/time.Duration(n)) }

// gather starts n members with the first as the seed. It returns the time from the last start until
// all member lists are complete.
func (f *fleet) gather(ctx context.Context, n int) (time.Duration, error) {
	first, err := f.add(ctx)
	if err != nil {
		return 0, err
	}
	f.seeds = []string{first.Addr()}
	faults := make([]error, n)
	var starts sync.WaitGroup
	for i := 1; i < n; i++ {
		time.Sleep(pace(n))
		f.started++
		number := f.started
		starts.Go(func() { _, faults[i] = f.start(ctx, number) })
	}
	last := time.Now()
	starts.Wait()
	if err := errors.Join(faults...); err != nil {
		return 0, err
	}
	err = f.complete(ctx)
	return time.Since(last), err
}

// complete waits until all member lists are complete.
func (f *fleet) complete(ctx context.Context) error {
	n := len(f.Members())
	return f.until(ctx, "complete lists", func(m *gossip.Cluster) bool { return len(m.Members()) == n })
}

func lists(m *gossip.Cluster, name string) bool {
	return slices.ContainsFunc(m.Members(), func(m gossip.Member) bool { return m.Name == name })
}

// waitTimeout limits every wait. A member that misses the gossip about a join learns of it from a
// full state exchange, which can take minutes in a large fleet.
const waitTimeout = 10 * time.Minute

// until waits until a condition holds for every member.
func (f *fleet) until(ctx context.Context, what string, ok func(*gossip.Cluster) bool) error {
	if err := testbed.AwaitAll(ctx, f.Members(), waitTimeout, ok); err != nil {
		return fmt.Errorf("waiting for %s: %w", what, err)
	}
	return nil
}
