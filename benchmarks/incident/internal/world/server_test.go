package world

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// plan returns a scenario with a server of 100 requests per second and the onset at 1 s.
func plan(t *testing.T, id string) *Plan {
	t.Helper()
	l, err := Find(id)
	if err != nil {
		t.Fatal(err)
	}
	return &Plan{Scenario: l[0], Members: 10, Capacity: 100, Load: .8, Onset: sec, Seed: 1}
}

func at(seconds float64) time.Duration { return time.Duration(seconds * float64(sec)) }

func near(a, b time.Duration) bool { return (a - b).Abs() < time.Millisecond }

// TestWork checks that a request's service time follows the current capacity, and that requests
// queue.
func TestWork(t *testing.T) {
	for _, x := range []struct {
		scenario string
		arrive   []float64
		done     []float64
	}{
		{"S1", []float64{0, 0, 0, .5}, []float64{.01, .02, .03, .51}},
		{"S1", []float64{.995, 2, 6}, []float64{11.005, 11.015, 11.025}}, // stalls from 1 to 11 s
		{"S3", []float64{2, 2, 10.995}, []float64{2.02, 2.04, 11.0075}},
		{"S6", []float64{6, 6}, []float64{6 + .01/.3, 6 + .02/.3}},
		{"S1-pauses", []float64{1.1, 3, 4.395}, []float64{1.41, 3.01, 4.41}},   // pauses for 0.4 s at 1 s and 4 s
		{"S15", []float64{.5, 2, 30}, []float64{.51, 2 + .01/.3, 30 + .01/.3}}, // no success has refilled the cache
	} {
		s := NewServer(plan(t, x.scenario), 0)
		for i, a := range x.arrive {
			done, err := s.Enqueue(at(a))
			if err != nil || !near(done, at(x.done[i])) {
				t.Errorf("%s: what arrives at %v is done at %v (%v), want %v", x.scenario, a, done, err, x.done[i])
			}
		}
		if len(s.Arrived()) != len(x.arrive) {
			t.Errorf("%s: %d arrivals noted", x.scenario, len(s.Arrived()))
		}
	}
}

// TestCacheFills checks that only successes after the loss of the cache refill it.
func TestCacheFills(t *testing.T) {
	s := NewServer(plan(t, "S15"), 0)
	s.recordSuccess()
	if got := s.stateAt(at(2)).Share; got != .3 {
		t.Errorf("the server has %v of its capacity at first", got)
	}
	s.Begin(time.Now().Add(-2 * sec))
	for range 250 { // half of its capacity for 5 s
		s.recordSuccess()
	}
	if got := s.stateAt(at(2)).Share; got < .649 || got > .651 {
		t.Errorf("with half of the cache it has %v of its capacity", got)
	}
	for range 300 {
		s.recordSuccess()
	}
	if before, full := s.stateAt(at(.5)).Share, s.stateAt(at(60)).Share; before != 1 || full != 1 {
		t.Errorf("it has %v of its capacity before and %v when the cache is full", before, full)
	}
}

// TestAbandonedWorkIsDone checks that after a stall the server processes its whole backlog, even if
// the clients have given up.
func TestAbandonedWorkIsDone(t *testing.T) {
	s := NewServer(plan(t, "S1"), 0)
	for i := range 800 { // 80 per second for 10 s
		_, _ = s.Enqueue(at(1 + float64(i)/80))
	}
	if done, _ := s.Enqueue(at(11)); !near(done, at(11+8.01)) {
		t.Errorf("the backlog is done at %v", done)
	}
}

func TestFates(t *testing.T) {
	fates := func(id string, zone int) (ok, refused, failed, lost int) {
		s := NewServer(plan(t, id), zone)
		for i := range 1000 {
			_, err := s.Enqueue(at(1.5 + float64(i)/100))
			switch {
			case errors.Is(err, testbed.ErrRefused):
				refused++
			case errors.Is(err, testbed.ErrBug):
				failed++
			case errors.Is(err, testbed.ErrDropped):
				lost++
			default:
				ok++
			}
		}
		return ok, refused, failed, lost
	}
	within := func(n, want int) bool { return n > want-60 && n < want+60 }
	if ok, refused, _, _ := fates("S2", 0); refused < 940 || ok+refused != 1000 { // The server is back at 11 s.
		t.Errorf("S2 refuses %d", refused)
	}
	if _, _, failed, _ := fates("S4-30", 0); !within(failed, 285) {
		t.Errorf("S4-30 fails %d", failed)
	}
	if _, refused, _, _ := fates("S4-60u", 0); !within(refused, 570) {
		t.Errorf("S4-60u refuses %d", refused)
	}
	if _, _, _, lost := fates("S4-60b", 0); !within(lost, 570) {
		t.Errorf("S4-60b loses %d", lost)
	}
	if ok, _, _, _ := fates("F1b", 1); ok != 1000 {
		t.Errorf("zone B takes %d while A is a hole", ok)
	}
}

// TestShortQueue checks that a short queue rejects requests that would wait more than 100 ms.
func TestShortQueue(t *testing.T) {
	s := NewServer(plan(t, "S3r"), 0)
	taken := 0
	for range 100 {
		if _, err := s.Enqueue(0); err == nil {
			taken++
		}
	}
	if taken != 11 { // One is in progress.
		t.Errorf("%d are taken", taken)
	}
	if _, err := s.Enqueue(at(.2)); err != nil {
		t.Error("refused although nothing waits")
	}
}

// TestArrivals checks that the seed determines the traffic, and that its rate is as configured.
func TestArrivals(t *testing.T) {
	p := plan(t, "S11")
	p.Capacity, p.Members = 1000, 4
	before, during := 0, 0
	for m := range p.Members {
		l := p.Arrivals(m)
		if !slices.Equal(l, p.Arrivals(m)) || !slices.IsSorted(l) {
			t.Fatal("the same seed gives other traffic")
		}
		for _, d := range l {
			switch {
			case d < p.Onset:
				before++
			case d < p.End():
				during++
			}
		}
	}
	if before < 700 || before > 900 || during < 17500 || during > 18500 {
		t.Errorf("%d calls in a second at 800/s, %d in 12 s at 1500/s", before, during)
	}
	other := *p
	other.Seed = 2
	if slices.Equal(p.Arrivals(0), other.Arrivals(0)) || slices.Equal(p.Arrivals(0), p.Arrivals(1)) {
		t.Error("other seeds or members have the same traffic")
	}
}

// TestBacklog checks that users make ten seconds' worth of extra calls after the fault.
func TestBacklog(t *testing.T) {
	p := plan(t, "S1-backlog")
	p.Capacity, p.Members = 1000, 1
	l := p.Arrivals(0)
	first, _ := slices.BinarySearch(l, p.End())
	if n := len(l) - first; n < 39000 || n > 41000 || p.Demand(0, p.End()) != 1600 || p.Demand(0, p.End()+20*sec) != 800 {
		t.Errorf("%d calls after the fault at 800/s, and the demand goes from %v to %v", n, p.Demand(0, p.End()), p.Demand(0, p.End()+20*sec))
	}
}

// TestReloads checks that half of the failed calls are repeated each time.
func TestReloads(t *testing.T) {
	p, back := plan(t, "S1-reload"), [3]int{}
	for n := range 1024 {
		for i := range min(p.Reloads(n), len(back)) {
			back[i]++
		}
	}
	if back != [3]int{512, 256, 128} || plan(t, "S1").Reloads(1) != 0 {
		t.Errorf("of 1024 calls that fail again and again %v come back", back)
	}
}

// TestZones checks that demand and capacity are divided as in the simulator.
func TestZones(t *testing.T) {
	p := plan(t, "F1r")
	p.Capacity, p.Members = 1000, 30
	demand := [2]float64{}
	for m := range p.Members {
		demand[p.ZoneOf(m)] += p.Demand(m, 0)
	}
	if p.CapacityOf(0) != 600 || p.CapacityOf(1) != 400 || !near(at(demand[0]), at(480)) || !near(at(demand[1]), at(200)) {
		t.Errorf("capacity %v and %v, demand %v", p.CapacityOf(0), p.CapacityOf(1), demand)
	}
	if p.CapacityAt(0, at(2)) != 0 || p.CapacityAt(1, at(2)) != 400 || p.CapacityAt(0, p.End()) != 600 {
		t.Error("the capacity does not follow the fault")
	}
}

// TestScenarios checks that names are unique, that all unknown names are reported, and that scaling
// keeps a scenario's shape.
func TestScenarios(t *testing.T) {
	seen := map[string]bool{}
	for _, s := range slices.Concat(All, Pods) {
		if seen[s.ID] {
			t.Errorf("there are two %s", s.ID)
		}
		seen[s.ID] = true
		half := s.Scaled(.5)
		for f := range 20 {
			d := s.Fault * time.Duration(f) / 20
			if a, b := s.At(0, d), half.At(0, d/2); a.Down() != b.Down() || a.Share-b.Share > 1e-6 {
				t.Errorf("%s is %+v at %v, and scaled %+v", s.ID, a, d, b)
			}
		}
		if s.At(0, -1) != healthy || s.At(0, s.Fault) != healthy {
			t.Errorf("%s is not well outside of its fault", s.ID)
		}
	}
	if _, err := Find("S1,S98,S99"); err == nil || err.Error() != "there is no scenario S98, S99; see -list" {
		t.Errorf("the error is %v", err)
	}
}
