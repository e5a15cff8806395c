package quota

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

func everybody(string) bool { return true }

// TestMaxMinLevel compares the level with its definition.
func TestMaxMinLevel(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		wants := rapid.SliceOfN(rapid.Float64Range(0, 1e6), 1, 50).Draw(t, "wants")
		sum := 0.
		for _, w := range wants {
			sum += w
		}
		total := sum * rapid.Float64Range(0, .99).Draw(t, "share")
		level, got := maxMinLevel(slices.Clone(wants), total), 0.
		for _, w := range wants {
			got += min(w, level)
		}
		if math.Abs(got-total) > 1e-6*max(total, 1) {
			t.Errorf("with level %v members send %v, want %v", level, got, total)
		}
	})
}

// drawReport generates an arbitrary report, which need not be true.
func drawReport(t *rapid.T) Report {
	amount := func(name string) float64 {
		return rapid.OneOf(rapid.Just(0.), rapid.Float64Range(0, 300), rapid.SampledFrom([]float64{1e5, 1e9})).Draw(t, name)
	}
	return Report{
		Want: amount("want"), Next: rapid.SampledFrom([]int{0, 1, 4, 255}).Draw(t, "next"), Limit: 100, Burst: 50,
		Used: amount("used"), Refused: amount("refused"), Lately: amount("lately"), Unit: amount("unit"),
		Pause: time.Duration(rapid.IntRange(0, 3600).Draw(t, "pause")) * time.Second, Safe: rapid.Bool().Draw(t, "safe"),
		HasLeft: rapid.Bool().Draw(t, "has left"), Left: amount("left") - amount("less"),
	}
}

// TestLevelIsSane checks that for any reports the level is a number, and allows at most three times
// the limit.
func TestLevelIsSane(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		now := time.Duration(rapid.Int64Range(-1<<60, 1<<60).Draw(t, "begin"))
		s := NewAggregator(now)
		for seq := range uint64(rapid.IntRange(1, 60).Draw(t, "steps")) {
			now += time.Duration(rapid.IntRange(0, 3000).Draw(t, "ms")) * time.Millisecond
			s.SetMembership(rapid.IntRange(1, 30).Draw(t, "live"), rapid.IntRange(0, 30).Draw(t, "missing"), everybody)
			s.Report(now, rapid.SampledFrom([]string{"a", "b", "c", "d"}).Draw(t, "member"), 1, seq+1, drawReport(t))
			a := s.decide(now)
			for name, v := range map[string]float64{"level": a.Level, "others": a.Others, "spare": a.Spare, "wanted": a.Wanted} {
				if !(v >= 0) || math.IsInf(v, 0) {
					t.Fatalf("%s is %v", name, v)
				}
			}
			sum := 0.
			for _, w := range s.wants {
				sum += min(w, a.Level)
			}
			if sum > 3*s.limit+1e-6 {
				t.Fatalf("together they may send %v a second, and the limit is %v", sum, s.limit)
			}
		}
	})
}

// fleet simulates members that want twice the limit, one of which may send false reports. It
// returns the average rate that the others may send during the second half.
func fleet(members int, limit float64, lasts time.Duration, lie func(tick int, r *Report)) (level float64) {
	s := NewAggregator(-time.Hour)
	s.SetMembership(members, 0, everybody)
	told := make([]float64, members)
	used := make([]float64, members)
	for i := range int(lasts / Tick) {
		now := time.Duration(i) * Tick
		for m := range members {
			want := 2 * limit / float64(members)
			lately := min(want, told[m]) * Tick.Seconds()
			used[m] += lately
			r := Report{Want: want, Next: 1, Limit: limit, Burst: limit, Used: used[m], Lately: lately, Unit: 1}
			if m == 0 && lie != nil {
				lie(i, &r)
			}
			s.Report(now, fmt.Sprint(m), 1, uint64(i)+1, r)
		}
		s.Tick(now, func(member string, a Allocation) {
			var m int
			fmt.Sscan(member, &m)
			told[m] = a.Level
		})
		if i >= int(lasts/Tick)/2 {
			level += told[members-1] / float64(int(lasts/Tick)-int(lasts/Tick)/2)
		}
	}
	return level
}

// TestOneLiar checks that whatever one member claims, the others keep most of their shares, and are
// not allocated much more than the limit.
func TestOneLiar(t *testing.T) {
	for name, lie := range map[string]func(tick int, r *Report){
		"it uses everything":            func(i int, r *Report) { r.Used, r.Lately = 1e6*float64(i), 1e6 },
		"it is refused everything":      func(_ int, r *Report) { r.Refused = r.Used },
		"and uses everything":           func(i int, r *Report) { r.Used = 1e6 * float64(i); r.Refused = r.Used },
		"and wants everything":          func(i int, r *Report) { r.Want, r.Used = 1e9, 1e6*float64(i); r.Refused = r.Used },
		"the provider accepts no calls": func(_ int, r *Report) { r.Want, r.Pause = 1e9, time.Hour },
		"it has given much back":        func(i int, r *Report) { r.Used, r.Lately = 1e9-1e5*float64(i), 0 },
		"the limit is high":             func(_ int, r *Report) { r.Limit, r.Burst = 1e9, 1e9 },
		"the limit is low":              func(_ int, r *Report) { r.Limit, r.Burst = .01, 1 },
		"it is on calls under way":      func(_ int, r *Report) { r.Held = true },
		"calls cost much":               func(_ int, r *Report) { r.Unit = 1e9 },
		"the vendor has just woken":     func(_ int, r *Report) { r.Opens = true },
		"now this and now that": func(i int, r *Report) {
			r.Refused = r.Used * float64(i%8/4)
			r.Pause = time.Duration(i%5) * time.Minute
		},
		"it is refused now and again": func(i int, r *Report) { r.Refused = 50 * float64(i/20) },
	} {
		for _, members := range []int{3, 10, 40} {
			fair := 100 / float64(members)
			if level := fleet(members, 100, time.Minute, lie); level < .75*fair || level > 1.6*fair {
				t.Errorf("%s: %d members may send %.3g a second each, and it should be %.3g", name, members, level, fair)
			}
		}
	}
}

// TestOneLiarAtRandom is like TestOneLiar, with generated reports.
func TestOneLiarAtRandom(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		lies := rapid.SliceOfN(rapid.Custom(func(t *rapid.T) Report {
			r := drawReport(t)
			r.Windows, r.Limit, r.Burst, r.Held, r.Opens = rapid.Bool().Draw(t, "windows"), rapid.Float64Range(0, 1e9).Draw(t, "limit"), rapid.Float64Range(0, 1e9).Draw(t, "burst"), rapid.Bool().Draw(t, "held"), rapid.Bool().Draw(t, "opens")
			return r
		}), 1, 6).Draw(t, "lies")
		each := rapid.IntRange(1, 40).Draw(t, "ticks")
		members := rapid.IntRange(3, 12).Draw(t, "members")
		fair := 100 / float64(members)
		level := fleet(members, 100, 30*time.Second, func(i int, r *Report) { *r = lies[i/each%len(lies)] })
		if level < .7*fair || level > 2*fair {
			t.Fatalf("%d members may send %.3g a second each, and it should be %.3g", members, level, fair)
		}
	})
}

// TestOneOfTwoBusy checks that a member that was the only sender, and claims that nearly everything
// was rejected, does not block members that start later.
func TestOneOfTwoBusy(t *testing.T) {
	s := NewAggregator(-time.Hour)
	s.SetMembership(5, 0, everybody)
	used, told, got := 0., 100., 0.
	for i := range 480 {
		now := time.Duration(i) * Tick
		s.Report(now, "liar", 1, uint64(i)+1, Report{Want: 100, Next: 1, Limit: 100, Burst: 100, Used: 25 * float64(i), Refused: 24 * float64(i), Unit: 1})
		if i > 120 {
			lately := min(50, told) * Tick.Seconds()
			used += lately
			s.Report(now, "b", 1, uint64(i)+1, Report{Want: 50, Next: 1, Limit: 100, Burst: 100, Used: used, Lately: lately, Unit: 1})
		}
		a, _ := s.Allocate(now, "b")
		if told = a.Level; i >= 240 {
			got += min(50, told) / 240
		}
	}
	if got < 30 {
		t.Errorf("the other one may send %.3g a second, and it should be 50", got)
	}
}

// TestUnreachableMembersKeepTheirShare checks that the shares of unreachable members, which keep
// sending, are not allocated to the others.
func TestUnreachableMembersKeepTheirShare(t *testing.T) {
	s := NewAggregator(0)
	s.SetMembership(4, 0, everybody)
	used, level := 0., 25.
	for i := range 100 {
		now := time.Duration(i) * Tick
		used += level * Tick.Seconds()
		for m := range 4 {
			if i < 80 || m < 2 {
				s.Report(now, fmt.Sprint(m), 1, uint64(i)+1, Report{Want: 50, Next: 1, Limit: 100, Burst: 100, Used: used, Lately: level * Tick.Seconds(), Unit: 1})
			}
		}
		if a, ok := s.Allocate(now, "0"); ok {
			level = a.Level
		}
		if i > 40 && (level < 20 || level > 30) {
			t.Errorf("%v after two of four were cut off, a member may send %.3g a second, and it should be 25", now-79*Tick, level)
		}
	}
}

// TestOrder checks that the order in which reports arrive hardly matters.
func TestOrder(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		wants := rapid.SliceOfN(rapid.Float64Range(0, 100), 2, 20).Draw(t, "wants")
		order := rapid.Permutation(wants).Draw(t, "order")
		level := func(wants []float64) float64 {
			s := NewAggregator(0)
			s.SetMembership(len(wants), 0, everybody)
			for _, w := range wants {
				s.Report(time.Second, fmt.Sprint(w), 1, 1, Report{Want: w, Next: 1, Limit: 100, Burst: 100, Used: w / 10, Lately: w / 10})
			}
			return s.level(time.Second)
		}
		if a, b := level(wants), level(order); math.Abs(a-b) > .01*a {
			t.Errorf("levels %v and %v", a, b)
		}
	})
}

// TestMajorityLimit checks that the majority's limit applies during the rollout of a new one.
func TestMajorityLimit(t *testing.T) {
	s := NewAggregator(0)
	s.SetMembership(5, 0, everybody)
	for i, limit := range []float64{50, 100, 50, 100, 100} {
		s.Report(0, fmt.Sprint(i), 1, 1, Report{Want: 1, Next: 1, Limit: limit, Burst: limit})
	}
	if s.Tick(0, nil); s.limit != 100 {
		t.Errorf("the limit is %v", s.limit)
	}
}

// TestStaleReport checks that a report that arrives after a newer one changes nothing.
func TestStaleReport(t *testing.T) {
	s := NewAggregator(0)
	s.Report(0, "a", 1, 5, Report{Want: 7, Next: 1, Limit: 100, Burst: 100, Used: 10, Lately: 10})
	saved := s.balance
	s.Report(0, "a", 1, 4, Report{Want: 70, Next: 1, Limit: 100, Burst: 100, Used: 30, Lately: 20})
	if r := s.members.Get("a"); r.Want != 7 || s.balance != saved {
		t.Errorf("it wants %v, and %v is saved up in place of %v", r.Want, s.balance, saved)
	}
}

// TestOneCrashes stops the reports of a member that may keep exceeding the limit for a while,
// because the provider had much left. The other member keeps its share meanwhile.
func TestOneCrashes(t *testing.T) {
	s := NewAggregator(-time.Hour)
	s.SetMembership(2, 0, everybody)
	for now := time.Duration(0); now < 20*time.Second; now += Tick {
		for _, member := range []string{"a", "b"} {
			if member == "a" && now >= 10*time.Second {
				continue
			}
			used := 15 * now.Seconds()
			s.Report(now, member, 1, uint64(now/Tick)+1, Report{Want: 30, Next: 1, Limit: 10, Burst: 1800, Used: used, HasLeft: true, Left: 1800})
			s.Allocate(now, member)
		}
		if a := s.decide(now + Tick/2); a.Level < 5 {
			t.Fatalf("after %v the level is %v", now, a.Level)
		}
	}
}

// TestSlots checks that an aggregator never allocates more slots than exist, and allocates all of
// them if they are wanted.
func TestSlots(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		limit := float64(rapid.IntRange(1, 40).Draw(t, "limit"))
		members := rapid.IntRange(2, 12).Draw(t, "members")
		s := NewAggregator(-time.Hour)
		s.SetMembership(members, 0, everybody)
		under, want := make([]float64, members), make([]float64, members)
		for seq := range uint64(30) {
			now, all, wanted := time.Duration(seq)*Tick, 0., 0.
			for m := range members {
				if seq < 20 {
					under[m] = max(under[m]-float64(rapid.IntRange(0, 3).Draw(t, "end")), 0)
					want[m] = under[m] + float64(rapid.IntRange(0, 9).Draw(t, "wait"))
				}
				s.Report(now, fmt.Sprint(m), 1, seq+1, Report{Want: want[m], Next: 1, Limit: limit, Burst: limit, Held: true, Used: under[m]})
				a, _ := s.Allocate(now, fmt.Sprint(m))
				under[m] = max(under[m], min(want[m], a.Level))
			}
			for m := range members {
				all, wanted = all+under[m], wanted+want[m]
			}
			if all > limit || seq == 29 && all < min(limit, wanted) {
				t.Fatalf("%v calls are under way of %v that are wanted, and the limit is %v", under, want, limit)
			}
		}
	})
}
