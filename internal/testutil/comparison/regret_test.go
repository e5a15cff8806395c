package comparison

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var incidents = flag.Uint64("incidents", testenv.Size[uint64](3, 6), "the number of worlds in TestRegret")

// A regret is in points, which are percent of the calls.
const (
	smallRegret = 2.0
	largeRegret = 10.0

	// minWorldsForShares is the sample from which the limits on the shares of worlds apply.
	minWorldsForShares = 200
)

// A metric is a way to count the calls that a client has served badly.
type metric struct {
	name string
	of   func(loss) float64 // a share of the calls

	// maxMeanRegret applies to any sample, so it detects only a breakdown.
	maxMeanRegret float64
	// These limit the percentage of worlds whose regret exceeds smallRegret and largeRegret. They
	// leave room for chance among minWorldsForShares worlds.
	maxOverSmall, maxOverLarge float64
}

var (
	failedCalls = metric{
		name: "failed", of: func(l loss) float64 { return l.Failed },
		maxMeanRegret: 5, maxOverSmall: 15, maxOverLarge: 4,
	}
	// Slow calls count together with failed ones, so that a late success is no worse than a failure,
	// and a client cannot improve its latency by giving up.
	failedOrSlowCalls = metric{
		name: "failed or slow", of: func(l loss) float64 { return l.Failed + l.Slow },
		maxMeanRegret: 10, maxOverSmall: 20, maxOverLarge: 6,
	}
	lossMetrics = []metric{failedCalls, failedOrSlowCalls}
)

// TestRegret checks that the defaults rarely do worse in an incident than the better of plain calls
// and a retry loop.
func TestRegret(t *testing.T) {
	nettest.SkipUnderRace(t)
	var all regrets
	for _, w := range drawMatching(t, drawIncident, *incidents) {
		r := regret{world: w, ours: runIncident(t, w), plain: runRival(t, w, plainCalls), loop: runRival(t, w, retryLoop)}
		all = append(all, r)
		if *details {
			fmt.Print(r)
		}
	}
	if len(all) == 0 {
		t.Skip("no world matches") // The filter may be meant for another test.
	}
	if *incidents == 1 {
		fmt.Print(all[0], all[0].timeline())
		return
	}
	for _, m := range lossMetrics {
		all.printWorst(m)
		fmt.Print(all.table(m))
		if *only == "" {
			all.check(t, m)
		}
	}
}

// runIncident runs a world with the library, in the world's layout.
func runIncident(t *testing.T, w world) result {
	return run(t, w, func(t *testing.T, w world) []client {
		return newDeployment(t, []world{w}, w.layout).replicaClients(w)
	}).sinceFault()
}

func runRival(t *testing.T, w world, r rival) result {
	w.rival = r
	return runSimple(t, w).sinceFault()
}

// A regret has the results of the three clients in one world.
type regret struct {
	world             world
	ours, plain, loop result
}

func (m metric) percent(r result) float64 { return 100 * m.of(r.loss()) }

// points returns how many more calls the library serves badly than the better of the other clients.
func (r regret) points(m metric) float64 {
	return m.percent(r.ours) - min(m.percent(r.plain), m.percent(r.loop))
}

func (r regret) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: %v\n", r.world.seed, r.world)
	for _, m := range lossMetrics {
		fmt.Fprintf(&b, "\t%s: regret %+.1f; ours %.1f %%, plain %.1f %%, loop %.1f %%\n",
			m.name, r.points(m), m.percent(r.ours), m.percent(r.plain), m.percent(r.loop))
	}
	if r.ours.lastError != nil {
		fmt.Fprintf(&b, "\tlast error: %.300v\n", r.ours.lastError)
	}
	fmt.Fprintf(&b, "\tgo test ./%s -v -run Regret -incidents 1 -seed %d\n", folder, r.world.seed)
	return b.String()
}

// timeline returns the failed and the slow calls of each client, by the time at which they began.
func (r regret) timeline() string {
	const step = 5 // seconds
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "failed + slower than %v\tours\tplain\tloop\n", r.world.slowAfter)
	for from := 0; from < int((r.world.lasts + r.world.after).Seconds()); from += step {
		fmt.Fprintf(table, "from %d s", from)
		for _, client := range []result{r.ours, r.plain, r.loop} {
			var failed, slow int
			for second := from; second < from+step; second++ {
				failed += client.failedAt[second]
				slow += client.slowAt[second]
			}
			fmt.Fprintf(table, "\t%d + %d", failed, slow)
		}
		fmt.Fprintln(table)
	}
	table.Flush()
	return b.String()
}

// regrets is a sample, in which each world has the same weight.
type regrets []regret

func (all regrets) mean(of func(regret) float64) (mean float64) {
	for _, r := range all {
		mean += of(r) / float64(len(all))
	}
	return mean
}

func (all regrets) meanRegret(m metric) float64 {
	return all.mean(func(r regret) float64 { return r.points(m) })
}

// over returns the worlds whose regret exceeds some points.
func (all regrets) over(m metric, points float64) regrets {
	return slices.DeleteFunc(slices.Clone(all), func(r regret) bool { return r.points(m) <= points })
}

func (all regrets) percentOver(m metric, points float64) float64 {
	return 100 * float64(len(all.over(m, points))) / float64(len(all))
}

func (all regrets) printWorst(m metric) {
	worst := all.over(m, smallRegret)
	slices.SortFunc(worst, func(a, b regret) int { return cmp.Compare(b.points(m), a.points(m)) })
	for _, r := range worst[:min(len(worst), printedWorlds)] {
		fmt.Print(r)
	}
}

// table has a row for each kind of world.
func (all regrets) table(m metric) string {
	byKind := map[string]regrets{allWorlds: all}
	for _, r := range all {
		for _, kind := range r.world.incidentKinds() {
			byKind[kind] = append(byKind[kind], r)
		}
	}
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "%s calls\tworlds\tours\tplain\tloop\tmean regret\tworlds over %v points\tover %v\n", m.name, smallRegret, largeRegret)
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		some := byKind[kind]
		fmt.Fprintf(table, "%s\t%d\t%.1f %%\t%.1f %%\t%.1f %%\t%+.1f\t%.1f %%\t%.1f %%\n", kind, len(some),
			some.mean(func(r regret) float64 { return m.percent(r.ours) }),
			some.mean(func(r regret) float64 { return m.percent(r.plain) }),
			some.mean(func(r regret) float64 { return m.percent(r.loop) }),
			some.meanRegret(m), some.percentOver(m, smallRegret), some.percentOver(m, largeRegret))
	}
	table.Flush()
	return b.String()
}

func (all regrets) check(t *testing.T, m metric) {
	if mean := all.meanRegret(m); mean > m.maxMeanRegret {
		t.Errorf("%s calls: the mean regret is %.1f points, want at most %v", m.name, mean, m.maxMeanRegret)
	}
	if len(all) < minWorldsForShares {
		return
	}
	for points, limit := range map[float64]float64{smallRegret: m.maxOverSmall, largeRegret: m.maxOverLarge} {
		if share := all.percentOver(m, points); share > limit {
			t.Errorf("%s calls: %.1f %% of the worlds have a regret over %v points, want at most %v %%", m.name, share, points, limit)
		}
	}
}
