package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// lab is where it is measured: over sockets, or in virtual time.
type lab struct {
	settings
	open network.Opener
	addr func(member int) string // where the next member listens
	cpu  func() time.Duration    // that this process has used; nil where it means nothing
	// split cuts members off from all others, by their addresses; none heals the split.
	split func(addrs ...string)
	note  func(string, ...any)
}

// fleet is the members and what they have sent.
type fleet struct {
	lab
	meter   nettest.Meter
	started int // members so far, those that are gone included
	members []*gossip.Cluster
	seeds   []string
}

// start makes a member that joins.
func (f *fleet) start(ctx context.Context, number int) (*gossip.Cluster, error) {
	return gossip.Join(network.With(ctx, f.meter.Over(f.open)), gossip.Config{
		Cluster: "cost", Bind: f.addr(number), AllowPlaintext: true, Seeds: f.seeds,
		Logger: slog.New(slog.DiscardHandler),
	})
}

// add makes a member and keeps it.
func (f *fleet) add(ctx context.Context) (*gossip.Cluster, error) {
	f.started++
	m, err := f.start(ctx, f.started)
	if err == nil {
		f.members = append(f.members, m)
	}
	return m, err
}

// pace is how far apart the starts of a fleet's members are. Timers of members that
// start at the same instant would stay in step. More than a hundred start within a second
// all the same: every arrival is news to everybody who is there already, and where it comes
// with others it is worked off with them.
func pace(n int) time.Duration { return min(10*time.Millisecond, time.Second/time.Duration(n)) }

// gather starts n members, one of which is everybody's seed, and waits until all know
// all. It returns how long after the last start that was.
func (f *fleet) gather(ctx context.Context, n int) (time.Duration, error) {
	first, err := f.add(ctx)
	if err != nil {
		return 0, err
	}
	f.seeds = []string{first.Addr()}
	members, faults := make([]*gossip.Cluster, n), make([]error, n)
	var starts sync.WaitGroup
	for i := 1; i < n; i++ {
		time.Sleep(pace(n))
		f.started++
		number := f.started
		starts.Go(func() { members[i], faults[i] = f.start(ctx, number) })
	}
	last := time.Now()
	starts.Wait()
	for _, m := range members {
		if m != nil {
			f.members = append(f.members, m)
		}
	}
	if err := errors.Join(faults...); err != nil {
		return 0, err
	}
	err = f.complete(ctx)
	return time.Since(last), err
}

// complete waits until all know all.
func (f *fleet) complete(ctx context.Context) error {
	n := len(f.members)
	return f.until(ctx, "complete lists", func(m *gossip.Cluster) bool { return len(m.Members()) == n })
}

func lists(m *gossip.Cluster, name string) bool {
	return slices.ContainsFunc(m.Members(), func(m gossip.Member) bool { return m.Name == name })
}

// patience is how long to wait for anything. Whoever misses an arrival by a lost packet
// learns of it from an exchange of whole lists, some minutes later in a large fleet.
const patience = 10 * time.Minute

// until waits until a condition holds of every member.
func (f *fleet) until(ctx context.Context, what string, ok func(*gossip.Cluster) bool) error {
	if err := testbed.AwaitAll(ctx, f.members, patience, ok); err != nil {
		return fmt.Errorf("waiting for %s: %w", what, err)
	}
	return nil
}

func (f *fleet) close() error { return testbed.CloseAll(f.members, (*gossip.Cluster).Close) }
