package comparison

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
)

var withRelease = flag.Bool("release", false, "run TestRelease, which needs the Git history")

// suites are the kinds of worlds that both versions run.
var suites = []struct {
	countFlag string
	count     *uint64
	draw      func(seed uint64) world
	run       func(*testing.T, world) result
}{
	{"worlds", worlds, drawWithPast, runOurs},
	{"signals", signals, drawSignals, runOurs},
	{"mixes", mixes, drawMixed, runOurs},
	{"backgrounds", backgrounds, drawBackground, runAudited},
	{"incidents", incidents, drawIncident, runIncident},
}

// An exemption leaves worlds out of the comparison, because they lose calls on purpose. The safety rules still apply.
type exemption struct {
	release string // the commit in .ci/released; the exemption ends when that changes
	step    string // a quotation from its step in CHANGELOG.md
	applies func(world) bool
}

var exemptions []exemption

func TestExemptionsAreCurrent(t *testing.T) {
	contains := func(file, text string) bool {
		data, err := os.ReadFile(filepath.Join(repository, file))
		if err != nil {
			t.Fatal(err)
		}
		return text != "" && strings.Contains(string(data), text)
	}
	for _, e := range exemptions {
		if !contains(".ci/released", e.release) {
			t.Errorf("delete the exemption %q, which has ended with the release after %s", e.step, e.release)
		}
		if !contains("CHANGELOG.md", e.step) {
			t.Errorf("the exemption %q has no upgrade step", e.step)
		}
	}
}

// TestRelease runs the same worlds with the checkout and with the last release, and fails for a loss that
// chance does not explain, or if the checkout breaks a safety rule.
func TestRelease(t *testing.T) {
	if !*withRelease {
		t.Skip("set -release to run this test")
	}
	nettest.SkipUnderRace(t)
	baseline, jobs := buildBaseline(t), drawJobs(t)
	checkout, release := runBoth(t, baseline, "first", jobs)
	var pairs []pair
	for i, j := range jobs {
		if !slices.ContainsFunc(exemptions, func(e exemption) bool { return e.applies(j.world()) }) {
			pairs = append(pairs, pair{j, checkout[i], release[i]})
		}
	}

	all := hypotheses(pairs)
	for _, h := range broadRegressions(all) {
		t.Errorf("broad regression in %q: %+.2f points in %d worlds, p = %.5f", h.name, 100*meanOf(h.excess), len(h.excess), h.p)
	}
	for _, h := range all {
		fmt.Printf("%-52s %5d worlds %+6.2f points, p = %.4f\n", h.name, len(h.excess), 100*meanOf(h.excess), h.p)
	}
	retestWorst(t, baseline, pairs)
}

func drawJobs(t *testing.T) (jobs []job) {
	for i, suite := range suites {
		for _, w := range drawMatching(t, suite.draw, *suite.count) {
			jobs = append(jobs, job{i, w.seed})
		}
	}
	if len(jobs) == 0 {
		t.Fatal("no world matches")
	}
	return jobs
}

// A pair has the losses of both versions in one world.
type pair struct {
	job
	checkout, release loss
}

func (p pair) excess(m metric) float64 { return m.of(p.checkout) - m.of(p.release) }

// worstMetric returns the metric by which the checkout is furthest behind. If no call is slow,
// that is failedCalls.
func (p pair) worstMetric() metric {
	return slices.MaxFunc(lossMetrics, func(a, b metric) int { return cmp.Compare(p.excess(a), p.excess(b)) })
}

func (p pair) worstExcess() float64 { return p.excess(p.worstMetric()) }

// hypotheses groups the differences: all worlds, and those of each suite, fault and topology.
// Incidents have their own groups, because they vary enough to hide a loss in the other worlds.
func hypotheses(pairs []pair) (all []hypothesis) {
	groups := map[string][]float64{}
	for _, p := range pairs {
		w := p.world()
		if w.fault == incident {
			for _, m := range lossMetrics {
				for _, kind := range []string{"all", w.layout.String(), string(w.topology)} {
					name := fmt.Sprintf("incidents, %s: %s", m.name, kind)
					groups[name] = append(groups[name], p.excess(m))
				}
			}
			continue
		}
		for _, name := range []string{allWorlds, "suite: " + suites[p.Suite].countFlag, "fault: " + string(w.fault), "topology: " + string(w.topology)} {
			groups[name] = append(groups[name], p.excess(failedCalls))
		}
		groups["misjudged worlds"] = append(groups["misjudged worlds"], p.checkout.Misjudged-p.release.Misjudged)
	}
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		all = append(all, hypothesis{name: name, excess: groups[name]})
	}
	return all
}

// retestWorst looks for a regression that affects too few worlds to show in a mean.
func retestWorst(t *testing.T, baseline string, pairs []pair) {
	worst := slices.DeleteFunc(slices.Clone(pairs), func(p pair) bool { return p.worstExcess() <= minNarrowExcess })
	slices.SortStableFunc(worst, func(a, b pair) int { return cmp.Compare(b.worstExcess(), a.worstExcess()) })
	worst = worst[:min(len(worst), retestedWorlds)]
	var jobs []job
	for _, p := range worst {
		jobs = append(jobs, slices.Repeat([]job{p.job}, retests)...)
	}
	checkout, release := runBoth(t, baseline, "retests", jobs)
	for i, p := range worst {
		m := p.worstMetric()
		ours, theirs := m.shares(checkout[i*retests:][:retests]), m.shares(release[i*retests:][:retests])
		text := fmt.Sprintf("-%s 1 -seed %d%s: %.1f to %.1f %% %s calls, against %.1f to %.1f %%\n\t%v", suites[p.Suite].countFlag, p.Seed, pastFlags(),
			100*slices.Min(ours), 100*slices.Max(ours), m.name, 100*slices.Min(theirs), 100*slices.Max(theirs), p.world())
		if isNarrowRegression(ours, theirs) {
			t.Errorf("narrow regression in %s", text)
		} else {
			fmt.Println("not confirmed:", text)
		}
	}
}

func (m metric) shares(losses []loss) (shares []float64) {
	for _, l := range losses {
		shares = append(shares, m.of(l))
	}
	return shares
}
