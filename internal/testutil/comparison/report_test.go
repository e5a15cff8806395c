package comparison

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"text/tabwriter"
)

func (c comparison) String() string {
	var b strings.Builder
	fmt.Fprint(&b, c.verdict())
	fmt.Fprintf(&b, ", seed %d: %d against %d of %d calls fail, and a call takes %v against %v\n\t%v\n",
		c.world.seed, c.ours.failed, c.simple.failed, c.ours.calls, c.ours.meanLatency(), c.simple.meanLatency(), c.world)
	if c.ours.lastError != nil {
		fmt.Fprintf(&b, "\tlast error: %.300v\n", c.ours.lastError)
	}
	return b.String()
}

// A summary has a row for each kind of world.
type summary map[string]row

const allWorlds = "All"

type row struct {
	worlds   int
	verdicts [len(verdictNames)]int
	// These are sums of each world's share of failed calls, so that busy worlds do not dominate.
	oursFailed, simpleFailed float64
}

func (s summary) add(c comparison) {
	for _, kind := range append(c.world.kinds(), allWorlds) {
		r := s[kind]
		r.worlds++
		r.verdicts[c.verdict()]++
		r.oursFailed += c.ours.failedShare()
		r.simpleFailed += c.simple.failedShare()
		s[kind] = r
	}
}

func (s summary) String() string {
	var b strings.Builder
	table := tabwriter.NewWriter(&b, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "kind\tworlds\t%s\tfailed: ours\tsimple\n", strings.Join(verdictNames[:], "\t"))
	for _, kind := range slices.Sorted(maps.Keys(s)) {
		r := s[kind]
		fmt.Fprintf(table, "%s\t%d\t", kind, r.worlds)
		for _, n := range r.verdicts {
			fmt.Fprintf(table, "%d\t", n)
		}
		fmt.Fprintf(table, "%.2f %%\t%.2f %%\n", 100*r.oursFailed/float64(r.worlds), 100*r.simpleFailed/float64(r.worlds))
	}
	table.Flush()
	return b.String()
}
