package outlier

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/model"
)

// TestLatencyAverage checks that a slower pod is noticed, that requests that are slow everywhere
// single out no pod, and that the average of a pod without calls soon approaches that of the
// others.
func TestLatencyAverage(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var o Local
	siblings := make([]Sibling, 5)
	for i := range siblings {
		siblings[i] = Sibling{Name: name(i), Stats: new(Stats), Weight: 1}
	}
	now := time.Hour
	run := func(ticks int, took func(pod int) time.Duration) {
		for range ticks {
			now += tick
			for i, s := range siblings {
				for range 10 {
					if d := took(i); d > 0 {
						s.Stats.Add(model.Success, d)
					}
				}
			}
			o.Step(now, siblings)
		}
	}
	most := func() (most float64) {
		least := siblings[0].Stats.RecentLatency()
		for _, s := range siblings {
			least, most = min(least, s.Stats.RecentLatency()), max(most, s.Stats.RecentLatency())
		}
		return most / least
	}
	run(20, func(int) time.Duration { return 5 * time.Millisecond })
	for range 200 {
		run(1, func(int) time.Duration {
			if random.IntN(50) == 0 {
				return 2 * time.Second
			}
			return 5 * time.Millisecond
		})
		if most() > 8 {
			t.Fatalf("with some long requests everywhere one pod is taken to be %.1f times as slow as another", most())
		}
	}
	run(20, func(pod int) time.Duration { return time.Duration(5+5*pod/4) * time.Millisecond })
	if a, b := siblings[0].Stats.RecentLatency(), siblings[4].Stats.RecentLatency(); b < 1.8*a || b > 2.2*a {
		t.Errorf("a pod that is half as fast has a pace of %.1f times that of another", b/a)
	}
	run(60, func(pod int) time.Duration { return time.Duration(1-pod/4) * 5 * time.Millisecond }) // Pod 4 gets no calls.
	if most() > 1.1 {
		t.Errorf("after 15 s without calls it is still taken to be %.1f times as slow", most())
	}
}

// TestTrafficShare checks that the share of a slower pod is reported if it gets fewer calls than
// its weight implies.
func TestTrafficShare(t *testing.T) {
	for _, tc := range []struct {
		got, weight int
		took        time.Duration
		least, most float64
	}{
		{10, 1, 10 * time.Millisecond, 0, 0},
		{5, 1, 20 * time.Millisecond, .45, .6},
		{5, 1, 10 * time.Millisecond, 0, 0},
		{20, 4, 20 * time.Millisecond, .65, .75},
		{20, 2, 20 * time.Millisecond, 0, 0},
	} {
		var o Local
		siblings := make([]Sibling, 4)
		for i := range siblings {
			siblings[i] = Sibling{Name: name(i), Stats: new(Stats), Weight: 1}
		}
		siblings[0].Weight = float64(tc.weight)
		for now := time.Hour; now < time.Hour+time.Minute; now += tick {
			for i, s := range siblings {
				n, took := 10, 10*time.Millisecond
				if i == 0 {
					n, took = tc.got, tc.took
				}
				for range n {
					s.Stats.Add(model.Success, took)
				}
			}
			o.Step(now, siblings)
		}
		if p := siblings[0].Stats.TrafficShare(); float64(p) < tc.least || float64(p) > tc.most {
			t.Errorf("%+v: it %v", tc, p)
		}
		if p := siblings[1].Stats.TrafficShare(); p != 0 {
			t.Errorf("%+v: another %v", tc, p)
		}
	}
}

// TestLatencyWhenNoTimePasses checks that nothing decays between two steps at the same time, as
// after a clock has jumped back.
func TestLatencyWhenNoTimePasses(t *testing.T) {
	var o Local
	siblings := []Sibling{{Name: "a", Stats: new(Stats), Weight: 1}, {Name: "b", Stats: new(Stats), Weight: 1}}
	for i, s := range siblings {
		s.Stats.Add(model.Success, time.Duration(i+1)*10*time.Millisecond)
	}
	o.Step(time.Hour, siblings)
	before := siblings[1].Stats.RecentLatency()
	o.Step(time.Hour, siblings)
	if now := siblings[1].Stats.RecentLatency(); before == 0 || now != before {
		t.Errorf("the pace was %v, and is %v", before, now)
	}
}
