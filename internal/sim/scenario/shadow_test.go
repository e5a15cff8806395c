package scenario

import (
	"fmt"
	"math"
	"os"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// TestShadowAdvice checks that a fleet in shadow mode gets the same advice as one that follows it:
// the advice comes at most three seconds earlier or later, would refuse no calls where the other
// refuses none, and ends when the service has recovered.
//
// The two runs differ by chance. Where retries keep the server just full, its queue exceeds the
// target for about a second in some runs, so the onsets of such brief restrictions are not compared.
func TestShadowAdvice(t *testing.T) {
	t.Parallel()
	list, err := Find("S1,S3,S4,S11")
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range list {
		t.Run(s.ID, func(t *testing.T) {
			testenv.Sample(t, s.ID == "S3")
			t.Parallel()
			for _, seed := range few(1, 2) {
				follows, watches := mixed(s, 0, false, uint64(seed)), mixed(s, 12, false, uint64(seed))
				t.Logf("seed %d: restricted after %s and in shadow mode after %s; %d and %d times throttled; would have refused %+v and held %+v; throttled for %v after the traffic was well",
					seed, seconds(follows.Acted), seconds(watches.Acted), follows.Trips, watches.Trips, watches.WouldRefuse, watches.WouldHold, watches.late)
				lasting := max(follows.restricted, watches.restricted) > 2*time.Second
				sameOnset := follows.Acted != nil && watches.Acted != nil && math.Abs(*follows.Acted-*watches.Acted) <= 3
				if lasting && !sameOnset {
					t.Error("the advice begins at different times")
				}
				if follows.Trips == 0 && watches.WouldRefuse.OK > 0 {
					t.Error("only the advice in shadow mode refuses calls")
				}
				if watches.StillRestricted > 0 || watches.late > 15*time.Second {
					t.Errorf("%d members are still advised to restrict calls", watches.StillRestricted)
				}
			}
		})
	}
}

// TestShadowRefusesNothingFalsely checks that a fleet in shadow mode is never advised to shed a
// call to a service with 5 % errors, with one zone or two.
func TestShadowRefusesNothingFalsely(t *testing.T) {
	testenv.ThoroughOnly(t)
	n := requests(t, 5_000_000)
	if brief() && os.Getenv("REQUESTS") == "" {
		n /= 4
	}
	for id, load := range map[string]float64{"S7": 800, "F0": 680} {
		t.Run(id, func(t *testing.T) {
			testenv.Sample(t, id == "S7")
			t.Parallel()
			s, err := Find(id)
			if err != nil {
				t.Fatal(err)
			}
			calls := 0
			for seed := uint64(1); calls < n; seed++ {
				r := s[0].Run(Params{N: 12, Shadow: 12, Seed: seed, Strategy: sim.Murmuration(sim.Options{})})
				calls += int(load * r.VirtualSec)
				if r.Trips+r.RetryLimits > 0 || r.WouldRefuse.OK+r.WouldRefuse.Failed+r.WouldHold.OK+r.WouldHold.Failed > 0 {
					t.Errorf("seed %d: would have refused %+v and held %+v", seed, r.WouldRefuse, r.WouldHold)
				}
			}
			t.Logf("about %d calls", calls)
		})
	}
}

// TestMixedFleet checks fleets in which some members run in shadow mode and so decide locally. The
// members that follow the cluster recover hardly later than if the shadow members reported nothing,
// and are not restricted for long after that. They yield capacity to the shadow members, which only
// protect their own calls, but must not be starved by them.
func TestMixedFleet(t *testing.T) {
	testenv.ThoroughOnly(t)
	t.Parallel()
	list, err := Find("S1,S3")
	if err != nil {
		t.Fatal(err)
	}
	seeds, chance := 4, 2. // chance is the tolerance between the means, in seconds
	if !brief() {
		seeds, chance = 10, .5
	}
	for _, s := range list {
		for _, shadow := range []int{1, 6, 11} {
			t.Run(fmt.Sprintf("%s, %d of 12", s.ID, shadow), func(t *testing.T) {
				testenv.Sample(t, shadow == 6 && s.ID == "S1")
				t.Parallel()
				s := s                    // changed below
				var with, without mixture // the others' reports
				for seed := range seeds {
					if s.ID == "S3" {
						// The load that members in shadow mode admit oscillates, so the fault must
						// not always end at the same phase.
						s.Lasts = 24*time.Second + time.Duration(seed)*13*time.Second/time.Duration(seeds)
						s.fault = halveFor(s.Lasts)
					}
					with.add(mixed(s, shadow, false, uint64(seed)+1), seeds)
					without.add(mixed(s, shadow, true, uint64(seed)+1), seeds)
				}
				t.Logf("those who follow recover in %.1f s, without the others' reports in %.1f s; in the fault %.3f of their calls succeed, and %.3f of the others'; throttled for %v after the service was well",
					with.recovery, without.recovery, with.follow, with.watch, with.late)
				if with.recovery > without.recovery+chance {
					t.Error("the others' reports delay the recovery")
				}
				if with.StillRestricted > 0 || with.late > 15*time.Second {
					t.Errorf("%d members are still restricted", with.StillRestricted)
				}
				if with.follow < .4*with.watch-.01 {
					t.Error("those who follow the cluster are crowded out")
				}
			})
		}
	}
}

// mixture is the result of a fleet of which a part may be in shadow mode.
type mixture struct {
	Result
	recovery      float64       // like Result.Recovery, for the members that follow the cluster
	follow, watch float64       // share of the calls in the fault that succeeded, of these members and of the others
	restricted    time.Duration // the longest time for which the advice restricted something without a break
	late          time.Duration // how long the endpoint stayed throttled after the service had recovered
}

// add adds one of n results to the mean; late is the longest.
func (m *mixture) add(x mixture, n int) {
	m.recovery += x.recovery / float64(n)
	m.follow += x.follow / float64(n)
	m.watch += x.watch / float64(n)
	m.late = max(m.late, x.late)
	m.StillRestricted += x.StillRestricted
}

// calls are the calls of some members so far.
type calls struct{ wanted, ok float64 }

func callsOf(members []*sim.Member) (n calls) {
	for _, m := range members {
		c, would := m.Counted(0, 0), m.Tally(0, 0)
		n.wanted += float64(c.Demand)
		n.ok += float64(c.OK + would.WouldRefuse.OK + would.WouldSuppress.OK)
	}
	return n
}

func (n calls) since(was calls) float64 { return (n.ok - was.ok) / max(n.wanted-was.wanted, 1) }

// mixed runs a scenario with 12 members. If muted, those in shadow mode report nothing.
func mixed(s Scenario, shadow int, muted bool, seed uint64) (x mixture) {
	const every = time.Second / 4
	var follow, watch []calls // from the onset on
	throttled := 0            // number of samples when the endpoint was last throttled
	s.begin = func(r *run) {
		if lies := sim.Lies(); muted {
			for _, m := range r.Members()[:shadow] {
				m.LieInReports(lies[len(lies)-1].Report)
			}
		}
		var restricted time.Duration
		var look func()
		look = func() {
			follow, watch = append(follow, callsOf(r.Members()[shadow:])), append(watch, callsOf(r.Members()[:shadow]))
			if r.Service(0).Count.Throttled > 0 {
				throttled = len(follow)
			}
			restricted += every
			if r.Service(0).Count.RestrictedMembers == 0 {
				restricted = 0
			}
			x.restricted = max(x.restricted, restricted)
			r.at(every, look)
		}
		r.at(warmUp, look)
	}
	x.Result = s.Run(Params{N: 12, Shadow: shadow, Seed: seed, Strategy: sim.Murmuration(sim.Options{})})
	end := int(s.Lasts / every)
	x.follow, x.watch = follow[end].since(follow[0]), watch[end].since(watch[0])
	const period = int(5 * time.Second / every)
	x.recovery = math.Inf(1)
	for i := end; i+period < len(follow); i++ {
		if follow[i+period].since(follow[i]) >= .97 {
			x.recovery = (time.Duration(i-end) * every).Seconds()
			break
		}
	}
	if x.Recovery != nil {
		x.late = max(time.Duration(throttled-end)*every-time.Duration(*x.Recovery)*time.Second, 0)
	}
	return x
}
