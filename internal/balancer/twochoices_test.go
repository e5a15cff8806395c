package balancer

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// fleet is a View of endpoints with calls in flight.
type fleet struct {
	known
	ends [][]float64 // when the calls in flight at each endpoint end, the next one first
	now  float64
}

func (f *fleet) InFlight(i int) int {
	for len(f.ends[i]) > 0 && f.ends[i][0] <= f.now {
		f.ends[i] = f.ends[i][1:]
	}
	return len(f.ends[i])
}

// shares makes calls at random times, and returns the share of them that each endpoint gets. If all
// have a latency of 1, each has busy calls in flight on average.
func shares(weights, latency []float64, busy float64) []float64 {
	const calls = 400_000
	random := rand.New(rand.NewPCG(1, 2))
	places := tier(len(weights), 0)
	for i, w := range weights {
		places[i].Weight = w
	}
	table := NewTable("", places)
	f := &fleet{known: known{rand: random.Float64}, ends: make([][]float64, len(weights))}
	got := make([]float64, len(weights))
	for range calls {
		f.now += random.ExpFloat64() / busy / float64(len(weights))
		var w selection
		w.begin(&table, f)
		f.ends[w.at] = append(f.ends[w.at], f.now+latency[w.at])
		got[w.at] += 1. / calls
	}
	return got
}

// TestSharesFollowWeights checks that equally fast endpoints get their shares, whatever their
// weights and their load.
func TestSharesFollowWeights(t *testing.T) {
	for _, weights := range [][]float64{{1, 1}, {1, 3}, {1, 2, 3}, {3, 1, 1, 1, 1, 1, 1, 1, 1, 1}, {1, 10}} {
		sum, quick := 0.0, make([]float64, len(weights))
		for i, w := range weights {
			quick[i] = 1
			sum += w
		}
		for _, busy := range []float64{.1, 1, 5, 30} {
			for i, got := range shares(weights, quick, busy) {
				if want := weights[i] / sum; math.Abs(got/want-1) > .02 {
					t.Errorf("weights %v with %v under way: %d gets %.4f of the calls, want %.4f", weights, busy, i, got, want)
				}
			}
		}
	}
}

// TestRoundRobin checks that first attempts go to each endpoint in turn, and that none gets all
// calls of one kind if the kinds alternate too.
func TestRoundRobin(t *testing.T) {
	const n = 4
	table := NewTable("", tier(n, 0))
	v := &known{rand: func() float64 { return .5 }}
	var got, second [n]int
	for i := range 1000 * n {
		_, at := table.first(v)
		if got[at]++; i%2 == 0 {
			second[at]++
		}
		if i < roundsPerOffset*n && got[at] != i/n+1 {
			t.Errorf("after %d calls %v have gone to the endpoints", i+1, got)
		}
	}
	if slices.Min(got[:]) != 1000 || slices.Min(second[:]) < 400 {
		t.Errorf("%v of the calls went to the endpoints, and %v of every second one", got, second)
	}
}

// TestSlowEndpointGetsLess checks that an endpoint that is ten times slower gets a smaller share,
// which falls further with more traffic.
func TestSlowEndpointGetsLess(t *testing.T) {
	for _, n := range []int{2, 10} {
		weights, latency := make([]float64, n), make([]float64, n)
		for i := range weights {
			weights[i], latency[i] = 1, 1
		}
		latency[0] = 10
		last := .9
		for _, busy := range []float64{.1, .5, 2, 10} {
			got := shares(weights, latency, busy)[0] * float64(n)
			if got > last {
				t.Errorf("%d endpoints with %v under way: the slow one gets %.2f of its share, want at most %.2f", n, busy, got, last)
			}
			last = got
		}
		if last > .3 {
			t.Errorf("%d endpoints: the slow one gets %.2f of its share under load", n, last)
		}
	}
}

// TestMoves checks to which endpoints attempts move from a busy one.
func TestMoves(t *testing.T) {
	for _, tc := range []struct {
		name   string
		calls  int // in flight at endpoint 1; endpoint 0 has 100
		weight float64
		view   known
		moves  bool
	}{
		{"to an idle one", 0, 1, known{}, true},
		{"to one that has less to do", 10, 1, known{}, true},
		{"not to one that has as much", 100, 1, known{}, false},
		{"not to one that has as much for its weight", 50, .5, known{}, false},
		{"not to one that has just failed", 0, 1, known{failed: 1 << 1}, false},
		{"not to one that accepts no retries", 0, 1, known{off: 1 << 1}, false},
		{"not to one that is hardly meant to get any calls", 0, 1e-30, known{}, false},
	} {
		places := tier(2, 0)
		places[1].Weight = tc.weight
		table, v, first := NewTable("", places), tc.view, true
		v.calls[0], v.calls[1] = 100, tc.calls
		v.rand = func() float64 { // draws endpoint 0, and then moves if that is at all likely
			defer func() { first = false }()
			if first {
				return 0
			}
			return .01
		}
		var w selection
		if w.begin(&table, &v); (w.at == 1) != tc.moves {
			t.Errorf("%s: the attempt goes to %d", tc.name, w.at)
		}
	}
}

// TestNextTierIsBalanced checks that calls that leave their endpoint are divided by weight among
// the next tier, whether they are retries, refused or diverted, and that they too prefer less busy
// endpoints.
func TestNextTierIsBalanced(t *testing.T) {
	places := []Place{{Weight: 1}, {Priority: 1, Weight: 1}, {Priority: 1, Weight: 3}, {Priority: 1, Weight: 1, Off: true}, {Priority: 2, Weight: 9}}
	table := NewTable("", places)
	for name, leave := range map[string]func(*selection, View) int{
		"retried":   func(w *selection, v View) int { at, _ := w.failed(&table, v); return at },
		"refused":   func(w *selection, v View) int { w.refused(&table, v, false); return w.at },
		"unreached": func(w *selection, v View) int { w.unreached(&table, v); return w.at },
		"diverted": func(w *selection, v View) int {
			others := w.startSpillover(&table, v, v.Restricted(w.at), true)
			at, _ := others.next(v)
			return at
		},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		v := &known{takes: math.MaxUint64, rand: random.Float64}
		count := func() (got [5]float64) {
			const n = 50_000
			for range n {
				var w selection
				w.begin(&table, v)
				got[leave(&w, v)] += 1. / n
			}
			return got
		}
		if got := count(); math.Abs(got[1]-.25) > .01 || math.Abs(got[2]-.75) > .01 {
			t.Errorf("%s: shares are %.3f, want a quarter for 1 and the rest for 2", name, got)
		}
		v.calls[2] = 500
		if got := count(); got[1] < .99 {
			t.Errorf("%s while 2 has much to do: shares are %.3f, want all for 1", name, got)
		}
	}
}

func TestHasSibling(t *testing.T) {
	table := NewTable("", []Place{{}, {Priority: 1}, {Priority: 1}, {Priority: 1, Off: true}, {Priority: 2}})
	for i, want := range []bool{false, true, true, false, false} {
		if got := table.HasSibling(i); got != want {
			t.Errorf("endpoint %d: %v", i, got)
		}
	}
}

func TestOnlyKnownErrorSharesKeepACallAtABusyEndpoint(t *testing.T) {
	table := NewTable("", tier(2, 0))
	for unknown, want := range map[uint64]int{0: 0, 1: 1} {
		v := &known{unknown: unknown}
		v.calls[0], v.errors[1] = 10, 0.7
		if got := table.bestOfTwo(v, table.preferredSet, 0); got != want {
			t.Errorf("with the unresponsive set %b, the call goes to %d, want %d", unknown, got, want)
		}
	}
}
