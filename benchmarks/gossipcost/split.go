package main

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// healTimes holds the times from the end of a partition into two halves until all member lists are
// complete, in seconds.
type healTimes struct {
	Virtual bool      `json:"virtual"`
	Members int       `json:"members"`
	Short   []float64 `json:"short_s"`
	Long    []float64 `json:"long_s"`
	Lasted  []float64 `json:"lasted_s"` // durations of the long partitions
}

const (
	// shortSplit is long enough for members to declare some of the others dead.
	shortSplit = 20 * time.Second
	// forgotten is how long a long partition continues after the last member was declared dead.
	// memberlist gossips to dead members for a minute; after that, only rejoining through the seeds
	// heals the partition.
	forgotten = 70 * time.Second
)

// partition measures how the fleet heals after short and long partitions.
func (f *fleet) partition(ctx context.Context, p *healTimes) error {
	half := len(f.Members()) / 2 // The seed is in the first half.
	var away []string
	for _, m := range f.Members()[half:] {
		away = append(away, m.Addr())
	}
	for range f.splits {
		f.split(away...)
		if err := testbed.Sleep(ctx, shortSplit); err != nil {
			return err
		}
		short, err := f.heal(ctx)
		if err != nil {
			return err
		}

		f.split(away...)
		began := time.Now()
		if err := f.apart(ctx, half); err != nil {
			return err
		}
		if err := testbed.Sleep(ctx, forgotten); err != nil {
			return err
		}
		lasted := time.Since(began)
		long, err := f.heal(ctx)
		if err != nil {
			return err
		}
		f.note("converged again %v after a split of %v, and %v after one of %v", short, shortSplit, long, lasted.Round(time.Second))
		p.Short, p.Long, p.Lasted = append(p.Short, short.Seconds()), append(p.Long, long.Seconds()), append(p.Lasted, lasted.Seconds())
	}
	return nil
}

// apart waits until each half lists only its own members.
func (f *fleet) apart(ctx context.Context, half int) error {
	side := map[*gossip.Cluster]int{}
	for i, m := range f.Members() {
		side[m] = half
		if i >= half {
			side[m] = len(f.Members()) - half
		}
	}
	return f.until(ctx, "two halves", func(m *gossip.Cluster) bool { return len(m.Members()) == side[m] })
}

// heal ends the partition and waits until all member lists are complete.
func (f *fleet) heal(ctx context.Context) (time.Duration, error) {
	f.split()
	began := time.Now()
	err := f.complete(ctx)
	return time.Since(began).Round(time.Millisecond), err
}
