// Command quickstart is the demo. It compares plain retries, gobreaker, and Murmuration with and
// without a cluster. For a program to copy, see docs/tutorial.md.
//
//	go run ./examples/quickstart         # takes 30 s, and ends with a table
//	go run ./examples/quickstart -keep   # then keeps the cluster running, with its console
//
// Each strategy has twelve replicas and its own HTTP servers on loopback, and makes the same calls
// at the same times. The replicas call three separate services, each of which has one fault:
//
//   - The only server stalls, and afterwards works through the requests that it has queued.
//   - The only server returns 503.
//   - The primary returns 503, and there is a healthy standby.
//
// For all strategies a call times out after 10 s or when the demo ends. Murmuration has its
// defaults, and so no attempt timeout. The other clients have one of 1 s, fail over at once, and
// also retry what their breaker rejects. They have no concurrency limit.
//
// It is the attempt timeout that makes the stall dangerous: a plain client without one would wait
// it out, but could never leave a server that hangs. The flag -attempt-timeout gives Murmuration
// the same timeout.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"runtime/debug"
	"strings"
	"time"
)

func main() {
	s := settings{network: loopback{}}
	flag.IntVar(&s.members, "members", 12, "number of clients for each strategy")
	flag.DurationVar(&s.duration, "duration", 45*time.Second, "how long to run; the last calls are made 5 s before the end")
	flag.DurationVar(&s.stall, "stall", 6*time.Second, "how long the server stalls")
	flag.DurationVar(&s.open, "open", 10*time.Second, "how long the gobreakers of the third strategy stay open")
	flag.Float64Var(&s.capacity, "capacity", 80, "requests per second that each server can handle")
	flag.Float64Var(&s.load, "load", .8, "first attempts, as a share of the capacity")
	flag.Uint64Var(&s.seed, "seed", 1, "seed of the traffic: the same seed gives the same calls at the same times")
	flag.BoolVar(&s.withAttemptTimeout, "attempt-timeout", false, "give Murmuration the other strategies' attempt timeout of 1 s, instead of its defaults")
	brief := flag.Bool("brief", true, "stall for 3 s of 30 s, which shows the difference within ten seconds; -stall and -duration turn this off")
	asJSON := flag.Bool("json", false, "print one JSON object instead of a table")
	kinds := flag.String("chaos", "", "what happens to the cluster in the middle of the stall: kill-member, kill-steward (an aggregator), join (comma-separated)")
	keep := flag.Bool("keep", false, "afterwards, repeat the faults for the cluster until interrupted, and print the address of its console")
	flag.Parse()
	flag.Visit(func(f *flag.Flag) { *brief = *brief && f.Name != "stall" && f.Name != "duration" })
	if *brief {
		s.stall, s.duration = 3*time.Second, 30*time.Second
	}
	if *kinds != "" {
		s.chaos = strings.Split(*kinds, ",")
	}
	s.stallAt = 2 * time.Second

	debug.SetGCPercent(300) // Each collection scans thousands of waiting calls, and delays the others.
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := present(ctx, s, *asJSON, *keep)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "quickstart:", err)
		os.Exit(1)
	}
}

// present runs the demo. Only the results go to standard output.
func present(ctx context.Context, s settings, asJSON, keep bool) error {
	d, err := newDemo(ctx, s, strategies(s))
	if err != nil {
		return err
	}
	defer d.close()
	results, err := d.compare(ctx, os.Stderr)
	if err != nil {
		return err
	}
	if !asJSON {
		table(os.Stdout, results, s)
	} else if err := json.NewEncoder(os.Stdout).Encode(report(results, s)); err != nil {
		return err
	}
	if keep {
		return d.runs[withCluster].keepRunning(ctx, s, os.Stderr)
	}
	return nil
}
