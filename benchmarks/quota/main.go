// Command quota measures a shared rate limit with real processes. The replicas call an API provider
// that allows their account 100 calls per second. It counts the accepted and rejected calls while
// demand shifts, the network is partitioned, or replicas restart or scale out.
//
//	go run ./quota -list
//	go run ./quota -n 3,20 moving cut
//	go run ./quota -way ours,store,store-open outage
//
// All processes share the loopback interface of a virtual host on an isolated network. It needs
// Linux, root, iproute2 and nftables, and redis-server for the limiters store and store-open.
package main

import (
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
	"github.com/murmuration-go/murmuration/benchmarks/internal/network"
)

func main() {
	runtime.LockOSThread() // Package network requires this.
	command.Main("quota", run)
}

// options are the values of the flags.
type options struct {
	sizes     []int
	limiters  []string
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
	limiters := f.String("way", "ours", "rate limiters: ours, store (Redis, fails closed), store-open (Redis, fails open) or none")
	f.Float64Var(&o.limit, "limit", 100, "calls per second that the vendor allows; its burst size is always 100, so on a busy machine a lower limit is fairer")
	f.BoolVar(&o.minute, "minute", false, "configure the replicas with a limit per minute, although the vendor enforces it per second")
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
	o.limiters = strings.Split(*limiters, ",")
	for _, limiter := range o.limiters {
		if !slices.Contains([]string{"ours", "store", "store-open", "none"}, limiter) {
			return fmt.Errorf("-way: there is no %q", limiter)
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
	if err := network.Missing(); err != nil {
		return err
	}
	sandbox, err := network.New()
	if err != nil {
		return err
	}
	defer sandbox.Close()
	host := &network.Host{IP4: netip.MustParseAddr("10.77.0.10")}
	if err := sandbox.Add(host); err != nil {
		return err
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
	if err := os.Chmod(dir, 0o755); err != nil { // The replicas run as other users.
		return err
	}
	fmt.Fprint(stdout, "| scenario | replicas | limiter | successful calls, of those possible | rejected with 429 | maximum lag |\n|---|---|---|---|---|---|\n")
	for _, s := range o.scenarios {
		for _, n := range o.sizes {
			if s.fixedSize > 0 && n != o.sizes[0] {
				continue // This scenario ignores -n.
			}
			for _, limiter := range o.limiters {
				l := &lab{ctx: ctx, host: host, program: program, limiter: limiter, limit: o.limit, minute: o.minute, logs: o.logs, began: time.Now(), progress: stderr}
				r, err := l.run(s, cmp.Or(s.fixedSize, n))
				if err != nil {
					return err
				}
				fmt.Fprintf(stdout, "| %s | %d | %s | %.1f %% | %.2f %% | %v |\n", s.name, cmp.Or(s.fixedSize, n), limiter, 100*r.used, 100*r.refused, r.maxLag.Round(time.Millisecond))
			}
		}
	}
	return nil
}
