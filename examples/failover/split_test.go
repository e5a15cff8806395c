package main

import (
	"context"
	"encoding/json"
	"net/netip"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/cluster/network"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestGossipSplits partitions the cluster into six and ten members at the moment when zone a fails,
// with members of both zones on each side. Zone b must not be overloaded, either during the
// partition or when it heals.
func TestGossipSplits(t *testing.T) {
	testenv.SlowOnly(t, "takes most of a minute")
	testenv.Timed(t, gossipSplits)
}

func gossipSplits(t testing.TB) {
	s := defaults()
	s.capacity, s.demand = [2]float64{600, 400}, [2]float64{480, 200} // high enough to limit random variation
	// Members receive the state of endpoints that they do not call only every ten seconds. A member
	// that is cut off earlier knows too little about the calls of b's own users.
	s.warm, s.down, s.cold, s.after = 16*time.Second, 35*time.Second, time.Second, time.Second
	const splitFor = 16 * time.Second

	errs := nettest.NewFaulty(1)
	f, err := newFleet(network.With(t.Context(), errs.Open), s, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer f.close()
	ctx, stop := context.WithCancel(t.Context())
	seen := make(chan observations)
	go func() { seen <- f.split(ctx, errs, splitFor) }()
	r, err := f.run(ctx, nil)
	stop()
	saw := <-seen
	if err != nil {
		t.Fatal(err)
	}
	text, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("%s", text)
	t.Logf("members that knew of the split when it ended: %d; of its end after %v", saw.knew, saw.whole)
	if saw.knew < s.members || saw.whole == 0 {
		t.Fatal("the members did not split, or did not find together again")
	}
	if r.Phases[1].A.Diverted < int(.5*s.spareCapacity()*s.down.Seconds()) {
		t.Errorf("%d calls went to b; its spare capacity is %.0f per second", r.Phases[1].A.Diverted, s.spareCapacity())
	}
	for _, p := range r.Phases[1:] {
		if p.B.Goodput < .99 {
			t.Errorf("%s: of b's own users' calls %.3f succeeded", p.Name, p.B.Goodput)
		}
	}
}

// observations are the results of split.
type observations struct {
	knew  int           // members that had noticed the split when it ended
	whole time.Duration // time from the end of the split until all members knew each other again
}

// split partitions the cluster when zone a fails, heals it after d, and observes the members until
// ctx ends.
func (f *fleet) split(ctx context.Context, network *nettest.Faulty, d time.Duration) (x observations) {
	var far []int
	for i, m := range f.members {
		if i%8 == 1 || i%8 == 4 || i%8 == 7 {
			far = append(far, int(netip.MustParseAddrPort(m.cluster.Addr()).Port()))
		}
	}
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	split, healed := false, false
	for {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return x
		}
		now := time.Since(f.log.start)
		switch {
		case now >= f.warm && !split:
			network.Split(far...)
			split = true
		case now >= f.warm+d && !healed:
			for _, m := range f.members {
				if m.cluster.Health().Members < len(f.members) {
					x.knew++
				}
			}
			network.Split()
			healed = true
		}
		whole := true
		for _, m := range f.members {
			whole = whole && m.cluster.Health().Members == len(f.members)
		}
		if healed && whole && x.whole == 0 {
			x.whole = now - f.warm - d
		}
	}
}
