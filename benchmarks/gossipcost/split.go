package main

import (
	"context"
	"time"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// parting is how long it takes until all members know each other again after half of them
// were cut off, in seconds from the moment in which the network is whole.
type parting struct {
	Virtual bool      `json:"virtual"`
	Members int       `json:"members"`
	Short   []float64 `json:"short_s"`
	Long    []float64 `json:"long_s"`
	Lasted  []float64 `json:"lasted_s"` // the long ones
}

const (
	// shortSplit is long enough for members to take some of the others for dead.
	shortSplit = 20 * time.Second
	// forgotten is how long after the last was given up nobody tries the others any more.
	// memberlist goes on sending to the dead for a minute; what brings the sides together
	// after that is that members look for their seeds.
	forgotten = 70 * time.Second
)

// part splits the fleet and lets it find together.
func (f *fleet) part(ctx context.Context, p *parting) error {
	half := len(f.members) / 2 // the seed stays on the other side
	var away []string
	for _, m := range f.members[half:] {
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
		f.note("all knew all again %v after a split of %v, and %v after one of %v", short, shortSplit, long, lasted.Round(time.Second))
		p.Short, p.Long, p.Lasted = append(p.Short, short.Seconds()), append(p.Long, long.Seconds()), append(p.Lasted, lasted.Seconds())
	}
	return nil
}

// apart waits until each half lists nobody but itself.
func (f *fleet) apart(ctx context.Context, half int) error {
	side := map[*gossip.Cluster]int{}
	for i, m := range f.members {
		side[m] = half
		if i >= half {
			side[m] = len(f.members) - half
		}
	}
	return f.until(ctx, "two halves", func(m *gossip.Cluster) bool { return len(m.Members()) == side[m] })
}

// heal makes the network whole and waits until all know all.
func (f *fleet) heal(ctx context.Context) (time.Duration, error) {
	f.split()
	began := time.Now()
	err := f.complete(ctx)
	return time.Since(began).Round(time.Millisecond), err
}
