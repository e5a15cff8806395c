package script_test

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/retry/budget"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/sim/script"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// nopWatch is a sim.Watch that does nothing.
type nopWatch struct{}

func (nopWatch) After(*sim.World)                                        {}
func (nopWatch) Sent(*sim.World, *sim.Member, int, *sim.Attempt)         {}
func (nopWatch) Delivered(*sim.World, *sim.Member, []byte)               {}
func (nopWatch) Published(*sim.World, *sim.Member, int, int, sim.Advice) {}
func (nopWatch) Decided(*sim.World, *sim.Member, *sim.Decision)          {}
func (nopWatch) Ticked(*sim.World, *sim.Member)                          {}
func (nopWatch) MembersChanged(*sim.World, *sim.Member)                  {}

// sent is an attempt that was sent. Refused attempts are missing, which shows in a comparison,
// since both worlds have the same arrivals.
type sent struct {
	at       time.Duration
	member   int
	n        int
	endpoint int
}

type attempts struct {
	nopWatch
	list []sent
	w    *sim.World
}

func (x *attempts) Sent(w *sim.World, m *sim.Member, _ int, a *sim.Attempt) {
	x.w = w
	x.list = append(x.list, sent{w.Now(), m.Index, a.N, a.Endpoint})
}

// TestIsolatedMembers checks G2: members that receive no messages make exactly the same decisions
// as standalone members under local rules. The test sets the budgets' burst, whose default depends
// on the cluster, and disables the base rate, which exists only in a cluster.
func TestIsolatedMembers(t *testing.T) {
	testenv.ThoroughOnly(t)
	decideAlike(t, budget.Rules{Burst: 5, BaseRate: -1}, 0, func(s script.Script) script.Script {
		s = slices.DeleteFunc(honest(s), func(l script.Line) bool { return l.Name == "network" })
		for i := range s {
			if s[i].Name == "members" {
				s[i].N = max(s[i].N, 3) // a member that knows no others follows its own verdict
			}
		}
		return slices.Insert(s, 0, script.Line{Name: "network", Net: sim.Network{Loss: 1}})
	})
}

// TestShadow checks that members in shadow mode make exactly the same decisions as members without
// a cluster, whatever the others advise.
func TestShadow(t *testing.T) { decideAlike(t, budget.Rules{}, math.MaxInt, honest) }

// decideAlike runs random histories, changed by edit, with and without a cluster, and compares
// every attempt. Members without a cluster are in shadow mode if the others are not, so that they
// go by local rules.
func decideAlike(t *testing.T, rules budget.Rules, shadow int, edit func(script.Script) script.Script) {
	testenv.ThoroughOnly(t)
	t.Helper()
	refused, retries, throttled := 0, 0, 0
	seeds := uint64(10)
	if testenv.Slow() {
		seeds = 30
	}
	for seed := uint64(1); seed <= seeds; seed++ {
		s := edit(script.Random(seed))
		var histories [2]attempts
		for i, alone := range []bool{false, true} {
			watching := shadow
			if alone {
				watching = math.MaxInt - shadow
			}
			o := script.Options{Strategy: sim.Murmuration(sim.Options{Standalone: alone, Rules: rules}), Watch: &histories[i], Shadow: watching}
			if _, err := script.Run(s, o); err != nil {
				t.Fatal(err)
			}
		}
		a, b := &histories[0], &histories[1]
		for i := range min(len(a.list), len(b.list)) {
			if a.list[i] != b.list[i] {
				t.Fatalf("seed %d: the %d-th attempt is %+v in the cluster, %+v without one:\n%v", seed, i, a.list[i], b.list[i], s)
			}
		}
		if len(a.list) != len(b.list) {
			t.Fatalf("seed %d: %d attempts in the cluster, %d without one:\n%v", seed, len(a.list), len(b.list), s)
		}
		if len(a.list) == 0 {
			continue
		}
		for i, service := range a.w.Services() {
			with, without := service.Count, b.w.Services()[i].Count
			throttled += with.Trips
			// What members were advised does not count: without a cluster there is no advice.
			with.LowestAdmitRatio, with.Trips, with.RetryLimits, with.Throttled, with.RestrictedMembers = 0, 0, 0, 0, 0
			if !reflect.DeepEqual(with, without) {
				t.Fatalf("seed %d: %+v in the cluster, %+v without one", seed, with, without)
			}
			refused, retries = refused+with.Refused, retries+with.Retries
		}
	}
	t.Log(fmt.Sprint(refused, " first attempts refused and ", retries, " retries made, by both alike; advised to dim ", throttled, " times"))
	if refused == 0 || retries == 0 {
		t.Error("nothing was refused, or nothing sent again: there was nothing to tell them apart")
	}
	if (throttled > 0) != (shadow > 0) {
		t.Errorf("members were advised to dim %d times", throttled)
	}
}

// honest removes all lies from a history, since they use the random numbers of faults and would
// change what happens to the servers. The network flips no bits, for the same reason.
func honest(s script.Script) script.Script {
	s = slices.DeleteFunc(slices.Clone(s), func(l script.Line) bool {
		return l.Name == "lie" || l.Name == "poison" || l.Name == "garble" || l.Name == "mend"
	})
	for i := range s {
		s[i].Net.Garble = 0
	}
	return s
}
