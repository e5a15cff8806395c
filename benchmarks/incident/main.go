// Command incident compares Murmuration with other client strategies during an incident. It uses
// real HTTP and gRPC servers with a bounded capacity and a real gossip cluster, on loopback. Each
// library is configured as its authors intend, and all run through the same incident concurrently.
//
//	go run ./incident -scenario S1 -members 30 -strategy all -html report.html
//	go run ./incident -all -json > results.json
//	go run ./incident -all -markdown
//	go run ./incident -scenario pods -protocol grpc -markdown
//
// Murmuration has its defaults unless -attempt-timeout or -defaults=false is given.
// Progress goes to standard error.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/strategy"
	"github.com/murmuration-go/murmuration/benchmarks/incident/internal/world"
	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

func main() { command.Main("incident", run) }

// options are the command's flags.
type options struct {
	scenario, strategy, protocol, html, svg    string
	all, json, markdown, quiet, list, defaults bool
	attemptTimeout                             bool

	members, seeds int
	seed           uint64
	scale          float64
	capacity, load float64
	warm           time.Duration

	scenarios  []world.Scenario
	strategies []strategy.Strategy
}

func (o *options) parse(args []string, stderr io.Writer) error {
	f := flag.NewFlagSet("incident", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.StringVar(&o.scenario, "scenario", "S1", "scenarios: names, separated by commas, or all, or pods for those of single pods")
	f.BoolVar(&o.all, "all", false, "every scenario; the same as -scenario all")
	f.StringVar(&o.strategy, "strategy", "all", "strategies: names, separated by commas, or all")
	f.BoolVar(&o.defaults, "defaults", true, "give Murmuration its defaults, which have no attempt timeout; false gives it the retry schedule of the other strategies")
	f.BoolVar(&o.attemptTimeout, "attempt-timeout", false, "add the attempt timeout of the other strategies to Murmuration's defaults")
	f.StringVar(&o.protocol, "protocol", "http", "http or grpc")
	f.IntVar(&o.members, "members", 30, "members per strategy")
	f.Float64Var(&o.capacity, "capacity", 200, "total capacity of each strategy's servers, in requests per second")
	f.Float64Var(&o.load, "load", .8, "first attempts, as a share of the capacity; with zones it is 0.68, with pods 0.6")
	f.DurationVar(&o.warm, "warm", 6*time.Second, "duration of the healthy period before the fault")
	f.Float64Var(&o.scale, "scale", 1, "factor for the durations of the faults and the periods after them")
	f.Uint64Var(&o.seed, "seed", 1, "seed of the traffic")
	f.IntVar(&o.seeds, "seeds", 1, "runs of each scenario, with as many seeds")
	f.BoolVar(&o.json, "json", false, "print one JSON object per run instead of a table")
	f.BoolVar(&o.markdown, "markdown", false, "print all runs in one table, strategies side by side")
	f.StringVar(&o.html, "html", "", "also write a self-contained report with plots to this file")
	f.StringVar(&o.svg, "svg", "", "also plot the run to this file; there must be only one run")
	f.BoolVar(&o.quiet, "quiet", false, "no progress")
	f.BoolVar(&o.list, "list", false, "list the scenarios and the strategies with their configurations")
	if err := f.Parse(args); err != nil {
		return err
	}
	return o.check(f.Args())
}

// configuration returns Murmuration's configuration.
func (o *options) configuration() strategy.Configuration {
	switch {
	case !o.defaults:
		return strategy.SharedSchedule
	case o.attemptTimeout:
		return strategy.WithTimeout
	default:
		return strategy.Defaults
	}
}

// check validates the options, and reports all errors together.
func (o *options) check(rest []string) error {
	var errs []error
	bad := func(format string, args ...any) { errs = append(errs, fmt.Errorf(format, args...)) }
	if len(rest) > 0 {
		bad("%q is not a flag; lists are separated by commas, without spaces", rest[0])
	}
	if o.all {
		o.scenario = "all"
	}
	var err error
	if o.scenarios, err = world.Find(o.scenario); err != nil {
		bad("-scenario: %w", err)
	}
	set := strategy.All
	if len(o.scenarios) > 0 {
		set = strategiesFor(&o.scenarios[0])
	}
	for i := range o.scenarios {
		s, first := &o.scenarios[i], &o.scenarios[0]
		if (s.Pods > 0) != (first.Pods > 0) {
			bad("-scenario: pod scenarios have their own strategies, and need a separate run")
			break
		}
		if s.Zoned && o.members < 2 {
			bad("-members is %d; %s needs one in each zone", o.members, s.ID)
		}
	}
	if o.protocol != "http" && o.protocol != "grpc" {
		bad("-protocol is %q; it must be http or grpc", o.protocol)
	} else {
		names := strings.Split(o.strategy, ",")
		if o.strategy == "all" {
			names = set.Names(o.protocol)
		}
		var unknown []string
		if o.strategies, unknown = set.Find(o.protocol, names); len(unknown) > 0 {
			bad("-strategy: over %s there is no %s; there are %s", o.protocol, strings.Join(unknown, ", "), strings.Join(set.Names(o.protocol), ", "))
		}
	}
	for i := range o.strategies {
		o.strategies[i] = o.strategies[i].With(o.configuration())
	}
	if o.json && o.markdown {
		bad("-json and -markdown exclude each other")
	}
	if o.seeds < 1 || o.seeds > 100 {
		bad("-seeds is %d; it must be from 1 to 100", o.seeds)
	}
	if o.svg != "" && len(o.plans()) > 1 {
		bad("-svg draws one run; name one scenario and one seed")
	}
	if o.members < 1 || o.members > 200 {
		bad("-members is %d; it must be from 1 to 200", o.members)
	}
	if !(o.capacity >= 10 && o.capacity <= 5000) {
		bad("-capacity is %v; it must be from 10 to 5000", o.capacity)
	}
	if !(o.load > 0 && o.load <= 2) {
		bad("-load is %v; it must be above 0 and at most 2", o.load)
	}
	if o.warm < 2*time.Second || o.warm > 10*time.Minute {
		bad("-warm is %v; it must be from 2s to 10m", o.warm)
	}
	if !(o.scale >= .2 && o.scale <= 20) {
		bad("-scale is %v; it must be from 0.2 to 20", o.scale)
	}
	return errors.Join(errs...)
}

// strategiesFor returns the strategies that apply to a scenario.
func strategiesFor(s *world.Scenario) strategy.Set {
	if s.Pods > 0 {
		return strategy.Pods
	}
	return strategy.All
}

// plan applies the flags to a scenario, for the n-th seed.
func (o *options) plan(s world.Scenario, n int) world.Plan {
	return world.Plan{
		Scenario: s.Scaled(o.scale), Members: o.members, Capacity: o.capacity,
		Load: o.load, Onset: o.warm, Seed: o.seed + uint64(n),
	}
}

// plans returns all runs in order.
func (o *options) plans() (l []world.Plan) {
	for _, s := range o.scenarios {
		for n := range o.seeds {
			l = append(l, o.plan(s, n))
		}
	}
	return l
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o options
	if err := o.parse(args, stderr); err != nil {
		return err
	}
	if o.list {
		list(stdout)
		return nil
	}
	plans := o.plans()
	var reports []Report
	var err error
	outputs := []*output{
		{name: o.html, write: func(w io.Writer) error { return page(w, reports, o.strategies) }},
		{name: o.svg, write: func(w io.Writer) error { return picture(w, reports) }},
	}
	for _, x := range outputs {
		if err := x.create(); err != nil { // Fail before the runs, not after them.
			return err
		}
	}
	reports, err = o.incidents(ctx, plans, stdout, newProgress(stderr, plans, o.quiet))
	if o.markdown { // even after an interrupt
		err = errors.Join(err, matrix(stdout, reports))
	}
	for _, x := range outputs {
		err = errors.Join(err, x.finish())
	}
	return err
}

// output is a file that is written after all runs. It is disabled if its name is empty.
type output struct {
	name  string
	write func(io.Writer) error
	file  *os.File
}

func (x *output) create() (err error) {
	if x.name != "" {
		x.file, err = os.Create(x.name)
	}
	return err
}

func (x *output) finish() error {
	if x.file == nil {
		return nil
	}
	return errors.Join(x.write(x.file), x.file.Close())
}

// incidents runs the plans in order and prints each report. After an error, it also returns the
// reports of the completed runs.
func (o *options) incidents(ctx context.Context, plans []world.Plan, stdout io.Writer, p *progress) (reports []Report, err error) {
	for i := range plans {
		r, err := incident(ctx, &plans[i], o.protocol, o.strategies, p)
		if err != nil {
			return reports, err
		}
		r.Configuration = o.configuration().String()
		p.next()
		reports = append(reports, *r)
		switch {
		case o.json:
			err = json.NewEncoder(stdout).Encode(r)
		case !o.markdown:
			err = r.table(stdout)
		}
		if err != nil {
			return reports, err
		}
	}
	return reports, nil
}
