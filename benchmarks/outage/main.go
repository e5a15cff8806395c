// Command outage measures how HTTP and gRPC clients fare when their server is briefly unavailable.
//
//	go run ./outage [-seed 1] [-rate 10]
//
// It runs one trial for each combination of client and fault, all concurrently and each with its
// own server on loopback, and prints Markdown tables after about a minute. The section "Short
// outages" of benchmarks/README.md describes the method.
//
//	go run ./outage -load [-rate 2000] [-down 4s] [-only NAME] [-svg FILE]
//
// With -load it measures one HTTP client after another, each in its own process, against a server
// process of bounded capacity that is killed and restarted. See
// benchmarks/outage/README.md#recovery-under-load.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// maxRate bounds the flag -rate, because all trials share the sockets and cores of one process.
const maxRate = 200

func main() {
	if os.Getenv(jobVariable) != "" {
		command.Main("outage", runJob)
		return
	}
	command.Main("outage", run)
}

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	flags := flag.NewFlagSet("outage", flag.ContinueOnError)
	flags.SetOutput(stderr)
	seed := flags.Uint64("seed", 1, "seed of the arrival times")
	rate := flags.Float64("rate", 10, "mean number of calls per second in each trial; with -load the default is 2000")
	load := flags.Bool("load", false, "measure a restart under load, in separate processes")
	down := flags.Duration("down", 4*time.Second, "with -load: how long the server is down")
	only := flags.String("only", "", "with -load: measure only the clients whose names contain this `text`")
	svg := flags.String("svg", "", "with -load: plot the server's load in this `file`")
	if err := flags.Parse(args); err != nil {
		return err
	}
	if flags.NArg() > 0 {
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	}
	given := map[string]bool{}
	flags.Visit(func(f *flag.Flag) { given[f.Name] = true })
	if *load {
		if !given["rate"] {
			*rate = defaultLoadRate
		}
		s := scenario{Seed: *seed, Rate: *rate, WarmUp: warmUp, Down: *down, CoolDown: coolDown}
		return runLoad(ctx, s, *only, *svg, stdout, stderr)
	}
	if given["down"] || given["only"] || given["svg"] {
		return errors.New("-down, -only and -svg need -load")
	}
	if !(*rate >= 1 && *rate <= maxRate) { // This form also rejects NaN.
		return fmt.Errorf("-rate must be between 1 and %d, not %v", maxRate, *rate)
	}

	// The first trial that cannot be carried out cancels the others.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var trials sync.WaitGroup
	rows := make([]row, len(clients))
	for i, c := range clients {
		rows[i] = row{client: c.name, results: make([]result, len(faults))}
		for j, f := range faults {
			trials.Go(func() {
				var err error
				rows[i].results[j], err = runTrial(ctx, c, f, testbed.Arrivals(*seed, 0, *rate, f.trialLength()))
				if err != nil {
					cancel(fmt.Errorf("%s, %s: %w", c.name, f.name, err))
				}
			})
		}
	}
	trials.Wait()
	if err := context.Cause(ctx); errors.Is(err, context.Canceled) {
		return errors.New("interrupted")
	} else if err != nil {
		return err
	}

	var lag time.Duration
	for _, r := range rows {
		for _, res := range r.results {
			lag = max(lag, res.maxLag)
		}
	}
	fmt.Fprintf(stderr, "Calls started at most %v behind schedule.\n", lag.Round(time.Millisecond))
	_, err := io.WriteString(stdout, tables(faults, rows))
	return err
}
