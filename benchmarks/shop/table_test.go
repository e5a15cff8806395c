package shop

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/virtualtime"
)

var seeds = flag.Int("seeds", 0, "print the whole table, with means of so many seeds")

const ms = time.Millisecond

// shares are fractions of the calls from the start of the fault on.
type shares struct {
	during, after float64 // success rates during and after the fault
	saved, harmed float64 // calls that succeed where the plain client's fail, and the reverse
}

// compare returns the means over several seeds, for the plain client and the others.
func compare(t *testing.T, f fault, limits timeouts, seeds int, others ...client) map[client]*shares {
	means := map[client]*shares{}
	for seed := range uint64(seeds) {
		var without []*call
		for _, c := range append([]client{plain}, others...) {
			var calls []*call
			virtualtime.Test(t, func(t *testing.T) { calls = run(t, f, limits, c, seed+1) })
			if c == plain {
				without = calls
			}
			if means[c] == nil {
				means[c] = new(shares)
			}
			means[c].add(calls, without, 1/float64(seeds))
		}
	}
	return means
}

// add adds a run with a weight. without holds the same calls, made with the plain client.
func (s *shares) add(calls, without []*call, weight float64) {
	share := func(from, to time.Duration, is func(ok, plainly bool) bool) float64 {
		n, all := 0., 0.
		for i, c := range calls {
			if from <= c.at && c.at < to {
				if all++; is(c.ok, without[i].ok) {
					n++
				}
			}
		}
		return weight * n / all
	}
	succeeds := func(ok, _ bool) bool { return ok }
	s.during += share(faultFrom, faultTo, succeeds)
	s.after += share(faultTo, lasts, succeeds)
	s.saved += share(faultFrom, lasts, func(ok, plainly bool) bool { return ok && !plainly })
	s.harmed += share(faultFrom, lasts, func(ok, plainly bool) bool { return !ok && plainly })
}

func (l timeouts) String() string {
	if l[0] == 0 {
		return "none"
	}
	return fmt.Sprintf("%v, %v", l[0], l[1])
}

// TestNoHarm checks rows of the table that each depend on a rule that no other test exercises.
// It compares the cluster with plain calls and with the same pods without gossip.
// Results vary with goroutine scheduling.
func TestNoHarm(t *testing.T) {
	for rule, row := range map[string]struct {
		fault
		timeouts
		behind float64 // tolerated deficit during the fault; without the rule it is at least twice as large
		seeds  int     // a server near saturation collapses in some runs with any client, so it needs many
	}{
		"a tier is not silent that blames the one below":  {faults[0], timeouts{time.Second, time.Second}, .03, 6},
		"no tier retries what has timed out for slowness": {faults[1], timeouts{400 * ms, 400 * ms}, .05, 90},
		"calls without any timeout wait":                  {faults[3], timeouts{}, .15, 6},
	} {
		t.Run(rule, func(t *testing.T) {
			got := compare(t, row.fault, row.timeouts, row.seeds, handler, cluster)
			for c, s := range got {
				t.Logf("%s: %.3f during the fault", c, s.during)
				if ours := got[cluster]; ours.during < s.during-row.behind || ours.after < s.after-.05 {
					t.Errorf("%s: %.2f during the fault and %.2f after it; a cluster: %.2f and %.2f", c, s.during, s.after, ours.during, ours.after)
				}
			}
		})
	}
}

func TestTable(t *testing.T) {
	if *seeds == 0 {
		t.Skip("-seeds 8 prints it")
	}
	t.Log("| timeouts | fault | plain | pair | alone | handler | cluster | saved, % | harm, % |")
	t.Log("|---|---|---|---|---|---|---|---|---|")
	for _, limits := range []timeouts{{time.Second, time.Second}, {time.Second, 400 * ms}, {400 * ms, 400 * ms}, {}} {
		for _, f := range faults {
			got := compare(t, f, limits, *seeds, pair, alone, handler, cluster)
			var b strings.Builder
			fmt.Fprintf(&b, "| %v | %s |", limits, f.name)
			for _, c := range []client{plain, pair, alone, handler, cluster} {
				fmt.Fprintf(&b, " %.2f / %.2f |", got[c].during, got[c].after)
			}
			t.Logf("%s %.1f | %.1f |", &b, 100*got[cluster].saved, 100*got[cluster].harmed)
		}
	}
}
