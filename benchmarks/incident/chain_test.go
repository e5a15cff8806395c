package main

import (
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
)

// TestChains injects each fault into the last of three tiers, over real sockets. The upstream tiers
// must keep serving requests that do not need the last one; tests in failoverhttp and
// internal/sim/scenario check in virtual time that they are not throttled. Even on a busy machine,
// the last tier must get no more attempts than the budgets of all tiers allow.
func TestChains(t *testing.T) {
	if testing.Short() {
		t.Skip("takes a minute")
	}
	for _, x := range []struct {
		id, protocol string
		most         float64 // attempts per call at the last tier
	}{
		{"C3-half", "http", 1.1},
		{"C3-slow", "http", .4},
		{"C3-stall", "http", .4},
		{"C3-hang", "http", .4},
		{"C3-refuse", "http", 1},
		{"C3-hang", "grpc", .4},
		{"C3-refuse", "grpc", 1},
	} {
		t.Run(x.protocol+"/"+x.id, func(t *testing.T) {
			t.Parallel()
			r := short(t, x.id, x.protocol)
			c := r.Results[0].Chain
			if r.Invalid != "" {
				x.most = 1 + float64(r.Tiers)*(r.Allowed-1)
			} else if c.Before < .9 || c.FirstTier == nil || *c.FirstTier < .95 {
				t.Errorf("%v of the calls succeed before the fault; the first tier's own: %v", c.Before, c.FirstTier)
			}
			if c.Attempts > x.most {
				t.Errorf("the last tier gets %v attempts a call, and should get %.2f at most", c.Attempts, x.most)
			}
		})
	}
}

// short runs a chain for 15 s, with Murmuration and an attempt timeout.
func short(t *testing.T, id, protocol string) *Report {
	t.Helper()
	o := options{scenario: id, protocol: protocol, strategy: strategy.Ours, members: 6, capacity: 180, load: .8, warm: 4 * sec, seeds: 1, scale: .5, timeouts: "equal"}
	o.attemptTimeout = true
	if protocol == "grpc" {
		o.strategy = strategy.OursRPC
	}
	if err := o.check(nil); err != nil {
		t.Fatal(err)
	}
	p := o.plans()[0]
	p.After = 6 * sec
	r, err := incident(t.Context(), &p, protocol, o.strategies, newProgress(io.Discard, []world.Plan{p}, true))
	if err != nil {
		t.Fatal(err)
	}
	var told strings.Builder
	_ = r.table(&told)
	t.Log(told.String())
	return r
}

// TestChainRecovery checks that recovery counts from the last window that loses more than 1 %.
func TestChainRecovery(t *testing.T) {
	one := during(9*sec, 9*sec+90*time.Millisecond)
	for _, x := range []struct {
		fails func(time.Duration) bool
		want  float64
	}{
		{during(2*sec, 4*sec), 0},
		{during(2*sec, 5*sec), 1},
		{func(d time.Duration) bool { return during(2*sec, 4*sec)(d) || one(d) }, 5.25}, // one of fifty
		{during(2*sec, 16*sec), math.Inf(1)},
	} {
		if got := orInf(chainRecovery([][]call{steady(20*sec, x.fails, 1)}, 4*sec, 20*sec)); got != x.want {
			t.Errorf("well after %v, want %v", got, x.want)
		}
	}
}

// TestChained checks the results of a chain whose fault lasts from 2 to 12 s.
func TestChained(t *testing.T) {
	calls := steady(32*sec, during(2*sec, 17*sec), 1)
	for i := range calls {
		if i%10 == 9 {
			calls[i].own, calls[i].ok = true, true
		}
	}
	r := ran(t, "C3-hang", map[string][]call{"pair": calls}).report("http")
	if got := needed([][]call{calls}, &world.Plan{Scenario: world.Scenario{Fault: 10 * sec}, Onset: 2 * sec}); got != 90 {
		t.Errorf("%d calls need the last tier, want 90", got)
	}
	if r.Allowed != 2.678 { // 90 first attempts, 9 tokens that they earn, 100 from the base rate, and 21 for each of two members
		t.Errorf("one tier may send %v attempts a call", r.Allowed)
	}
	row := strings.Join(r.row(&r.Results[0]), " | ")
	if want := "pair | 1.000 | 0.100 | 0.775 | 5.0 s | 0.00 | 0.0 s | 1.0 s | 1.0 s | 1.000"; row != want {
		t.Errorf("the row is\n%s\nwant\n%s", row, want)
	}
	var m strings.Builder
	if err := matrix(&m, []Report{*r}); err != nil || !strings.Contains(m.String(), r.Title+", 1s,1s,1s | 1.00, 0.10, 0.78 / 5.0 / 0.00 / 0, 1, 1 |") {
		t.Errorf("%v, the table is\n%s", err, m.String())
	}
}
