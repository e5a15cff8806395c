//go:build linux

// Command tiers counts the failed requests of an application of real processes during faults. The
// application has three tiers of gRPC services, and Redis in front of PostgreSQL.
//
//	go run ./tiers [-fault all] [-client all] [-reps 5] [-seed 1] [-logs DIR]
//	go run ./tiers -cost
//	go run ./tiers -root-cause
//
// With -cost, it measures the CPU of healthy callers instead. With -root-cause, it checks which culprit
// the members of a cluster name. README.md describes the methods.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

func main() { command.Main("tiers", run) }

func run(ctx context.Context, args []string, stdout, stderr io.Writer) error {
	if config := os.Getenv(podVariable); config != "" {
		return servePod(ctx, config, stdout, stderr)
	}
	o, err := parseFlags(args, stderr)
	if err != nil {
		return err
	}
	if o.cost.enabled {
		return measureCosts(ctx, o, stdout)
	}
	tools, err := findTools()
	if err != nil {
		return err
	}
	if o.rootCause.enabled {
		return checkRootCauses(ctx, o, tools, stdout, stderr)
	}
	var stores []*store
	for range o.clients {
		s, err := startStore(ctx, tools)
		if err != nil {
			return err
		}
		defer s.close()
		stores = append(stores, s)
	}

	r := report{faults: o.faults, clients: o.clients, results: map[cell][]result{}}
	defer r.print(stdout) // An error or an interrupt does not discard the completed trials.
	for repetition := range o.repetitions {
		for _, f := range o.faults {
			seed := o.seed + repetition
			start := time.Now()
			results, lag, err := runTrial(ctx, o, f, seed, stores)
			if err != nil {
				return fmt.Errorf("%s, seed %d: %w", f.name, seed, err)
			}
			fmt.Fprintf(stderr, "%s, seed %d (%.0f s, lag %d ms), failed of %d:",
				f.name, seed, time.Since(start).Seconds(), lag.Milliseconds(), results[0].requests)
			for i, c := range o.clients {
				key := cell{f.name, c.name}
				r.results[key] = append(r.results[key], results[i])
				fmt.Fprintf(stderr, " %s=%d", c.name, results[i].failed)
			}
			fmt.Fprintln(stderr)
		}
	}
	return nil
}
