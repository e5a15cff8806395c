package fleetchange

import (
	"flag"
	"fmt"
	"testing"

	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	worlds    = flag.Int("worlds", 0, "the number of worlds in TestDrawn")
	firstSeed = flag.Uint64("seed", 1, "the seed of the first world in TestDrawn")
)

// totals sums the results of worlds.
type totals struct {
	worlds, ahead, behind int
	failed, load          map[layout]float64 // sums of percentages
}

func newTotals() *totals {
	return &totals{failed: map[layout]float64{}, load: map[layout]float64{}}
}

func (s *totals) add(c comparison) {
	s.worlds++
	if c.clusterIsAhead() {
		s.ahead++
	}
	if c.clusterIsBehind() {
		s.behind++
	}
	for l, r := range c {
		s.failed[l] += r.percentFailed()
		s.load[l] += r.load
	}
}

func (s *totals) String() string {
	n := float64(s.worlds)
	return fmt.Sprintf("%3d worlds, ahead in %2d, behind in %2d; failed calls %4.1f %% against %4.1f %%; load %3.0f %% against %3.0f %%",
		s.worlds, s.ahead, s.behind, s.failed[cluster]/n, s.failed[separate]/n, s.load[cluster]/n, s.load[separate]/n)
}

// A comparison has the results of one world.
type comparison map[layout]*result

func (w world) compare(t *testing.T) comparison {
	c := comparison{cluster: w.run(t, cluster), separate: w.run(t, separate)}
	t.Logf("%v\n\tcluster: %v; separate: %v", w, c[cluster], c[separate])
	return c
}

func (c comparison) clusterIsAhead() bool  { return c[separate].losesMoreThan(&c[cluster].tally) }
func (c comparison) clusterIsBehind() bool { return c[cluster].losesMoreThan(&c[separate].tally) }

// checkMean compares the mean shares of failed calls. In a single world, a cluster may be behind.
func checkMean(t *testing.T, all *totals) {
	t.Helper()
	t.Logf("%-30s %v", "all", all)
	if all.failed[cluster] > all.failed[separate] {
		t.Error("on average, a cluster loses more calls than separate replicas")
	}
}

// TestSample has worlds with several kinds of fault and event, in which a cluster is far enough
// ahead on average that chance cannot reverse the result.
func TestSample(t *testing.T) {
	testenv.ThoroughOnly(t)
	all := newTotals()
	for _, seed := range []uint64{10, 16, 21, 28, 32, 45} {
		all.add(draw(seed).compare(t))
	}
	checkMean(t, all)
}

func TestDrawn(t *testing.T) {
	if *worlds == 0 {
		t.Skip("set -worlds to run this test")
	}
	all := newTotals()
	byEvent := map[event]*totals{}
	for i := range uint64(*worlds) {
		w := draw(*firstSeed + i)
		c := w.compare(t)
		if c.clusterIsBehind() {
			t.Logf("the cluster is behind with seed %d", w.seed)
		}
		if byEvent[w.event] == nil {
			byEvent[w.event] = newTotals()
		}
		byEvent[w.event].add(c)
		all.add(c)
	}
	for _, e := range events {
		if byEvent[e] != nil {
			t.Logf("%-30s %v", e, byEvent[e])
		}
	}
	checkMean(t, all)
}
