package peers

import (
	"fmt"
	"hash/fnv"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/sim"
)

func env(endpoints int) sim.Env {
	return sim.Env{Endpoints: endpoints, Timeout: time.Second, Rand: rand.New(rand.NewPCG(1, 2))}
}

// try makes a first attempt that ends immediately. It reports whether a retry is allowed, but makes
// none.
func try(c sim.Client, now time.Duration, o sim.Outcome) bool {
	a := &sim.Attempt{N: 1}
	if !c.Admit(now, a) {
		return false
	}
	c.End(now, a, o, 0)
	if o == sim.OK {
		return false
	}
	_, again := c.Retry(now, a, o)
	return again
}

func times(n int, f func()) {
	for range n {
		f()
	}
}

// granted returns how many first attempts fail before a retry is denied.
func granted(t *testing.T, c sim.Client, now time.Duration, o sim.Outcome) int {
	t.Helper()
	for n := range 1000 {
		if !try(c, now, o) {
			return n
		}
	}
	t.Fatal("retries without end")
	return 0
}

// call makes a call whose attempts end with the given outcomes after took; the last outcome
// repeats. It returns the final outcome, the delays and the number of attempts.
func call(c sim.Client, now, took time.Duration, ends ...sim.Outcome) (last sim.Outcome, waits []time.Duration, sent int) {
	a := &sim.Attempt{N: 1}
	for {
		if !c.Admit(now, a) {
			return last, waits, sent
		}
		last = ends[min(sent, len(ends)-1)]
		sent++
		now += took
		c.End(now, a, last, took)
		if last == sim.OK {
			return last, waits, sent
		}
		wait, again := c.Retry(now, a, last)
		if !again {
			return last, waits, sent
		}
		waits = append(waits, wait)
		now += wait
		a.N++
		a.Endpoint = 0 // the preferred endpoint, as the simulator sets it
	}
}

func TestNames(t *testing.T) {
	want := []string{"no retries", "backoff", "grpc a6", "aws bucket", "finagle", "sre throttle", "gobreaker", "breaker 10s", "failsafe", "envoy outlier", "aimd", "vegas", "gradient2"}
	for i, s := range All() {
		if s.Name != want[i] || s.New == nil {
			t.Errorf("strategy %d is %q, want %q", i, s.Name, want[i])
		}
		if got, ok := ByName(s.Name); !ok || got.Name != s.Name {
			t.Errorf("ByName does not know %q", s.Name)
		}
	}
	if _, ok := ByName("hope"); ok || len(All()) != len(want) {
		t.Error("there are strategies that nobody asked for")
	}
}

// warm returns a client of which a few calls have succeeded.
func warm(s sim.Strategy, e sim.Env) sim.Client {
	c := s.New(sim.Start, e)
	times(30, func() { try(c, sim.Start, sim.OK) })
	return c
}

// TestRetriesOfOneCall counts the retries of a call whose attempts all fail.
func TestRetriesOfOneCall(t *testing.T) {
	retries := map[string]int{"no retries": 0, "sre throttle": 2} // The SRE book allows three attempts.
	for _, s := range All() {
		want, ok := retries[s.Name]
		if !ok {
			want = MaxRetries
		}
		for _, o := range []sim.Outcome{sim.Failed, sim.TimedOut} {
			_, waits, sent := call(warm(s, env(1)), sim.Start, time.Second, o)
			if len(waits) != want || sent != want+1 {
				t.Errorf("%s: %d retries and %d attempts of a call that %v, want %d retries", s.Name, len(waits), sent, o, want)
			}
		}
		if last, _, sent := call(warm(s, env(1)), sim.Start, 0, sim.Failed, sim.OK); s.Name != "no retries" && (last != sim.OK || sent != 2) {
			t.Errorf("%s: a failure and a success make %d attempts, the last %v", s.Name, sent, last)
		}
	}
}

// TestRetryTooLate checks that a retry after the caller's deadline is not sent and uses no budget.
func TestRetryTooLate(t *testing.T) {
	for _, name := range []string{"failsafe", "envoy outlier"} {
		s, _ := ByName(name)
		c := s.New(sim.Start, env(1))
		times(5, func() {
			a := &sim.Attempt{N: 1, Until: sim.Start + 1}
			c.Admit(sim.Start, a)
			c.End(sim.Start, a, sim.Failed, 0)
			c.Retry(sim.Start, a, sim.Failed)
		})
		if _, _, sent := call(c, sim.Start, 0, sim.Failed); sent != MaxRetries+1 {
			t.Errorf("%s: another call makes %d attempts", name, sent)
		}
	}
}

// TestWaits checks, over many calls of new clients, that the delay before each retry stays within
// its range and covers it.
func TestWaits(t *testing.T) {
	const ms = float64(time.Millisecond)
	for _, c := range []struct {
		name string
		want [][2]float64 // ms
	}{
		{"backoff", [][2]float64{{0, 50}, {0, 100}, {0, 200}}},
		{"grpc a6", [][2]float64{{80, 120}, {160, 240}, {320, 480}}},
		{"aws bucket", [][2]float64{{0, 2000}, {0, 4000}, {0, 8000}}},
		{"finagle", [][2]float64{{5, 5}, {5, 15}, {5, 45}}},
		{"sre throttle", [][2]float64{{0, 50}, {0, 100}}},
		{"gobreaker", [][2]float64{{0, 50}, {0, 100}, {0, 200}}},
		{"breaker 10s", [][2]float64{{0, 50}, {0, 100}, {0, 200}}},
		{"failsafe", [][2]float64{{50, 150}, {100, 300}, {200, 600}}},
		{"envoy outlier", [][2]float64{{0, 25}, {0, 50}, {0, 100}}},
		{"vegas", [][2]float64{{0, 50}, {0, 100}, {0, 200}}},
	} {
		s, _ := ByName(c.name)
		e := env(1)
		least, most := make([]float64, len(c.want)), make([]float64, len(c.want))
		for i := range least {
			least[i] = c.want[i][1]
		}
		for range 3000 {
			_, waits, _ := call(warm(s, e), sim.Start, 0, sim.Failed)
			for i, w := range waits {
				least[i], most[i] = min(least[i], float64(w)/ms), max(most[i], float64(w)/ms)
			}
		}
		for i, want := range c.want {
			slack := .1 * (want[1] - want[0])
			if least[i] < want[0] || most[i] > want[1] || least[i] > want[0]+slack || most[i] < want[1]-slack {
				t.Errorf("%s: waits before retry %d from %.2f to %.2f ms, want %v", c.name, i+1, least[i], most[i], want)
			}
		}
	}
}

// TestSameSeedSameHistory runs every client twice on the same random workload of
// calls that overlap.
func TestSameSeedSameHistory(t *testing.T) {
	for _, s := range All() {
		if a, b := history(s), history(s); a != b {
			t.Errorf("%s: two runs differ", s.Name)
		}
	}
}

func history(s sim.Strategy) uint64 {
	h := fnv.New64a()
	r := rand.New(rand.NewPCG(3, 4))
	c := s.New(sim.Start, env(2))
	now := sim.Start
	var flying, waiting []*sim.Attempt
	for range 20_000 {
		now += time.Duration(r.Int64N(int64(20 * time.Millisecond)))
		a := &sim.Attempt{N: 1}
		if n := len(waiting); n > 0 && r.IntN(2) == 0 {
			a, waiting = waiting[n-1], waiting[:n-1]
		}
		if sent := c.Admit(now, a); sent {
			flying = append(flying, a)
			fmt.Fprint(h, a.N, a.Endpoint)
		}
		for len(flying) > 0 && r.IntN(3) > 0 {
			i := r.IntN(len(flying))
			a, flying[i] = flying[i], flying[len(flying)-1]
			flying = flying[:len(flying)-1]
			o := sim.Outcome(r.IntN(3))
			c.End(now, a, o, 0)
			if o == sim.OK {
				continue
			}
			wait, again := c.Retry(now, a, o)
			fmt.Fprint(h, wait, again)
			if again {
				a.N++
				waiting = append(waiting, a)
			}
		}
	}
	return h.Sum64()
}

// TestAllocs checks that a successful call allocates nothing, and a failed one at most once.
func TestAllocs(t *testing.T) {
	for _, s := range All() {
		c := s.New(sim.Start, env(2))
		now := sim.Start
		a := &sim.Attempt{}
		run := func(ends ...sim.Outcome) func() {
			return func() {
				for i, o := range ends {
					*a = sim.Attempt{N: i + 1, State: a.State}
					now += time.Millisecond
					if !c.Admit(now, a) {
						return
					}
					c.End(now, a, o, 0)
					if o != sim.OK {
						c.Retry(now, a, o)
					}
				}
			}
		}
		if n := testing.AllocsPerRun(1000, run(sim.OK)); n != 0 {
			t.Errorf("%s: %v allocations a success", s.Name, n)
		}
		if n := testing.AllocsPerRun(1000, run(sim.Failed, sim.OK, sim.OK, sim.OK)); n > 1 {
			t.Errorf("%s: %v allocations a retry", s.Name, n)
		}
	}
}
