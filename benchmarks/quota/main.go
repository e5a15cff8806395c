// Command quota has replicas of a service, each a process of its own, call a vendor that allows their account 100 calls a second.
// It counts what the vendor accepts and refuses while demand moves, the network is cut, replicas restart or become many.
//
//	go run ./quota -list
//	go run ./quota -n 3,20 moving cut
//	go run ./quota -way ours,store,store-open outage
//
// All processes run in a network of their own, which has nothing but a loopback interface. It needs Linux, root, iproute2 and
// nftables, and redis-server for a store.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

func main() { command.Main("quota", run) }

// options are what the command line says.
type options struct {
	sizes     []int
	ways      []string
	scenarios []scenario
	logs      string
	limit     float64
	minute    bool
}

func (o *options) parse(args []string, stdout, stderr io.Writer) error {
	f := flag.NewFlagSet("quota", flag.ContinueOnError)
	f.SetOutput(stderr)
	f.Usage = func() {
		fmt.Fprintln(stderr, "usage: quota [flags] [SCENARIO...]\nWithout names, all scenarios run.")
		f.PrintDefaults()
	}
	list := f.Bool("list", false, "list the scenarios")
	sizes := f.String("n", "3,20,50", "numbers of replicas")
	ways := f.String("way", "ours", "how replicas keep to the limit: ours, store (Redis, without which calls fail), store-open (without which they go unasked) or none")
	f.Float64Var(&o.limit, "limit", 100, "calls a second that the vendor allows; it allows 100 at once, so on a busy machine a lower limit is fairer")
	f.BoolVar(&o.minute, "minute", false, "replicas know the limit only as one of a minute, which the vendor holds by the second")
	f.StringVar(&o.logs, "logs", "", "write the log of each replica to a file in this folder")
	if err := f.Parse(args); err != nil {
		return err
	}
	if *list {
		for _, s := range scenarios {
			fmt.Fprintf(stdout, "%-8s %s\n", s.name, s.what)
		}
		return flag.ErrHelp
	}
	for text := range strings.SplitSeq(*sizes, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 || n > 200 {
			return fmt.Errorf("-n: %q is not a number from 1 to 200", text)
		}
		o.sizes = append(o.sizes, n)
	}
	if !(o.limit >= 1 && o.limit <= 1000) {
		return fmt.Errorf("-limit is %v; want 1 to 1000", o.limit)
	}
	o.ways = strings.Split(*ways, ",")
	for _, way := range o.ways {
		if !slices.Contains([]string{"ours", "store", "store-open", "none"}, way) {
			return fmt.Errorf("-way: there is no %q", way)
		}
	}
	o.scenarios = scenarios
	if f.NArg() > 0 {
		o.scenarios = nil
	}
	for _, name := range f.Args() {
		at := slices.IndexFunc(scenarios, func(s scenario) bool { return s.name == name })
		if at < 0 {
			return fmt.Errorf("there is no scenario %q; -list shows them", name)
		}
		o.scenarios = append(o.scenarios, scenarios[at])
	}
	return nil
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	var o options
	if err := o.parse(args, stdout, stderr); err != nil {
		return err
	}
	if !isolated() {
		return isolate(ctx, args, stdout, stderr)
	}
	dir, err := os.MkdirTemp("", "quota-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	program := filepath.Join(dir, "replica")
	if out, err := exec.CommandContext(ctx, "go", "build", "-o", program, "./internal/replica").CombinedOutput(); err != nil {
		return fmt.Errorf("the replica does not build; run this in the folder benchmarks: %w\n%s", err, out)
	}
	if err := os.Chmod(dir, 0o755); err != nil { // the replicas run as other users
		return err
	}
	fmt.Fprint(stdout, "| scenario | replicas | way | calls that succeeded, of those that could | answered 429 | machine late by up to |\n|---|---|---|---|---|---|\n")
	for _, s := range o.scenarios {
		for _, n := range o.sizes {
			if s.alone > 0 && n != o.sizes[0] {
				continue // it has its own numbers
			}
			for _, way := range o.ways {
				l := &lab{ctx: ctx, program: program, way: way, limit: o.limit, minute: o.minute, logs: o.logs, began: time.Now(), progress: stderr}
				r, err := l.run(s, cmp.Or(s.alone, n))
				if err != nil {
					return err
				}
				fmt.Fprintf(stdout, "| %s | %d | %s | %.1f %% | %.2f %% | %v |\n", s.name, cmp.Or(s.alone, n), way, 100*r.used, 100*r.refused, r.late.Round(time.Millisecond))
			}
		}
	}
	return nil
}
