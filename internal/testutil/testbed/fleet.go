package testbed

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
)

// seedCount is the number of members that a Fleet uses as seeds.
const seedCount = 3

// A Fleet is the members of a gossip cluster that runs in this process. The zero value is an empty
// fleet. Its methods are safe for concurrent use.
type Fleet struct {
	mu      sync.Mutex
	members []*gossip.Cluster
}

// Join starts a member. Unless config says otherwise, the member listens on a free loopback port,
// has the oldest three members as its seeds, and discards its log.
func (f *Fleet) Join(ctx context.Context, config gossip.Config) (*gossip.Cluster, error) {
	config.Bind = cmp.Or(config.Bind, "127.0.0.1:0")
	config.Logger = cmp.Or(config.Logger, slog.New(slog.DiscardHandler))
	if config.Seeds == nil {
		members := f.Members()
		for _, seed := range members[:min(len(members), seedCount)] {
			config.Seeds = append(config.Seeds, seed.Addr())
		}
	}
	m, err := gossip.Join(ctx, config)
	if err != nil {
		return nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.members = append(f.members, m)
	return m, nil
}

// Members returns the members in the order in which they joined.
func (f *Fleet) Members() []*gossip.Cluster {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.members)
}

// Remove takes the member with an index out of the fleet, and returns it without closing it.
func (f *Fleet) Remove(index int) *gossip.Cluster {
	f.mu.Lock()
	defer f.mu.Unlock()
	m := f.members[index]
	f.members = slices.Delete(f.members, index, index+1)
	return m
}

// AwaitFormation waits until every member lists exactly as many members as the fleet has. That is
// usually quick, but after a lost packet it takes until memberlist's next full state exchange.
func (f *Fleet) AwaitFormation(ctx context.Context, timeout time.Duration) error {
	members := f.Members()
	return AwaitAll(ctx, members, timeout, func(m *gossip.Cluster) bool { return len(m.Members()) == len(members) })
}

// Close closes all members. They need not leave first, because none remains that would mistake
// this for a crash.
func (f *Fleet) Close() error { return CloseAll(f.Members(), (*gossip.Cluster).Close) }

// Leave shuts a member down gracefully. If its announcement is lost, the others see a crash.
func Leave(m *gossip.Cluster) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	_ = m.Leave(ctx)
	return m.Close()
}

// AwaitAll polls the members of a fleet until ok holds for all of them in a single pass. It returns
// a context error if that takes longer than timeout or ctx ends.
func AwaitAll[M any](ctx context.Context, members []M, timeout time.Duration, ok func(M) bool) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	pending := func(m M) bool { return !ok(m) }
	// Poll only one pending member, because polling a large fleet would distort the measurement.
	for next := 0; ; {
		for next < len(members) && ok(members[next]) {
			next++
		}
		if next == len(members) {
			if next = slices.IndexFunc(members, pending); next < 0 {
				return nil
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// CloseAll closes the members of a fleet concurrently, because each may be waiting for another.
func CloseAll[M any](members []M, closeMember func(M) error) error {
	errs := make([]error, len(members))
	var closing sync.WaitGroup
	for i, m := range members {
		closing.Go(func() { errs[i] = closeMember(m) })
	}
	closing.Wait()
	return errors.Join(errs...)
}
