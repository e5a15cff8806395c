// Command hosts runs replicas as separate processes on virtual hosts, and checks how they cope with
// production events: rolling restarts, node failures, firewalls, partitions, DNS faults and key
// rotation.
//
//	go run ./hosts -list
//	go run ./hosts -times 2 rolling node
//
// The hosts are network namespaces on an isolated network, and are removed when the command exits.
// It needs Linux, root, iproute2 and nftables.
//
// The exit status is 1 if a scenario failed, and 3 if this machine cannot run any. With go run it
// is 1 in both cases.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
)

func main() {
	runtime.LockOSThread() // Package network requires this.
	command.Main("hosts", run)
}

// options are the values of the flags.
type options struct {
	list     bool
	times    int
	parallel int
	again    bool
	logs     string

	scenarios []scenario
}

func (o *options) parse(args []string, stderr io.Writer) error {
	f := flag.NewFlagSet("hosts", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() {
		fmt.Fprintln(stderr, "usage: hosts [flags] [SCENARIO...]\nWithout names, all scenarios run.")
		f.PrintDefaults()
	}
	f.BoolVar(&o.list, "list", false, "list the scenarios")
	f.IntVar(&o.times, "times", 1, "number of runs of each scenario; all must pass")
	f.IntVar(&o.parallel, "parallel", 2*runtime.NumCPU(), "number of concurrent scenarios; they are mostly idle")
	f.BoolVar(&o.again, "again", false, "repeat each failed scenario alone, and count it as failed only if it fails again")
	f.StringVar(&o.logs, "logs", "", "write the log of each replica to a file in this folder")
	if err := f.Parse(args); err != nil {
		return err
	}
	var faults []error
	bad := func(format string, args ...any) { faults = append(faults, fmt.Errorf(format, args...)) }
	if o.times < 1 || o.times > 1000 {
		bad("-times is %d; it must be from 1 to 1000", o.times)
	}
	if o.parallel < 1 || o.parallel > 100 {
		bad("-parallel is %d; it must be from 1 to 100", o.parallel)
	}
	for _, name := range f.Args() {
		i := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })
		if i < 0 {
			bad("there is no scenario %q; -list shows them", name)
			continue
		}
		o.scenarios = append(o.scenarios, scenarios[i])
	}
	if f.NArg() == 0 {
		o.scenarios = scenarios
	}
	return errors.Join(faults...)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o options
	if err := o.parse(args, stderr); err != nil {
		return err
	}
	if o.list {
		t := tabwriter.NewWriter(stdout, 0, 0, 2, ' ', 0)
		for _, s := range scenarios {
			fmt.Fprintf(t, "%s\t%s\n", s.name, s.text)
		}
		return t.Flush()
	}
	if err := network.Missing(); err != nil {
		return &command.ExitError{Code: 3, Err: fmt.Errorf("cannot run here: %w", err)}
	}
	if o.logs != "" {
		if err := os.MkdirAll(o.logs, 0o755); err != nil {
			return err
		}
	}
	p, err := newPrograms(ctx)
	if err != nil {
		return err
	}
	defer p.remove()
	results := o.runAll(ctx, p, stderr)
	if err := table(stdout, results); err != nil {
		return err
	}
	failed := 0
	for _, r := range results {
		if r.outcome() == "FAIL" || r.outcome() == "busy" {
			failed++
		}
	}
	if ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if failed > 0 {
		return fmt.Errorf("%d of %d failed", failed, len(results))
	}
	return nil
}

// logFile returns the path of a replica's log, or "" without -logs.
func (o *options) logFile(scenario, replica string) string {
	if o.logs == "" {
		return ""
	}
	return filepath.Join(o.logs, scenario+"-"+replica+".log")
}

// table prints the result of each scenario.
func table(w io.Writer, results []*result) error {
	for _, r := range results {
		fmt.Fprintf(w, "%s  %-12s %4.0f s  %s\n", r.outcome(), r.name, r.took.Seconds(), strings.Join(r.measured, "; "))
		if r.stopped {
			continue
		}
		for _, f := range r.failures {
			fmt.Fprintf(w, "      %s\n", f)
		}
		for _, l := range r.warnings {
			fmt.Fprintf(w, "      log: %s\n", l)
		}
	}
	return nil
}
