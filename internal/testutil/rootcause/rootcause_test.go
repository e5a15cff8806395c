package rootcause

import (
	"flag"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed   = flag.Uint64("seed", 1, "the seed of the first world of each kind")
	worldCount  = flag.Int("worlds", 0, "the number of seeds for each kind in TestTargets, which needs at least one")
	kindList    = flag.String("kinds", "", "the kinds of world to run, separated by commas; by default all")
	only        = flag.String("only", "", "a regular expression for the descriptions of the worlds to run")
	maxServices = flag.Int("services", 8, "the most services of an application, from 3 to 12")
	maxPods     = flag.Int("pods", 3, "the most pods of a service")
	entryRate   = flag.Float64("rate", 24, "the requests a second at the entry service")
	transcripts = flag.Bool("transcripts", false, "print what the views and the members say in each world")
)

func TestMain(m *testing.M) { testenv.RunCPUBound(m) }

// TestSample runs small worlds with clear faults, whose results do not depend on the order of goroutines.
func TestSample(t *testing.T) {
	nettest.SkipUnderRace(t)
	small := limits{services: 4, pods: 2, rate: 12}
	for i, p := range []*plan{
		failingOutright(draw(failing, 2, false, small)),
		draw(down, 2, true, small),
		draw(throttled, 1, true, small),
		failingOutright(draw(twoFaults, 2, true, small)),
		failingOutright(draw(optional, 1, true, small)),
		failingOutright(draw(join, 2, true, small)),
		draw(none, 1, true, small),
	} {
		t.Run(p.name(), func(t *testing.T) {
			testenv.QuickSample(t, i < 2)
			w := p.run(t)
			result := scores{w.score()}
			if p.kind != none {
				checkNaming(t, result, inStatus, exactly(0))
			}
			if p.clustered && result.passing(hasNoOther).of == 0 {
				t.Error("no member was asked")
			}
			checkAccusing(t, result, inAlerts, exactly(0))
			checkMembers(t, result, exactly(50))
			if t.Failed() || *transcripts {
				fmt.Println(w.transcript())
			}
		})
	}
}

// failingOutright makes the culprits of a plan return an error for every request.
func failingOutright(p *plan) *plan {
	for _, f := range p.faults {
		f.symptom = failing
		f.severity = 1
	}
	return p
}

func TestTargets(t *testing.T) {
	if *worldCount == 0 {
		t.Skip("takes minutes; set -worlds, or run .ci/soak rootcause")
	}
	nettest.SkipUnderRace(t)
	plans := drawPlans(t)
	murmurctl := buildMurmurctl(t)
	var all scores
	for i, p := range plans {
		plans[i] = nil // A plan keeps the memory of its world.
		w := p.run(t)
		w.askMurmurctl(t, murmurctl)
		all = append(all, w.score())
		if *transcripts {
			fmt.Println(w.transcript())
		}
	}
	fmt.Println(all.tables())
	checkGoals(t, all)
}

// drawPlans returns the plans that the flags select.
func drawPlans(t *testing.T) (plans []*plan) {
	t.Helper()
	selects, err := regexp.Compile(*only)
	if err != nil {
		t.Fatalf("-only: %v", err)
	}
	most := selectedLimits(t)
	for _, k := range selectedKinds(t) {
		for i := range *worldCount {
			seed := *firstSeed + uint64(i)
			plans = append(plans, draw(k, seed, false, most), draw(k, seed, true, most))
		}
	}
	plans = filter(plans, func(p *plan) bool { return selects.MatchString(p.String()) })
	if len(plans) == 0 {
		t.Fatal("the flags select no world")
	}
	return plans
}

func selectedLimits(t *testing.T) limits {
	t.Helper()
	if *maxServices < minServices || *maxServices > len(serviceNames) {
		t.Fatalf("-services must be from %d to %d", minServices, len(serviceNames))
	}
	if *maxPods < 1 || *entryRate <= 0 {
		t.Fatal("-pods and -rate must be positive")
	}
	return limits{services: *maxServices, pods: *maxPods, rate: *entryRate}
}

func selectedKinds(t *testing.T) (selected []kind) {
	t.Helper()
	if *kindList == "" {
		return kinds
	}
	for name := range strings.SplitSeq(*kindList, ",") {
		if !slices.Contains(kinds, kind(name)) {
			t.Fatalf("-kinds has %q, but the kinds are %v", name, kinds)
		}
		selected = append(selected, kind(name))
	}
	return selected
}
