package outlier_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/balancer/outlier"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

const (
	tick = 250 * time.Millisecond
	long = .12 // seconds above which a response is slow
)

// pod is an endpoint of a fleet.
type pod struct {
	fails   float64 // share of its attempts that fail at once
	hangs   bool
	latency float64 // default 20 ms
	waiting float64
	polls   float64 // long polls and the like, which are in flight all the time
	serves  float64 // capacity in calls per second, above which calls queue; 0 means unlimited
	told    float64 // configured capacity
	dimmed  bool
}

// fleet calls its pods like members that follow a Detector.
type fleet struct {
	t      outlier.Detector
	now    time.Duration
	rate   float64 // first attempts a second
	pods   []pod
	got    []float64 // first attempts at each pod since the last call of count
	random *rand.Rand
}

func newFleet(n int, rate float64) *fleet {
	return &fleet{rate: rate, pods: make([]pod, n), got: make([]float64, n), random: rand.New(rand.NewPCG(1, 2))}
}

func name(i int) string { return fmt.Sprintf("pod-%03d", i) }

func (f *fleet) avoids(i int) float64 {
	a, _ := f.t.Ejection(name(i))
	return a.Float()
}

// run lets the fleet make calls for a while.
func (f *fleet) run(d time.Duration) {
	for end := f.now + d; f.now < end; {
		f.now += tick
		f.step()
	}
}

func (f *fleet) step() {
	seen := make([]outlier.Endpoint, len(f.pods))
	for range f.calls() {
		i := f.random.IntN(len(f.pods))
		if f.random.Float64() < f.avoids(i) {
			for i = f.random.IntN(len(f.pods)); f.avoids(i) > 0; i = f.random.IntN(len(f.pods)) {
			}
		}
		f.got[i]++
		p, e := &f.pods[i], &seen[i]
		e.FirstAttempts++
		switch {
		case p.hangs, p.serves > 0:
			p.waiting++
		case f.random.Float64() < p.fails:
			e.Failed++
		default:
			e.OK++
			if max(p.latency, .02)*f.random.ExpFloat64() > long {
				e.SlowOK++
			}
		}
	}
	for i := range seen {
		p, e := &f.pods[i], &seen[i]
		switch {
		case p.hangs:
		case p.serves > 0:
			e.OK = min(math.Floor(p.serves*tick.Seconds()), p.waiting)
			if (p.waiting-e.OK/2+.5)/p.serves > long {
				e.SlowOK = e.OK
			}
			p.waiting -= e.OK
		default:
			p.waiting = math.Floor(e.FirstAttempts / tick.Seconds() * p.latency)
		}
		e.Name, e.InFlight, e.Capacity, e.Throttled = name(i), p.waiting+p.polls, p.told, p.dimmed
	}
	f.t.Step(f.now, seen)
}

// calls returns how many calls there are in a tick.
func (f *fleet) calls() int {
	n := f.rate * tick.Seconds()
	if f.random.Float64() < n-float64(int(n)) {
		n++
	}
	return int(n)
}

// count returns how many first attempts a pod has got since the last call.
func (f *fleet) count(i int) float64 {
	n := f.got[i]
	clear(f.got)
	return n
}

func TestOneBadPodIsEjected(t *testing.T) {
	for _, tc := range []struct {
		name  string
		goes  func(*pod)
		fault inspect.Fault
		known time.Duration // for all rates
	}{
		{"refuses", func(p *pod) { p.fails = 1 }, inspect.FaultFails, 750 * time.Millisecond},
		{"hangs", func(p *pod) { p.hangs = true }, inspect.FaultHangs, 750 * time.Millisecond},
		{"fails half", func(p *pod) { p.fails = .5 }, inspect.FaultFails, 1500 * time.Millisecond},
		{"serves a tenth of its calls", func(p *pod) { p.serves = 3 }, inspect.FaultHangs, 4 * time.Second},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFleet(10, 300)
			f.run(time.Minute)
			for i := range f.pods {
				if f.avoids(i) > 0 {
					t.Errorf("pod %d is avoided before anything happens", i)
				}
			}
			tc.goes(&f.pods[3])
			f.run(tc.known)
			if _, fault := f.t.Ejection(name(3)); fault != tc.fault {
				t.Errorf("after %v the fault is %v, want %v", tc.known, fault, tc.fault)
			}
			f.run(5 * time.Second) // until the siblings take all of its calls
			f.count(3)
			f.run(time.Minute)
			if n := f.count(3); n < 12 || n > 50 {
				t.Errorf("it gets %.0f attempts in a minute, want about 30", n)
			}
			f.pods[3] = pod{}
			f.run(20 * time.Second)
			if a := f.avoids(3); a > 0 {
				t.Errorf("20 s after it is well again, %.3f of its calls avoid it", a)
			}
			for i := range f.pods {
				if f.avoids(i) > 0 {
					t.Errorf("pod %d is avoided at the end", i)
				}
			}
		})
	}
}

// TestLowTraffic checks that a bad pod of a rarely called service is found after a few calls.
func TestLowTraffic(t *testing.T) {
	f := newFleet(5, 5)
	f.run(time.Minute)
	f.pods[0].fails = 1
	f.run(10 * time.Second)
	if f.avoids(0) == 0 {
		t.Error("after 10 s and about ten failures it is not avoided")
	}
	f.pods[0].fails = 0
	f.run(3 * time.Minute)
	if f.avoids(0) > 0 {
		t.Error("it is still avoided 3 min after it is well again")
	}
}

func TestSharedFaultsEjectNothing(t *testing.T) {
	for _, tc := range []struct {
		name string
		goes func(*pod)
	}{
		{"all fail half", func(p *pod) { p.fails = .5 }},
		{"all fail", func(p *pod) { p.fails = 1 }},
		{"all hang", func(p *pod) { p.hangs = true }},
		{"all are slow", func(p *pod) { p.latency = 1 }},
		{"all are dimmed", func(p *pod) { p.dimmed, p.latency = true, 1 }},
	} {
		t.Run(tc.name, func(t *testing.T) {
			f := newFleet(10, 300)
			f.run(time.Minute)
			for i := range f.pods {
				tc.goes(&f.pods[i])
			}
			for range 100 {
				f.run(tick)
				for i := range f.pods {
					if a := f.avoids(i); a > 0 {
						t.Fatalf("%v after the onset, %.2f of its calls avoid pod %d", f.now-time.Minute, a, i)
					}
				}
			}
		})
	}
}

// TestHeadroom checks that the siblings get no more than their spare capacity.
func TestHeadroom(t *testing.T) {
	load := func(told float64, change func(*fleet)) float64 {
		f := newFleet(10, 300)
		for i := range f.pods {
			f.pods[i].told = told
		}
		f.run(time.Minute)
		for i := range 4 {
			f.pods[i].fails = 1
		}
		f.run(10 * time.Second)
		change(f)
		f.run(5 * time.Second)
		f.count(9)
		f.run(20 * time.Second)
		return f.count(9) / 20
	}
	nothing := func(*fleet) {}
	if n := load(0, nothing); n < 45 {
		t.Errorf("with four of ten pods down, one of the others gets %.0f calls a second, want about 50", n)
	}
	if n := load(40, nothing); n > 41 {
		t.Errorf("a pod that can take 40 calls a second gets %.0f", n)
	}
	if n := load(0, func(f *fleet) { f.pods[8].dimmed = true }); n > 36 {
		t.Errorf("while a sibling is overloaded, a pod gets %.0f calls a second, want about 30", n)
	}
}

// TestHeadroomIsBoundedByNeed checks that a long ejection does not raise the headroom far above the
// traffic that the siblings have really handled.
func TestHeadroomIsBoundedByNeed(t *testing.T) {
	bad := func() *fleet {
		f := newFleet(10, 300)
		f.run(time.Minute)
		f.pods[0].fails = 1
		f.run(10 * time.Minute)
		return f
	}
	f := bad()
	for i := range 3 {
		f.pods[1+i].fails = 1
	}
	f.run(time.Second)
	clear(f.got)
	f.run(time.Second)
	others := 0.
	for _, n := range f.got[4:] {
		others += n
	}
	if others > 265 {
		t.Errorf("when three more of ten pods fail, the others get %.0f of 300 calls a second at once, want about 240", others)
	}
	f = bad()
	f.pods[9].dimmed = true
	f.run(3 * time.Second)
	if a := f.avoids(0); a > .5 {
		t.Errorf("3 s after a sibling is overloaded, %.2f of the calls still avoid the bad pod", a)
	}
}

// TestScale checks that the share of the calls that belongs to an ejected pod follows the number of
// pods.
func TestScale(t *testing.T) {
	f := newFleet(2, 300)
	f.run(time.Minute)
	f.pods[0].fails = 1
	f.run(time.Minute)
	f.pods, f.got = append(f.pods, make([]pod, 8)...), make([]float64, 10)
	f.run(time.Minute)
	f.pods[5].fails = 1
	f.run(5 * time.Second)
	if f.avoids(0) == 0 || f.avoids(5) == 0 {
		t.Errorf("of ten pods, eight of which are new, two are bad; %.2f and %.2f of their calls avoid them", f.avoids(0), f.avoids(5))
	}
	f.pods, f.got = f.pods[:2], f.got[:2]
	f.run(time.Minute)
	f.count(0)
	f.run(time.Minute)
	if n := f.count(0); n > 90 {
		t.Errorf("with two pods left, the bad one gets %.0f attempts in a minute, want about 60", n)
	}
}

// TestOneOfThree checks that all calls of one of three pods go to the others as soon as it is known
// to fail, and that fewer do if another pod is unhealthy too.
func TestOneOfThree(t *testing.T) {
	for strained, want := range map[bool]float64{false: .9, true: 0} {
		f := newFleet(3, 30)
		f.run(20 * time.Second)
		f.pods[0].fails, f.pods[1].dimmed = 1, strained
		for range 12 {
			if f.run(tick); f.avoids(0) > 0 {
				break
			}
		}
		if got := f.avoids(0); got < want || strained && got > 0 {
			t.Errorf("another one is in trouble: %v; %.2f of the calls avoid the pod", strained, got)
		}
	}
}

// TestOneOfTwo checks that the better of two pods takes over slowly, because its capacity is
// unknown.
func TestOneOfTwo(t *testing.T) {
	f := newFleet(2, 60)
	f.run(time.Minute)
	f.pods[0].fails = 1
	f.run(3 * time.Second)
	if a := f.avoids(0); a == 0 || a > .5 {
		t.Errorf("after 3 s %.2f of its calls avoid the bad one, want a part", a)
	}
	f.run(20 * time.Second)
	if a := f.avoids(0); a < .9 || f.avoids(1) > 0 {
		t.Errorf("after 23 s %.2f of its calls avoid the bad one, and %.2f the other", a, f.avoids(1))
	}
}

// TestLongPolls checks that pods with many long polls are not mistaken for hung ones when new pods
// without any start, and that a pod that does hang is still found.
func TestLongPolls(t *testing.T) {
	f := newFleet(1, 100)
	f.pods[0].polls = 100
	for _, more := range []int{1, 3} {
		f.run(time.Minute)
		f.pods, f.got = append(f.pods, make([]pod, more)...), make([]float64, len(f.pods)+more)
		for range 240 {
			f.run(tick)
			for i := range f.pods {
				if a, fault := f.t.Ejection(name(i)); a > 0 {
					t.Fatalf("with %d new pods, %.2f of its calls avoid pod %d, since it %v", more, a.Float(), i, fault)
				}
			}
		}
		f.pods[1].polls = 120
	}
	f.pods[0].hangs = true
	f.run(time.Second)
	if _, fault := f.t.Ejection(name(0)); fault != inspect.FaultHangs {
		t.Errorf("a second after it hangs, the fault is %v", fault)
	}
	f.run(time.Minute)
	f.pods[0].hangs = false
	f.run(30 * time.Second)
	if f.avoids(0) > 0 {
		t.Error("it is still avoided 30 s after it is well again")
	}
}

// TestPause checks that a pod that pauses occasionally, as for garbage collection, is soon
// tolerated.
func TestPause(t *testing.T) {
	f := newFleet(10, 300)
	for i := range 50 {
		f.run(3 * time.Second)
		f.pods[1].hangs = true
		f.run(2 * tick)
		f.pods[1].hangs = false
		f.run(tick)
		if i > 30 && f.avoids(1) > 0 {
			t.Fatalf("avoided after pause %d", i)
		}
	}
}

// TestBacklog checks that a pod is not ejected while it works off the backlog of a brief pause.
func TestBacklog(t *testing.T) {
	f := newFleet(10, 300)
	for i := range f.pods {
		f.pods[i].latency = .04
	}
	f.run(time.Minute)
	f.pods[1].serves, f.pods[1].waiting = 50, 16
	for range 8 {
		f.run(tick)
		if a, fault := f.t.Ejection(name(1)); a > 0 {
			t.Fatalf("%.2f of its calls avoid it, since it %v; %.0f wait", a.Float(), fault, f.pods[1].waiting)
		}
	}
}

// TestFirstReports checks that a pod is not ejected because the members' first reports contain only
// in-flight attempts.
func TestFirstReports(t *testing.T) {
	f := newFleet(10, 300)
	f.run(time.Minute)
	f.pods, f.got = append(f.pods, pod{hangs: true, waiting: 10}), make([]float64, 11)
	f.run(2 * tick)
	f.pods[10].hangs = false
	for range 20 {
		f.run(tick)
		if a, fault := f.t.Ejection(name(10)); a > 0 {
			t.Fatalf("%.2f of its calls avoid the new pod, since it %v", a.Float(), fault)
		}
	}
}

// TestStragglers checks that a process that calls each pod about once a second does not eject one
// for a single slow response.
func TestStragglers(t *testing.T) {
	const pods = 24
	random := rand.New(rand.NewPCG(1, 2))
	avoided := 0
	for range 20 {
		var own outlier.Local
		siblings := make([]outlier.Sibling, pods)
		for i := range siblings {
			siblings[i] = outlier.Sibling{Name: name(i), Stats: new(outlier.Stats)}
		}
		for now := tick; now < 2*time.Minute; now += tick {
			for range 5 {
				took := 5*time.Millisecond + time.Duration(random.ExpFloat64()*float64(5*time.Millisecond))
				if random.IntN(1000) == 0 {
					took = 500 * time.Millisecond
				}
				siblings[random.IntN(pods)].Stats.Add(model.Success, took)
			}
			own.Step(now, siblings)
			for _, s := range siblings {
				if s.Stats.EjectedShare() > 0 {
					avoided++
				}
			}
		}
	}
	if share := float64(avoided) / (20 * 480 * pods); share > .0005 {
		t.Errorf("well pods are avoided %.2f %% of the time", 100*share)
	}
}

// TestBounds checks the bounds that hold whatever the endpoints report.
func TestBounds(t *testing.T) {
	property.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(0, 12).Draw(t, "endpoints")
		var tier outlier.Detector
		now := time.Duration(0)
		for range rapid.IntRange(1, 60).Draw(t, "ticks") {
			now += time.Duration(rapid.IntRange(1, 2000).Draw(t, "ms")) * time.Millisecond
			var all []outlier.Endpoint
			for i := range n {
				if rapid.IntRange(0, 9).Draw(t, "gone") == 0 {
					continue
				}
				count := rapid.Float64Range(0, 1000)
				all = append(all, outlier.Endpoint{
					Name: name(i), FirstAttempts: count.Draw(t, "wanted"), OK: count.Draw(t, "ok"), Failed: count.Draw(t, "failed"), SlowOK: count.Draw(t, "long"),
					InFlight: count.Draw(t, "waiting"), Capacity: rapid.SampledFrom([]float64{0, 100}).Draw(t, "capacity"),
					Throttled: rapid.Bool().Draw(t, "dimmed"), HighLatency: rapid.Bool().Draw(t, "strained"),
				})
			}
			tier.Step(now, all)
			well := 0
			for i := range all {
				a, fault := tier.Ejection(all[i].Name)
				if a == model.AdmitAll || (a > 0) != (fault != inspect.FaultNone) {
					t.Fatalf("%s: %v for %v", all[i].Name, a, fault)
				}
				if a == 0 {
					well++
				}
			}
			if len(all) > 0 && well == 0 {
				t.Fatalf("all %d endpoints are avoided", len(all))
			}
		}
	})
}
