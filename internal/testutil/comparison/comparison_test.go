// Package comparison tests that the library loses no more calls than a simple client, and that a
// cluster loses fewer than separate replicas, in randomly drawn worlds and in virtual time.
// README.md describes the method.
package comparison

import (
	"flag"
	"fmt"
	"regexp"
	"runtime"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first world")
	worlds    = flag.Uint64("worlds", testenv.Size[uint64](12, 110), "the number of worlds")
	only      = flag.String("only", "", "run only the worlds whose description matches this regular expression")
)

// confirmations is how often a win or a loss must repeat. Each run draws different jitter.
const confirmations = 3

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1) // in virtual time, more threads mostly wake each other
	testenv.RunCPUBound(m)
}

func TestWorlds(t *testing.T) {
	compareWorlds(t, func(seed uint64) world { return draw(seed).withPast() }, "worlds", *worlds)
}

// compareWorlds compares the clients in count worlds. countFlag is the flag that sets that number.
func compareWorlds(t *testing.T, draw func(seed uint64) world, countFlag string, count uint64) {
	nettest.SkipUnderRace(t)
	filter, err := regexp.Compile(*only)
	if err != nil {
		t.Fatal(err)
	}
	rows, overloads := summary{}, goodput{}
	unexplainedPods := 0
	for i := range count {
		w := draw(*firstSeed + i)
		if !filter.MatchString(w.String()) {
			continue
		}
		c := compare(t, w)
		rows.add(c)
		overloads.add(c)
		if c.ours.unexplainedPod {
			fmt.Printf("known gap, seed %d: %v\n\t%v\n", w.seed, errUnexplainedPod, w)
			unexplainedPods++
		}
		if c.verdict > level || count == 1 {
			fmt.Print(c)
			fmt.Printf("\tgo test ./internal/testutil/comparison -v -run %s -%s 1 -seed %d%s\n", t.Name(), countFlag, w.seed, pastFlags())
		}
		if count == 1 {
			fmt.Printf("failed calls by second since the fault began:\n\tours   %v\n\tsimple %v\n", c.ours.failedAt, c.simple.failedAt)
		}
	}
	fmt.Print(rows)

	all := rows[allWorlds]
	if all.worlds == 0 {
		t.Skip("no world matches") // the filter may be meant for another test
	}
	for v, limit := range map[verdict]int{farBehind: 0, behind: all.worlds / 300, slow: all.worlds / 100} {
		if n := all.verdicts[v]; n > limit {
			t.Errorf("%v in %d of %d worlds, want at most %d", v, n, all.worlds, limit)
		}
	}
	for _, gap := range knownGaps {
		if n, limit := rows["gap: "+gap.name].worlds, gapLimit(all.worlds, gap.share); n > limit && *only == "" {
			t.Errorf("the gap %q occurs in %d of %d worlds, want at most %d", gap.name, n, all.worlds, limit)
		}
	}
	if limit := gapLimit(all.worlds, unexplainedPodShare); unexplainedPods > limit && *only == "" {
		t.Errorf("%v in %d of %d worlds, want at most %d", errUnexplainedPod, unexplainedPods, all.worlds, limit)
	}
	overloads.check(t)
}

// A verdict says how the library did in a world. Greater is worse.
type verdict int

const (
	ahead       verdict = iota
	level               // within the allowance for chance, or not ahead in every run
	unconfirmed         // slower or behind, but not in every run
	knownGap            // slower or behind for a reason in knownGaps
	slow                // as many calls fail, but calls take over twice as long
	behind              // more calls fail
	farBehind           // by over a tenth of all calls
)

var verdictNames = [...]string{"ahead", "level", "unconfirmed", "known gap", "slower", "behind", "far behind"}

func (v verdict) String() string { return verdictNames[v] }

func judge(ours, simple result) verdict {
	switch loses := ours.losesMoreThan(simple); {
	case loses && ours.failed-simple.failed > ours.calls/10:
		return farBehind
	case loses:
		return behind
	case simple.losesMoreThan(ours):
		return ahead
	case ours.failed >= simple.failed && ours.meanLatency() > 2*simple.meanLatency()+50*time.Millisecond:
		return slow
	}
	return level
}

type comparison struct {
	world        world
	ours, simple result // of the first run, so that repeating only some worlds does not bias the sums
	verdict      verdict
	gap          string
}

func compare(t *testing.T, w world) comparison {
	c := comparison{world: w, ours: runOurs(t, w), simple: runSimple(t, w)}
	c.verdict = confirm(t, w, c.simple, judge(c.ours, c.simple))
	changed := w
	for _, gap := range knownGaps {
		if c.verdict < slow || !gap.applies(w) {
			continue
		}
		if gap.small && c.verdict == farBehind {
			continue
		}
		gap.without(&changed)
		if severity := min(c.verdict, behind); confirm(t, changed, c.simple, severity) < severity {
			c.verdict, c.gap = knownGap, gap.name
		}
	}
	return c
}

// confirm runs a won or lost world again, and returns the verdict that is closest to level.
func confirm(t *testing.T, w world, simple result, v verdict) verdict {
	for i := 0; i < confirmations && v == ahead; i++ {
		v = min(level, judge(runOurs(t, w), simple))
	}
	for i := 0; i < confirmations && v > unconfirmed; i++ {
		v = max(unconfirmed, min(v, judge(runOurs(t, w), simple)))
	}
	return v
}
