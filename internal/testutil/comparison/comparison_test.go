// Package comparison tests that the library loses no more calls than its last release and than a simple
// client, that it rarely does worse than plain calls or a retry loop in mixed incidents, and that a cluster
// loses fewer calls than separate replicas, in randomly drawn worlds and in virtual time.
// README.md describes the method.
package comparison

import (
	"cmp"
	"flag"
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the seed of the first world")
	worlds    = flag.Uint64("worlds", testenv.Size[uint64](5, 110), "the number of worlds")
	only      = flag.String("only", "", "run only the worlds whose description matches this regular expression")
)

const (
	printedWorlds = 10 // the worst ones

	// largeSample is the number of worlds from which the mean must be below the simple client's. A
	// smaller sample gets an allowance for chance.
	largeSample = 1000
)

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1) // in virtual time, more threads mostly wake each other
	testenv.RunCPUBound(m)
}

func TestWorlds(t *testing.T) { compareWorlds(t, drawWithPast, "worlds", *worlds) }

func drawWithPast(seed uint64) world { return draw(seed).withPast() }

// compareWorlds compares the clients in count worlds. countFlag is the flag that sets that number. No single
// world fails the test, because two different algorithms each win some; see TestRelease.
func compareWorlds(t *testing.T, draw func(seed uint64) world, countFlag string, count uint64) {
	nettest.SkipUnderRace(t)
	var all []comparison
	rows, overloads := summary{}, goodput{}
	for _, w := range drawMatching(t, draw, count) {
		c := comparison{world: w, ours: runOurs(t, w), simple: runSimple(t, w)}
		all = append(all, c)
		rows.add(c)
		overloads.add(c)
	}
	if len(all) == 0 {
		t.Skip("no world matches") // the filter may be meant for another test
	}
	slices.SortFunc(all, func(a, b comparison) int { return cmp.Compare(b.excess(), a.excess()) })
	for _, c := range all[:min(len(all), printedWorlds)] {
		if c.verdict() > level || count == 1 {
			fmt.Print(c)
			fmt.Printf("\tgo test ./internal/testutil/comparison -v -run %s -%s 1 -seed %d%s\n", t.Name(), countFlag, c.world.seed, pastFlags())
		}
	}
	if count == 1 {
		fmt.Printf("failed calls by second since the fault began:\n\tours   %v\n\tsimple %v\n", all[0].ours.failedAt, all[0].simple.failedAt)
	}
	fmt.Print(rows)
	if *only == "" && count > 1 {
		checkMean(t, all)
	}
	overloads.check(t)
}

// drawMatching returns those of count worlds that match the flag -only.
func drawMatching(t *testing.T, draw func(seed uint64) world, count uint64) (all []world) {
	filter, err := regexp.Compile(*only)
	if err != nil {
		t.Fatal(err)
	}
	for i := range count {
		if w := draw(*firstSeed + i); filter.MatchString(w.String()) {
			all = append(all, w)
		}
	}
	return all
}

// checkMean requires that the library with its defaults loses fewer calls on average than the other client.
func checkMean(t *testing.T, all []comparison) {
	var excess []float64
	for _, c := range all {
		if c.world.settings == defaults {
			excess = append(excess, c.excess())
		}
	}
	if len(excess) < 2 {
		return
	}
	mean, standardError := meanOf(excess), standardErrorOf(excess)
	fmt.Printf("with the defaults, ours minus the other client: %+.2f points, with a standard error of %.2f\n", 100*mean, 100*standardError)
	var limit float64
	if len(excess) < largeSample {
		limit = 3*standardError + minMeanExcess
	}
	if mean > limit {
		t.Errorf("the library loses %.2f points more calls on average, want at most %.2f", 100*mean, 100*limit)
	}
}

// A verdict says how the library did in a world. Greater is worse.
type verdict int

const (
	ahead     verdict = iota
	level             // within the allowance for chance
	slow              // as many calls fail, but calls take over twice as long
	behind            // more calls fail
	farBehind         // by over a tenth of all calls
)

var verdictNames = [...]string{"ahead", "level", "slower", "behind", "far behind"}

func (v verdict) String() string { return verdictNames[v] }

type comparison struct {
	world        world
	ours, simple result
}

// excess returns the share of the calls that only the library loses.
func (c comparison) excess() float64 { return c.ours.failedShare() - c.simple.failedShare() }

func (c comparison) verdict() verdict {
	ours, simple := c.ours, c.simple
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
