package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// These constants bound -rate and -n, because all trials share the sockets and cores of a process.
const (
	maxRate     = 1000
	maxReplicas = 1000
)

// maxRuns bounds -runs, because all trials are planned in advance.
const maxRuns = 100

// options holds the validated flags. No list is empty or has duplicates.
type options struct {
	sizes     []int // in ascending order
	faults    []fault
	protocols []protocol
	clients   []client
	rate      float64
	seed      uint64
	runs      int
	parallel  int
	share     bool
	summary   bool
	compact   bool
	svg       string
}

func parseFlags(args []string, stderr io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("fleet", flag.ContinueOnError)
	flags.SetOutput(stderr)
	sizeList := flags.String("n", "3,10,30,100", "comma-separated `list` of fleet sizes")
	faultList := flags.String("fault", "503", "comma-separated `list` of "+choices(faults))
	protocolList := flags.String("protocol", "http", "comma-separated `list` of "+choices(protocols))
	clientList := flags.String("client", "all", "comma-separated `list` of "+choices(clients))
	flags.Float64Var(&o.rate, "rate", 60, "mean number of calls per second of a whole fleet")
	flags.Uint64Var(&o.seed, "seed", 1, "seed of the arrivals, the flaky fault and the tight server's service times")
	flags.IntVar(&o.runs, "runs", 1, "number of runs of each trial, with consecutive seeds; each figure is their median")
	flags.IntVar(&o.parallel, "parallel", 8, fmt.Sprintf(
		"maximum number of concurrent trials; a batch also ends at %d gossip members per core",
		membersPerCore))
	flags.BoolVar(&o.share, "share", false, "run the faults of a client as separate services of one cluster, which saves batches")
	flags.BoolVar(&o.summary, "summary", false, "print a table for each measure, with the faults and fleet sizes side by side")
	flags.BoolVar(&o.compact, "compact", false, "print a table for each fault, with all fleet sizes in each cell")
	flags.StringVar(&o.svg, "svg", "", "write a chart over time of the first protocol and fault, with the largest fleet, to `file`")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	if !(o.rate >= 1 && o.rate <= maxRate) { // This form also rejects NaN.
		return o, fmt.Errorf("-rate must be between 1 and %d, not %v", maxRate, o.rate)
	}
	if o.runs < 1 || o.runs > maxRuns {
		return o, fmt.Errorf("-runs must be between 1 and %d, not %d", maxRuns, o.runs)
	}
	if o.parallel < 1 {
		return o, fmt.Errorf("-parallel must be at least 1, not %d", o.parallel)
	}
	if o.summary && o.compact {
		return o, errors.New("-summary and -compact select different tables; use only one")
	}

	var sizeErr, faultErr, protocolErr, clientErr error
	o.sizes, sizeErr = parseSizes(*sizeList)
	o.faults, faultErr = choose("-fault", *faultList, faults)
	o.protocols, protocolErr = choose("-protocol", *protocolList, protocols)
	o.clients, clientErr = choose("-client", *clientList, clients)
	return o, errors.Join(sizeErr, faultErr, protocolErr, clientErr, checkChartPath(o.svg))
}

func parseSizes(list string) ([]int, error) {
	var sizes []int
	for item := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(item))
		if err != nil || n < 1 || n > maxReplicas {
			return nil, fmt.Errorf("-n must list integers between 1 and %d, not %q", maxReplicas, item)
		}
		if slices.Contains(sizes, n) {
			return nil, fmt.Errorf("-n lists %d twice", n)
		}
		sizes = append(sizes, n)
	}
	slices.Sort(sizes)
	return sizes, nil
}

// choose returns the known values that list names, in the order of the list.
func choose[T fmt.Stringer](flagName, list string, known []T) ([]T, error) {
	if list == "all" {
		return known, nil
	}
	var chosen []T
	for item := range strings.SplitSeq(list, ",") {
		matches := func(v T) bool { return v.String() == strings.TrimSpace(item) }
		i := slices.IndexFunc(known, matches)
		if i < 0 {
			return nil, fmt.Errorf("%s must list %s, not %q", flagName, choices(known), item)
		}
		if slices.ContainsFunc(chosen, matches) {
			return nil, fmt.Errorf("%s lists %s twice", flagName, known[i])
		}
		chosen = append(chosen, known[i])
	}
	return chosen, nil
}

func choices[T fmt.Stringer](known []T) string {
	names := make([]string, len(known))
	for i, v := range known {
		names[i] = v.String()
	}
	return strings.Join(names, ", ") + ` (or just "all")`
}

// checkChartPath finds a mistyped path before the trials run, without touching an existing chart.
func checkChartPath(path string) error {
	if path == "" {
		return nil
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return fmt.Errorf("-svg must name a file, not the directory %q", path)
	}
	if info, err := os.Stat(filepath.Dir(path)); err != nil || !info.IsDir() {
		return fmt.Errorf("-svg must name a file in an existing directory, not %q", path)
	}
	return nil
}
