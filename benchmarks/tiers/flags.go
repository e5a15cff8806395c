//go:build linux

package main

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
)

type options struct {
	faults            []fault
	clients           []client
	repetitions, seed uint64
	rate              float64 // requests per second without a fault
	warmup            time.Duration
	logs              string
	cost              costOptions
	rootCause         rootCauseOptions
}

func parseFlags(args []string, stderr io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("tiers", flag.ContinueOnError)
	flags.SetOutput(stderr)
	faultNames := flags.String("fault", "all", fmt.Sprint("comma-separated faults, of ", faults, ", or for -root-cause of ", scenarios))
	clientNames := flags.String("client", "all", fmt.Sprint("comma-separated clients, of ", clients))
	flags.Uint64Var(&o.repetitions, "reps", 5, "repetitions of each fault")
	flags.Uint64Var(&o.seed, "seed", 1, "seed of the first repetition; each further one adds 1")
	flags.Float64Var(&o.rate, "rate", 20, "requests per second without a fault")
	flags.DurationVar(&o.warmup, "warmup", 4*time.Second, "time under load before the fault; for -root-cause, the default is "+scenarioWarmup.String())
	length := flags.Duration("length", 0, "measured time (default: depends on the fault)")
	scale := flags.Float64("quota", 1, "factor for the CPU quotas")
	flags.StringVar(&o.logs, "logs", "", "`folder` for the logs of the pods and the requests")
	flags.BoolVar(&o.cost.enabled, "cost", false, "measure the CPU of healthy callers instead of running faults")
	protocolNames := flags.String("protocol", "all", fmt.Sprint("for -cost: comma-separated protocols, of ", protocols))
	loadNames := flags.String("load", "all", fmt.Sprint("for -cost: comma-separated loads, of ", loads))
	flags.IntVar(&o.cost.procs, "procs", 1, "for -cost: GOMAXPROCS of each caller")
	flags.BoolVar(&o.rootCause.enabled, "root-cause", false, "check which culprit the members name instead of comparing clients")
	flags.IntVar(&o.rootCause.parallel, "parallel", 3, "for -root-cause: trials that run at the same time")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if flags.NArg() > 0 {
		return o, fmt.Errorf("unexpected argument %q; select faults with -fault", flags.Arg(0))
	}
	if o.repetitions == 0 || *scale <= 0 || o.cost.procs <= 0 {
		return o, errors.New("-reps, -quota and -procs must be positive")
	}
	if o.rate < 0 || o.warmup < 0 || *length < 0 {
		return o, errors.New("-rate, -warmup and -length must not be negative")
	}
	if o.rootCause.enabled {
		return o.forRootCause(flags, *faultNames, *scale, *length)
	}
	var errFaults, errClients, errProtocols, errLoads error
	o.cost.protocols, errProtocols = choose(protocols, *protocolNames)
	o.cost.loads, errLoads = choose(loads, *loadNames)
	o.cost.length = cmp.Or(*length, 15*time.Second)
	o.faults, errFaults = choose(faults, *faultNames)
	o.clients, errClients = choose(clients, *clientNames)
	for i := range o.faults {
		o.faults[i].quota *= *scale
		if *length > 0 {
			o.faults[i].length = *length
		}
	}
	return o, errors.Join(errFaults, errClients, errProtocols, errLoads)
}

// forRootCause completes the options of -root-cause.
func (o options) forRootCause(flags *flag.FlagSet, names string, scale float64, length time.Duration) (options, error) {
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if given["client"] || o.cost.enabled {
		return o, errors.New("-client and -cost do not apply to -root-cause")
	}
	if o.rootCause.parallel <= 0 {
		return o, errors.New("-parallel must be positive")
	}
	if !given["warmup"] {
		o.warmup = scenarioWarmup
	}
	chosen, err := choose(scenarios, names)
	for i := range chosen {
		chosen[i].quota *= scale
		chosen[i].length = cmp.Or(length, chosen[i].length)
	}
	o.rootCause.scenarios = chosen
	return o, err
}

// choose returns copies of the entries of table that a comma-separated list names.
func choose[T fmt.Stringer](table []T, names string) ([]T, error) {
	if names == "all" {
		return slices.Clone(table), nil
	}
	var chosen []T
	for name := range strings.SplitSeq(names, ",") {
		matches := func(entry T) bool { return entry.String() == name }
		i := slices.IndexFunc(table, matches)
		if i < 0 {
			return nil, fmt.Errorf("%q is not one of %v", name, table)
		}
		if !slices.ContainsFunc(chosen, matches) {
			chosen = append(chosen, table[i])
		}
	}
	return chosen, nil
}
