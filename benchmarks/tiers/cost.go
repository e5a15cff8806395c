//go:build linux

package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"
)

// This file measures the CPU that whole processes use while nothing fails.

const (
	callerCount  = 6
	costDeadline = 5 * time.Second
)

type costOptions struct {
	enabled   bool
	protocols []protocol
	loads     []load
	procs     int
	length    time.Duration
}

// A load is the traffic of the measured callers. The other callers are idle.
type load struct {
	name    string
	rate    float64 // requests per second to each
	callers int
	inTurns bool // two cores cannot serve all clients at once
}

var loads = []load{
	{name: "idle", callers: callerCount},
	{name: "20", rate: 20, callers: callerCount},
	{name: "1000", rate: 1000, callers: 1, inTurns: true},
}

func (l load) String() string { return l.name }

// A fleet is the callers that use one client.
type fleet struct {
	application
	entries      []dependency  // one for each caller
	cpu, elapsed time.Duration // summed over the measured callers
}

func measureCosts(ctx context.Context, o options, w io.Writer) error {
	fmt.Fprintf(w, "| protocol | calls/s | %s |\n|---|--:|%s\n", strings.Join(costClients, " | "), strings.Repeat("--:|", len(costClients)))
	for _, p := range o.cost.protocols {
		if err := measureProtocol(ctx, o, p, w); err != nil {
			return fmt.Errorf("%s: %w", p, err)
		}
	}
	return nil
}

func measureProtocol(ctx context.Context, o options, p protocol, w io.Writer) error {
	var leaves application
	defer leaves.close()
	config := podConfig{Protocol: p, Tier: middle, Work: defaultWork, Procs: o.cost.procs}
	for i := range podCount[leaf] {
		status, err := leaves.startPod(ctx, leaf.podName(i), podConfig{Protocol: p, Tier: leaf})
		if err != nil {
			return err
		}
		config.Next = append(config.Next, status.Addr)
	}
	var fleets []*fleet
	for _, name := range costClients {
		f := new(fleet)
		defer f.close()
		config.Client = name
		if err := f.startCallers(ctx, config); err != nil {
			return err
		}
		fleets = append(fleets, f)
	}
	for _, l := range o.cost.loads {
		for _, length := range []time.Duration{o.warmup, o.cost.length} {
			if err := l.apply(ctx, fleets, o.seed, length); err != nil {
				return err
			}
		}
		fmt.Fprintf(w, "| %s | %s |", p, l)
		for i, f := range fleets {
			fmt.Fprintf(w, " %.2f %%", 100*f.share())
			if i > 0 && l.rate > 0 {
				fmt.Fprintf(w, " (%.2f)", f.share()/fleets[0].share())
			}
			fmt.Fprint(w, " |")
		}
		fmt.Fprintln(w)
	}
	return nil
}

func (f *fleet) startCallers(ctx context.Context, config podConfig) error {
	for i := range callerCount {
		status, err := f.startPod(ctx, middle.podName(i), config)
		if err != nil {
			return err
		}
		config.Seeds = append(config.Seeds, status.GossipAddr)
		if config.Protocol == overHTTP {
			f.entries = append(f.entries, remoteHTTP(newHTTPTransport(), status.Addr))
			continue
		}
		conn, err := grpc.NewClient(status.Addr, plaintext)
		if err != nil {
			return err
		}
		f.frontends = append(f.frontends, conn)
		f.entries = append(f.entries, remote(conn))
	}
	return nil
}

// share returns the mean share of a core that a caller has used.
func (f *fleet) share() float64 { return float64(f.cpu) / float64(f.elapsed) }

// apply measures all fleets anew under the load.
func (l load) apply(ctx context.Context, fleets []*fleet, seed uint64, length time.Duration) error {
	const rounds = 3
	for _, f := range fleets {
		f.cpu = 0
		f.elapsed = 0
	}
	var group errgroup.Group
	turns := len(fleets)
	if l.inTurns {
		group.SetLimit(1)
		turns *= rounds
		length /= time.Duration(turns)
	}
	for i := range turns {
		random := rand.New(rand.NewPCG(seed, uint64(i)))
		group.Go(func() error { return fleets[i%len(fleets)].drive(ctx, l, random, length) })
	}
	return group.Wait()
}

// drive sends requests to random callers, and adds up the CPU time of these. No request may fail.
func (f *fleet) drive(ctx context.Context, l load, random *rand.Rand, length time.Duration) error {
	callers := slices.Concat(f.pods[middle][:l.callers]...)
	before := callers.cpuTime()
	start := time.Now()
	var calls errgroup.Group
	for _, r := range drawRequests(random, l.rate*float64(l.callers), 0, length) {
		sleep(ctx, r.at-time.Since(start))
		call := f.entries[random.IntN(l.callers)]
		calls.Go(func() error {
			ctx, cancel := context.WithTimeout(ctx, costDeadline)
			defer cancel()
			return call(ctx, r.method, r.key)
		})
	}
	sleep(ctx, length-time.Since(start))
	err := calls.Wait()
	f.cpu += callers.cpuTime() - before
	f.elapsed += time.Duration(l.callers) * time.Since(start)
	return cmp.Or(ctx.Err(), f.checkAlive(), err)
}
