package shop

import (
	"flag"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var seeds = flag.Int("seeds", 0, "print the whole table, with means of so many seeds")

const ms = time.Millisecond

// shares are of the calls from the beginning of the fault on.
type shares struct {
	during, after float64 // that succeed, of those that were made then
	saved, harmed float64 // of all, that succeed where the same plain calls fail, and the reverse
}

// compare returns the means of some seeds for plain calls and the other clients.
func compare(t *testing.T, f fault, limits timeouts, seeds int, others ...client) map[client]*shares {
	means := map[client]*shares{}
	for seed := range uint64(seeds) {
		var without []*call
		for _, c := range append([]client{plain}, others...) {
			var calls []*call
			synctest.Test(t, func(t *testing.T) { calls = run(t, f, limits, c, seed+1) })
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

// add adds a run with a weight. without has the same calls, made plainly.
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

// TestNoHarm has rows of the table that each depend on a rule which nothing else shows at work. Runs differ, as goroutines do.
func TestNoHarm(t *testing.T) {
	for rule, row := range map[string]struct {
		fault
		timeouts
		behind float64 // during the fault; without the rule it is at least twice as much
	}{
		"a tier is not silent that blames the one below":  {faults[0], timeouts{time.Second, time.Second}, .03},
		"no tier retries what has timed out for slowness": {faults[1], timeouts{400 * ms, 400 * ms}, .05},
		"calls without any timeout wait":                  {faults[3], timeouts{}, .15},
	} {
		t.Run(rule, func(t *testing.T) {
			got := compare(t, row.fault, row.timeouts, 6, alone, cluster)
			for c, s := range got {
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
	t.Log("| timeouts | fault | plain | pair | alone | cluster | saved, % | harm, % |")
	t.Log("|---|---|---|---|---|---|---|---|")
	for _, limits := range []timeouts{{time.Second, time.Second}, {time.Second, 400 * ms}, {400 * ms, 400 * ms}, {}} {
		for _, f := range faults {
			got := compare(t, f, limits, *seeds, pair, alone, cluster)
			var b strings.Builder
			fmt.Fprintf(&b, "| %v | %s |", limits, f.name)
			for _, c := range []client{plain, pair, alone, cluster} {
				fmt.Fprintf(&b, " %.2f / %.2f |", got[c].during, got[c].after)
			}
			t.Logf("%s %.1f | %.1f |", &b, 100*got[cluster].saved, 100*got[cluster].harmed)
		}
	}
}
