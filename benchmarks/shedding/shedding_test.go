package shedding

import (
	"flag"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/clustertest/live"
	"github.com/murmuration-go/murmuration/internal/testutil/nettest"
	"github.com/murmuration-go/murmuration/internal/testutil/sheddingworlds"
	"github.com/murmuration-go/murmuration/internal/testutil/testenv"
)

var (
	firstSeed  = flag.Uint64("seed", 1, "the seed of the first world")
	worldCount = flag.Int("worlds", 2, "the number of worlds for each row")
	fleetSizes = flag.String("replicas", "3", "the sizes of the fleet, separated by commas")
)

var faults = []struct {
	name  string
	fault sheddingworlds.Fault
}{
	{"a full server", sheddingworlds.Fault{Spread: sheddingworlds.UsualSpread}},
	{"costly rejections", sheddingworlds.Fault{Spread: sheddingworlds.UsualSpread, RejectionCost: 0.25}},
	{"random failures", sheddingworlds.Fault{Spread: sheddingworlds.UsualSpread, Random: true}},
	{"slower, with random failures", sheddingworlds.Fault{Spread: sheddingworlds.UsualSpread, Random: true, Served: 0.7, Slowdown: 1.5}},
}

func TestMain(m *testing.M) { testenv.RunCPUBound(m) }

// TestShedding prints a Markdown table. It fails only if a client has not really run.
func TestShedding(t *testing.T) {
	var table strings.Builder
	fmt.Fprintln(&table, "| failed calls; requests for each call | replicas | plain calls | failsafe-go | with its throttler | grpc-go | separate replicas | cluster | limit |")
	fmt.Fprintln(&table, "|---|--:|--:|--:|--:|--:|--:|--:|--:|")
	for _, f := range faults {
		for field := range strings.SplitSeq(*fleetSizes, ",") {
			size, err := strconv.Atoi(field)
			if err != nil || size < 1 {
				t.Fatalf("-replicas has %q, which is no positive number", field)
			}
			fmt.Fprintf(&table, "| %s | %d |", f.name, size)
			sample := sheddingworlds.Sample{Fault: f.fault, FirstSeed: *firstSeed, Worlds: *worldCount}
			for column, r := range measure(t, sample, size) {
				if r.Load == 0 || r.Failed == 100 {
					t.Errorf("%s, client %d: no call has succeeded", f.name, column)
				}
				fmt.Fprintf(&table, " %.0f %%; %.2f |", r.Failed, r.Load)
			}
			fmt.Fprintf(&table, " %.0f %% |\n", sample.Limit())
		}
	}
	fmt.Print(table.String())
}

// measure returns the results in the order of the table's columns.
func measure(t *testing.T, sample sheddingworlds.Sample, size int) (results []sheddingworlds.Result) {
	for _, fleet := range []sheddingworlds.Fleet{sheddingworlds.Plain, failsafeFleet(size, false), failsafeFleet(size, true), grpcFleet(size), sheddingworlds.Separate(size)} {
		nettest.InVirtualTime(t, func(t testing.TB) { results = append(results, sample.Mean(t, fleet)) })
	}
	live.InFleet(t, size, gossip.Config{Cluster: "fleet"}, func(t testing.TB, members []*gossip.Cluster) {
		results = append(results, sample.Mean(t, sheddingworlds.Clustered(members)))
	})
	return results
}
