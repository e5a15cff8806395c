package healthcheck

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

const interval = 500 * time.Millisecond

var errDown = errors.New("down")

// fleet is a set of Machines whose reports take one tick. Its members are in the order of rank.
type fleet struct {
	now     time.Duration
	members []*member
	random  *rand.Rand
	loss    float64
	err     error       // the result of all checks
	checks  map[Key]int // in the last run
}

type member struct {
	Machine
	name         string
	in           Input
	out          Output
	err          error // replaces the result of its checks
	dead, cutOff bool  // the others still list it
}

func newFleet(n int) *fleet {
	f := &fleet{members: make([]*member, n), random: rand.New(rand.NewPCG(1, 2))}
	var names []string
	for i := range n {
		names = append(names, fmt.Sprint("m", i))
	}
	for i, name := range names {
		r := Rank("db", name, slices.Concat(names[:i], names[i+1:]))
		f.members[r.Self] = &member{name: name, in: Input{Endpoints: []Key{0}, Interval: interval, Timeout: time.Second, Ranking: r}}
	}
	return f
}

func (f *fleet) run(d time.Duration) {
	f.checks = map[Key]int{}
	live := slices.DeleteFunc(slices.Clone(f.members), func(m *member) bool { return m.dead })
	for end := f.now + d; f.now < end; f.now += Tick {
		for _, m := range live {
			m.out = m.Step(f.now, m.in)
			for _, key := range m.out.Start {
				f.checks[key]++
				m.Returned(Result{key, errors.Join(m.err, f.err)})
			}
		}
		for _, from := range live {
			if len(from.out.Report) == 0 || from.cutOff {
				continue
			}
			for _, to := range live {
				if !to.cutOff && f.random.Float64() >= f.loss {
					to.Deliver(f.now, &Report{From: from.name, Rows: from.out.Report})
				}
			}
		}
	}
}

// wantFailing checks how many live members find all their endpoints failing.
func (f *fleet) wantFailing(t *testing.T, want int) {
	t.Helper()
	n := 0
	for _, m := range f.members {
		if !m.dead && len(m.out.Failing) == len(m.in.Endpoints) {
			n++
		}
	}
	if n != want {
		t.Errorf("at %v the check fails for %d members, want %d", f.now, n, want)
	}
}

func TestHundredMembersCheckAsOftenAsThree(t *testing.T) {
	for _, n := range []int{1, 2, 3, 4, 100} {
		f := newFleet(n)
		if f.run(20 * interval); f.checks[0] != 20*min(n, checkers) {
			t.Errorf("%d members have made %d checks in 20 intervals", n, f.checks[0])
		}
		f.err = errDown
		f.run(2 * interval)
		f.wantFailing(t, n)
		f.err = nil
		f.run(2 * interval)
		f.wantFailing(t, 0)
	}
}

func TestOneResultChangesNothing(t *testing.T) {
	f := newFleet(5)
	for _, step := range []struct {
		err     error
		failing int
	}{{errDown, 0}, {nil, 0}, {errDown, 0}, {errDown, 5}, {nil, 5}, {errDown, 5}, {nil, 5}, {nil, 0}} {
		f.err = step.err
		f.run(interval)
		f.wantFailing(t, step.failing)
	}
}

func TestOneCheckerDecidesOnlyForItself(t *testing.T) {
	for _, n := range []int{2, 3, 10} {
		f := newFleet(n)
		f.members[0].err = errDown
		f.run(10 * time.Second)
		f.wantFailing(t, 1)
	}
}

func TestOthersTakeOver(t *testing.T) {
	f := newFleet(100)
	f.err = errDown
	f.run(2 * time.Second)
	f.members[0].dead, f.members[1].dead, f.members[2].err = true, true, errors.Join(ErrCannotRun, ErrRejected)
	for range 20 {
		if f.run(interval); f.checks[0] > 2*checkers || len(f.members[99].out.Failing) == 0 {
			t.Fatalf("at %v: %d checks in an interval, and %v fail", f.now, f.checks[0], f.members[99].out.Failing)
		}
	}
	f.wantFailing(t, 98)
	f.err = nil
	f.run(3 * interval)
	f.wantFailing(t, 0)
}

func TestCutOffMemberChecksForItself(t *testing.T) {
	f := newFleet(10)
	f.run(time.Second)
	f.members[9].cutOff, f.err = true, errDown
	f.run(10 * time.Second)
	f.wantFailing(t, 10)
	f.members[9].cutOff = false
	f.run(reportInterval + Tick)
	if f.run(interval); f.checks[0] != checkers {
		t.Errorf("%d checkers after the partition", f.checks[0])
	}
}

func TestEveryPodOfASubsetHasThreeCheckers(t *testing.T) {
	f, callers := newFleet(40), map[Key]int{}
	for _, m := range f.members {
		m.in.Endpoints = nil
		for _, pod := range f.random.Perm(60)[:8] {
			m.in.Endpoints = append(m.in.Endpoints, Key(pod))
			callers[Key(pod)]++
		}
	}
	f.run(4 * time.Second)
	f.err = errDown
	f.run(3 * interval)
	f.wantFailing(t, 40)
	for pod, n := range callers {
		if f.checks[pod] != 3*min(n, checkers) {
			t.Errorf("a pod with %d callers got %d checks in 3 intervals", n, f.checks[pod])
		}
	}
}

func TestLostReportsAddFewChecks(t *testing.T) {
	f := newFleet(100)
	f.loss = 0.05
	if f.run(100 * interval); f.checks[0] > 110*checkers {
		t.Errorf("%d checks in 100 intervals", f.checks[0])
	}
	f.err = errDown
	f.run(2 * interval)
	f.wantFailing(t, 100)
}

func TestEachMemberChecksItsLocalEndpoint(t *testing.T) {
	f := newFleet(8)
	for _, m := range f.members[:3] { // These report, as earlier releases do.
		m.err = errDown
	}
	for _, m := range f.members[3:] {
		m.in.Local = m.in.Endpoints
	}
	f.members[7].err = errDown
	f.run(time.Second)
	f.wantFailing(t, 4)
}

func TestOnlyASentCheckUsesUpTheInterval(t *testing.T) {
	for want, err := range map[int]error{10: ErrCannotRun, 2: errors.Join(ErrCannotRun, ErrRejected)} {
		f := newFleet(1)
		f.err = err
		f.run(time.Second)
		if f.checks[0] != want {
			t.Errorf("%v: %d checks, want %d", err, f.checks[0], want)
		}
	}
}
