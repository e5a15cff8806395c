package balancer

import (
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/murmuration-go/murmuration/inspect"
	"github.com/murmuration-go/murmuration/internal/model"
	"github.com/murmuration-go/murmuration/internal/testutil/property"
)

// known is a View whose results are set by a test, with one bit for each endpoint.
type known struct {
	errors  [MaxEndpoints]float64
	unknown uint64 // the endpoints that have never responded

	off, alone, trouble, takes uint64
	calls                      [MaxEndpoints]int // in flight
	failed                     uint64            // the endpoints that are not clean
	openFor                    []time.Duration
	lost                       uint64
	avoid                      map[int]model.Ratio
	avoidedFor                 time.Duration
	latency                    []time.Duration
	rand                       func() float64
	draws                      int
	turn                       uint32
}

func (k *known) RoundRobin() uint32 {
	if k.rand == nil { // the first endpoint is drawn each time
		return 0
	}
	k.turn++
	return k.turn - 1
}

func (k *known) Rand() float64 {
	k.draws++
	if k.rand == nil {
		return 0
	}
	return k.rand()
}

func (k *known) Retries(i int) inspect.RetryMode {
	if k.off&(1<<i) != 0 {
		return inspect.RetryNone
	}
	return inspect.RetryAll
}

func (k *known) RecentLatency(int) float64        { return 1 }
func (k *known) InFlight(i int) int               { return k.calls[i] }
func (k *known) Clean(i int) bool                 { return k.failed&(1<<i) == 0 }
func (k *known) EjectedShare(i int) model.Ratio   { return k.avoid[i] }
func (k *known) EjectedFor(int) time.Duration     { return k.avoidedFor }
func (k *known) Latency(i int) time.Duration      { return k.latency[i] }
func (k *known) Unreachable(i int) bool           { return k.lost&(1<<i) != 0 }
func (k *known) RetriesPaused(i int) bool         { return k.alone&(1<<i) != 0 }
func (k *known) Slow(int) bool                    { return false }
func (k *known) Restricted(i int) bool            { return k.trouble&(1<<i) != 0 }
func (k *known) ErrorShare(i int) (float64, bool) { return k.errors[i], k.unknown&(1<<i) == 0 }
func (k *known) AcceptsSpillover(i int) bool      { return k.takes&(1<<i) != 0 }
func (k *known) OpenFor(i int) time.Duration      { return k.openFor[i] }

// tier returns n endpoints that are equally near, followed by away endpoints, each farther than
// the one before it.
func tier(n, away int) (all []Place) {
	for i := range n + away {
		all = append(all, Place{Priority: max(i-n+1, 0), Weight: 1})
	}
	return all
}

func TestPreferredEndpoints(t *testing.T) {
	places := []Place{
		{Zone: "us", Weight: 1}, {Zone: "eu", Priority: 1, Weight: 1}, {Weight: 1}, {Zone: "eu", Weight: 1},
	}
	change := func(f func(p []Place)) []Place {
		p := slices.Clone(places)
		f(p)
		return p
	}
	for _, tc := range []struct {
		name       string
		zone       string
		places     []Place
		home, away []int
	}{
		{"in eu", "eu", places, []int{2, 3}, []int{1, 0}},
		{"in us", "us", places, []int{0, 2}, []int{3, 1}},
		{"nowhere", "", places, []int{0, 2, 3}, []int{1}},
		{"one is drained", "eu", change(func(p []Place) { p[2].Off = true }), []int{3}, []int{1, 0}},
		{"the nearest are drained", "eu", change(func(p []Place) { p[2].Off, p[3].Off = true, true }), []int{1}, []int{0}},
		{"all are drained", "eu", change(func(p []Place) {
			for i := range p {
				p[i].Off = true
			}
		}), []int{2}, nil},
		{"another is preferred", "eu", change(func(p []Place) { p[0].Preferred = true }), []int{0}, []int{2, 3, 1}},
	} {
		table := NewTable(tc.zone, tc.places)
		if !reflect.DeepEqual(table.preferred, tc.home) || !reflect.DeepEqual(table.away(), tc.away) {
			t.Errorf("%s: home %v, away %v; want %v, %v", tc.name, table.preferred, table.away(), tc.home, tc.away)
		}
	}
}

// TestRetry checks where retries go, with three preferred endpoints, 0 to 2, and two others.
func TestRetry(t *testing.T) {
	const home, all = 1<<0 | 1<<1 | 1<<2, 1<<5 - 1
	for _, tc := range []struct {
		name  string
		view  known
		tried uint64
		want  int
		ok    bool
	}{
		{"another one of home", known{}, 1 << 0, 1, true},
		{"one that was not tried", known{}, home, 3, true},
		{"if all were tried, one at home again", known{}, all, 0, true},
		{"not one that refuses", known{off: 1 << 1}, 1 << 0, 2, true},
		{"not one that is to be let alone", known{alone: 1<<1 | 1<<2}, 1 << 0, 3, true},
		{"rather one that was tried than one that is to be let alone", known{alone: all &^ (1 << 0)}, 1 << 0, 0, true},
		{"one that is to be let alone, before none", known{alone: all}, 1 << 0, 1, true},
		{"rather one that was tried than an ejected one", known{off: all &^ home, avoid: map[int]model.Ratio{2: model.AdmitAll}}, 1<<0 | 1<<1, 0, true},
		{"one that keeps half of its calls, before one that was tried", known{avoid: map[int]model.Ratio{2: model.AdmitAll / 2}}, 1<<0 | 1<<1, 2, true},
		{"if all refuse, the nearest says why", known{off: all}, 1 << 0, 1, false},
	} {
		table := NewTable("", tier(3, 2))
		if at, ok := table.retry(&tc.view, tc.tried, false); at != tc.want || ok != tc.ok {
			t.Errorf("%s: %d, %v; want %d, %v", tc.name, at, ok, tc.want, tc.ok)
		}
	}
}

// In a rolling restart, the endpoints that have recovered may still be ejected when the last one fails.
func TestRetriesReachEjectedEndpoints(t *testing.T) {
	table, view := NewTable("", tier(3, 0)), known{avoid: map[int]model.Ratio{1: model.AdmitAll, 2: model.AdmitAll}}
	p := From(Step{Do: Send})
	var got []int
	for range 4 {
		p.Next(&table, &view)
		got = append(got, p.BeginRetry(&table, &view).At)
	}
	if want := []int{0, 1, 2, 0}; !slices.Equal(got, want) {
		t.Errorf("the retries went to %v, want %v", got, want)
	}
}

// TestSpillover checks which endpoints accept a call that leaves endpoint 0. Endpoints 0 and 1 are
// preferred.
func TestSpillover(t *testing.T) {
	for _, tc := range []struct {
		name string
		view known
		want []int
	}{
		{"nobody", known{}, nil},
		{"those that have room", known{takes: 1 << 3}, []int{3}},
		{"the nearest first", known{takes: 1<<2 | 1<<3}, []int{2, 3}},
		{"no sibling, to which retries turn", known{takes: 1<<1 | 1<<2}, []int{2}},
		{"siblings of one in trouble", known{takes: 1<<1 | 1<<2, trouble: 1 << 0}, []int{1, 2}},
	} {
		table, w := NewTable("", tier(2, 2)), selection{}
		w.begin(&table, &tc.view)
		if !w.maySpillOver(&table) {
			t.Fatalf("%s: it may not leave home", tc.name)
		}
		var got []int
		for others := w.startSpillover(&table, &tc.view, tc.view.Restricted(w.at), true); ; {
			i, ok := others.next(&tc.view)
			if !ok {
				break
			}
			got = append(got, i)
		}
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: %v, want %v", tc.name, got, tc.want)
		}
		if w.maySpillOver(&table) {
			t.Errorf("%s: it may leave home a second time", tc.name)
		}
	}
}

func TestLastResort(t *testing.T) {
	const second = time.Second
	table, w := NewTable("", tier(1, 2)), selection{}
	v := &known{openFor: []time.Duration{second, 3 * second, 2 * second}}
	w.begin(&table, v)
	for range 2 {
		if !w.refused(&table, v, false) {
			t.Fatal("a breaker has refused, and nobody else is asked")
		}
	}
	if w.refused(&table, v, false) || !w.stranded(&table) || !w.lastResort(&table, v) || w.at != 1 {
		t.Errorf("the last resort is %d, want 1, which has been open for longest", w.at)
	}
}

// TestThrottledAttemptStays checks that a throttled first attempt does not move on to another
// endpoint.
func TestThrottledAttemptStays(t *testing.T) {
	table, v, w := NewTable("", tier(2, 2)), &known{}, selection{}
	w.begin(&table, v)
	if w.refused(&table, v, true) {
		t.Errorf("it turns to %d", w.at)
	}
}

// TestWeights checks that first attempts are shared out by weight, and that no random number is
// drawn if there is only one endpoint.
func TestWeights(t *testing.T) {
	const n = 20_000
	random := rand.New(rand.NewPCG(1, 2))
	places := tier(3, 1)
	places[1].Weight, places[2].Weight = 2.5, .5
	table, v, got := NewTable("", places), &known{rand: random.Float64}, make([]int, 4)
	for range n {
		var w selection
		w.begin(&table, v)
		got[w.at]++
	}
	for i, share := range []float64{.25, .625, .125, 0} {
		if f := float64(got[i]) / n; math.Abs(f-share) > .02 {
			t.Errorf("%d gets %v of the first tries, want %v", i, f, share)
		}
	}
	one := NewTable("", tier(1, 3))
	v.draws = 0
	new(selection).begin(&one, v)
	if v.draws > 0 {
		t.Error("a number is drawn where there is no choice")
	}
}

// TestRules checks with random Views that a call never asks an endpoint again that has refused
// it, and never goes to one that is out of use.
func TestRules(t *testing.T) {
	property.Check(t, func(r *rapid.T) {
		places := rapid.SliceOfN(rapid.Custom(func(r *rapid.T) Place {
			return Place{
				Zone: rapid.SampledFrom([]string{"", "a", "b"}).Draw(r, "zone"), Priority: rapid.IntRange(0, 1).Draw(r, "priority"),
				Weight: rapid.Float64Range(.1, 9).Draw(r, "weight"), Off: rapid.IntRange(0, 3).Draw(r, "off") == 0,
			}
		}), 1, 8).Draw(r, "places")
		bits := func(what string) uint64 { return rapid.Uint64Range(0, 255).Draw(r, what) }
		v := &known{
			off: bits("refusing"), alone: bits("alone"), trouble: bits("trouble"), takes: bits("takes"),
			rand: func() float64 { return rapid.Float64Range(0, .999).Draw(r, "rand") },
		}
		table := NewTable("a", places)
		if len(table.preferred)+len(table.away())+table.unused() != len(places) {
			r.Fatalf("home %v, away %v of %d", table.preferred, table.away(), len(places))
		}
		var w selection
		w.begin(&table, v)
		if !table.IsPreferred(w.at) {
			r.Errorf("the first try goes to %d, which is not home", w.at)
		}
		check := func(what string) {
			if len(places) > 1 && places[w.at].Off && slices.ContainsFunc(places, func(p Place) bool { return !p.Off }) {
				r.Errorf("a %s goes to %d, which is out of use", what, w.at)
			}
		}
		refused := uint64(1) << w.at
		for w.refused(&table, v, false) {
			check("refused try")
			if refused&(1<<w.at) != 0 {
				r.Fatalf("%d is asked twice", w.at)
			}
			refused |= 1 << w.at
		}
		tried := uint64(0)
		for range 5 {
			tried |= 1 << w.at
			next, ok := w.failed(&table, v)
			if !ok {
				break
			}
			w.retry(&table, v, next)
			check("retry")
			if v.off&(1<<w.at) != 0 {
				r.Errorf("a retry goes to %d, which refuses it", w.at)
			}
		}
	})
}

// begin chooses the endpoint for the first attempt.
func (w *selection) begin(t *Table, v View) { *w = selection{at: t.First(v).At} }

// TestRetryInWideOutage checks that a retry does not draw each endpoint of a tier that refuses as a
// whole, and that it finds the only endpoint that accepts it.
func TestRetryInWideOutage(t *testing.T) {
	table := NewTable("", tier(MaxEndpoints-1, 1))
	v := &known{off: math.MaxUint64}
	at, ok := table.retry(v, 1, false)
	if ok || at != 1 {
		t.Errorf("retry = %d, %v; want the refusal of endpoint 1", at, ok)
	}
	if v.draws > 2 {
		t.Errorf("%d random numbers were drawn, want at most 2", v.draws)
	}
	for want := range MaxEndpoints {
		at, ok = table.retry(&known{off: ^(uint64(1) << want)}, 1, false)
		if !ok || at != want {
			t.Errorf("retry = %d, %v; want endpoint %d", at, ok, want)
		}
	}
}
