package sim_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/cluster/wire"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/sim"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

// fleet is a cluster without calls, in which one aggregator changes its verdict from time to time.
type fleet struct {
	nopWatch
	w        *sim.World
	seq      uint64
	received map[*sim.Member]time.Duration // when each member first received the latest verdict
}

func newFleet(seed uint64, n int, net sim.Network) *fleet {
	f := &fleet{}
	f.w = sim.New(sim.Config{
		Seed: seed, Members: n, Services: quiet(sim.ServerConfig{}), Strategy: sim.Murmuration(sim.Options{}), Network: net, Watch: f,
	})
	return f
}

func (f *fleet) Delivered(w *sim.World, m *sim.Member, data []byte) {
	msg, err := wire.Decode(data)
	if err != nil || msg.Verdicts == nil || msg.Verdicts.Origin.Seq != f.seq {
		return
	}
	if _, ok := f.received[m]; !ok {
		f.received[m] = w.Now()
	}
}

// broadcast makes the aggregator change its verdict. It returns how long the verdict took to reach
// each other member, in ascending order, leaving out those that it did not reach within some
// seconds.
func (f *fleet) broadcast(t *testing.T) (late []time.Duration) {
	t.Helper()
	agg := f.w.Aggregators(0)[0]
	f.seq++
	f.received = map[*sim.Member]time.Duration{}
	data, err := wire.AppendVerdicts(nil, &wire.Verdicts{
		Origin: wire.Origin{Member: agg.Name, Incarnation: 1, Seq: f.seq},
		Rows: []wire.VerdictRow{{
			Service: "svc", Endpoint: "a", Program: wire.ProgramOf(""), AdmitRatio: model.Ratio(1) << (f.seq % 15), // smaller changes are not broadcast
			Mode: inspect.RetryNone, State: wire.Throttled, Reporters: 5,
			Baseline: 3 * ms, SlowFrom: 30 * ms, Latency: 40 * ms, Window: 500 * ms, Demand: 800_000, Failures: 40, Outcomes: 50,
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	at := f.w.Now()
	f.w.Broadcast(agg, "steward/svc/a", data)
	f.w.Run(4 * time.Second)
	delete(f.received, agg)
	for _, when := range f.received {
		late = append(late, when-at)
	}
	slices.Sort(late)
	return late
}

func median(l []time.Duration) time.Duration {
	slices.Sort(l)
	return l[len(l)/2]
}

// disseminated returns how long gossip takes to reach the last of n members. It is the formula of
// an epidemic in which each informed member infects some others in each interval: 0.144 ln N s for
// memberlist's defaults of 200 ms and 3 nodes, and 0.062 ln N s for the library's settings of 100
// ms and 4 nodes. On real sockets the last of 100 members was reached after 576 ms and 281 ms,
// respectively.
func disseminated(n int) time.Duration {
	return time.Duration(.1 / math.Log(1+4) * math.Log(float64(n)) * float64(time.Second))
}

// TestDissemination checks that an aggregator's new verdict reaches half, 99 % and all of the
// members in about the time that memberlist takes with the library's settings, as measured on real
// sockets.
func TestDissemination(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		n, casts         int
		half, most, last time.Duration // measured on real sockets; 0: not measured
	}{
		{10, 41, 78 * ms, 87 * ms, 104 * ms},
		{30, 41, 82 * ms, 151 * ms, 190 * ms},
		{60, 41, 157 * ms, 249 * ms, 265 * ms},
		{100, 41, 117 * ms, 242 * ms, 281 * ms},
		{1000, 7, 0, 0, 0},
	} {
		t.Run(fmt.Sprint(c.n), func(t *testing.T) {
			if c.n > 100 && brief() {
				t.Skip("millions of messages")
			}
			t.Parallel()
			f := newFleet(1, c.n, sim.Network{})
			rng := rand.New(rand.NewPCG(1, 1))
			var half, most, last []time.Duration
			for range c.casts {
				f.w.Run(time.Duration(rng.Int64N(int64(time.Second))))
				late := f.broadcast(t)
				half = append(half, late[len(late)/2])
				most = append(most, late[len(late)*99/100-1])
				last = append(last, late[len(late)-1])
			}
			formula := disseminated(c.n)
			t.Logf("%d members: half after %v, 99 %% after %v, all after %v (medians; at worst %v); measured %v, %v, %v; by the formula %v",
				c.n, median(half), median(most), median(last), slices.Max(last), c.half, c.most, c.last, formula)
			for _, x := range []struct {
				what      string
				got, want time.Duration
			}{
				{"half, as measured", median(half), c.half}, {"99 %, as measured", median(most), c.most},
				{"all, as measured", median(last), c.last}, {"all, by the formula", median(last), formula},
			} {
				if r := x.got.Seconds() / x.want.Seconds(); x.want > 0 && (r > 2 || r < .5) {
					t.Errorf("%d members, %s: %v, want %v within a factor of two", c.n, x.what, x.got, x.want)
				}
			}
		})
	}
}

// TestMissed checks how many members gossip misses. If each member sends a message r times, that
// is N exp(-r (1 - loss)) of N members, as long as those are few.
//
// If they are many, the formula needs two corrections. Members that miss a message do not pass it
// on, so the share x that misses it solves x = exp(-r (1 - loss) (1 - x)). And with the same
// probability x the message does not get beyond the first members, and nearly all miss it.
func TestMissed(t *testing.T) {
	testenv.SlowOnly(t, "checks the simulator itself, with millions of events")
	if testenv.RaceDetector {
		t.Skip("millions of events")
	}
	t.Parallel()
	for _, c := range []struct {
		n     int
		loss  float64
		casts int
	}{{60, 0, 300}, {90, .1, 300}, {100, .5, 300}, {100, .7, 200}, {300, .6, 100}} {
		t.Run(fmt.Sprintf("%d members, loss %.1f", c.n, c.loss), func(t *testing.T) {
			t.Parallel()
			f := newFleet(2, c.n, sim.Network{Loss: c.loss})
			missed, stuck := 0., 0.
			for range c.casts {
				late := f.broadcast(t)
				if len(late) < c.n/2 {
					stuck++
					continue
				}
				missed += float64(c.n - 1 - len(late))
			}
			missed /= float64(c.casts) - stuck
			stuck /= float64(c.casts)
			r := 3 * math.Ceil(math.Log10(float64(c.n+1))) * (1 - c.loss)
			x := math.Exp(-r)
			formula := float64(c.n) * x
			for range 100 {
				x = math.Exp(-r * (1 - x))
			}
			t.Logf("missed %.2f on average, want %.2f (the short formula: %.2f); %.3f of the broadcasts die out, want %.3f", missed, float64(c.n)*x, formula, stuck, x)
			if want := float64(c.n) * x; missed < want/2 || missed > 1.5*want {
				t.Errorf("%.2f missed, want %.2f", missed, want)
			}
			if math.Abs(stuck-x) > .01+3*math.Sqrt(x/float64(c.casts)) {
				t.Errorf("%.3f of the broadcasts die out, want %.3f", stuck, x)
			}
		})
	}
}

// membershipWatch records when each member gets a new list of members.
type membershipWatch struct {
	nopWatch
	changedAt map[*sim.Member]time.Duration
}

func (n *membershipWatch) MembersChanged(w *sim.World, m *sim.Member) { n.changedAt[m] = w.Now() }

// TestMembership checks how long members take to notice a change of the membership. For a crash,
// it is about as long as with memberlist, measured in virtual time (for 1,000 members: estimated).
// For a start, it is half to twice the time in which as many members that start together find each
// other on real sockets; small clusters may take up to half a second. For a departure, it is as
// long as for any news.
func TestMembership(t *testing.T) {
	t.Parallel()
	crash := func(w *sim.World) { w.Crash(w.Members()[3]) }
	start := func(w *sim.World) { w.Join() }
	leave := func(w *sim.World) { w.Leave(w.Members()[3]) }
	for _, c := range []struct {
		n                   int
		what                string
		do                  func(*sim.World)
		first, last         time.Duration // measured
		notBefore, notAfter time.Duration // limits for the last member
	}{
		{30, "a crash", crash, 7500 * ms, 7600 * ms, 6 * time.Second, 10 * time.Second},
		{50, "a crash", crash, 8500 * ms, 8700 * ms, 7 * time.Second, 11 * time.Second},
		{100, "a crash", crash, 9100 * ms, 9500 * ms, 8 * time.Second, 12 * time.Second},
		{300, "a crash", crash, 11100 * ms, 11600 * ms, 9 * time.Second, 14 * time.Second},
		{1000, "a crash", crash, 12 * time.Second, 15 * time.Second, 11 * time.Second, 18 * time.Second},
		{10, "a start", start, 0, 90 * ms, 45 * ms, 500 * ms},
		{30, "a start", start, 0, 190 * ms, 95 * ms, 600 * ms},
		{100, "a start", start, 0, 970 * ms, 485 * ms, 1940 * ms},
		{100, "a departure", leave, 0, disseminated(100), disseminated(100) / 2, 5 * disseminated(100) / 2},
	} {
		var firsts, lasts []time.Duration
		for seed := range uint64(15) {
			first, last := noticed(t, seed, c.n, c.do)
			firsts, lasts = append(firsts, first), append(lasts, last)
			if c.n > 100 || brief() {
				break
			}
		}
		first, last := median(firsts), median(lasts)
		t.Logf("%d members, %s: the first notices after %v, the last after %v; measured %v and %v", c.n, c.what, first, last, c.first, c.last)
		if r := first.Seconds() / c.first.Seconds(); c.first > 0 && (r > 1.25 || r < .8) || last < c.notBefore || last > c.notAfter {
			t.Errorf("%d members: %s is noticed after %v to %v, want about %v to %v", c.n, c.what, first, last, c.first, c.last)
		}
	}
}

// TestSplitIsNoticed checks that the sides of a partition take as long to declare each other dead
// as with memberlist, measured in virtual time.
func TestSplitIsNoticed(t *testing.T) {
	testenv.SlowOnly(t, "checks the simulator itself, with millions of events")
	t.Parallel()
	for _, c := range []struct {
		n               int
		large, largeEnd float64 // measured seconds until the larger side has declared half, and all, of the others dead
		small, smallEnd float64 // the same for the smaller side
	}{
		{16, 8.6, 13, 16, 36},
		{60, 10.2, 20, 17.5, 42},
	} {
		var half, end [2][]time.Duration
		for seed := range uint64(9) {
			w := sim.New(sim.Config{Seed: seed, Members: c.n, Services: quiet(sim.ServerConfig{}), Strategy: sim.Murmuration(sim.Options{})})
			far := func(m *sim.Member) bool { return m.Index%5 >= 3 }
			w.Split(far, false)
			for side := range 2 {
				half[side], end[side] = append(half[side], 0), append(end[side], 0)
			}
			for began := w.Now(); w.Now()-began < time.Minute; w.Run(250 * ms) {
				var others, left [2]int
				for _, m := range w.Live() {
					side := 0
					if far(m) {
						side = 1
					}
					for _, other := range w.Live() {
						if far(other) == far(m) {
							continue
						}
						others[side]++
						if slices.Contains(m.Peers(), other.Name) {
							left[side]++
						}
					}
				}
				for side := range 2 {
					if at := &half[side][seed]; *at == 0 && 2*left[side] <= others[side] {
						*at = w.Now() - began
					}
					if at := &end[side][seed]; *at == 0 && left[side] == 0 {
						*at = w.Now() - began
					}
				}
			}
		}
		for side, want := range [][2]float64{{c.large, c.largeEnd}, {c.small, c.smallEnd}} {
			got := [2]float64{median(half[side]).Seconds(), median(end[side]).Seconds()}
			t.Logf("%d members, side %d: half of the others are given up after %.1f s, all after %.1f; measured %v", c.n, side, got[0], got[1], want)
			for i := range got {
				if got[i] < .7*want[i] || got[i] > 1.4*want[i] {
					t.Errorf("%d members, side %d: %.1f s, measured %.1f", c.n, side, got[i], want[i])
				}
			}
		}
	}
}

// noticed returns how long after do the first and the last member get a new list of members.
func noticed(t *testing.T, seed uint64, n int, do func(*sim.World)) (first, last time.Duration) {
	t.Helper()
	x := &membershipWatch{changedAt: map[*sim.Member]time.Duration{}}
	w := sim.New(sim.Config{Seed: seed, Members: n, Services: quiet(sim.ServerConfig{}), Strategy: sim.Murmuration(sim.Options{}), Watch: x})
	w.Run(time.Second)
	was := w.Now()
	do(w)
	clear(x.changedAt) // a member that starts gets its list at once, which does not count
	w.Run(20 * time.Second)
	first = time.Hour
	for _, m := range w.Members()[:n] {
		at, ok := x.changedAt[m]
		if !ok && m.Alive() {
			t.Fatalf("%d members: %s has not got a new list", n, m.Name)
		}
		if ok {
			first, last = min(first, at-was), max(last, at-was)
		}
	}
	return first, last
}
