package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"strings"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	defaultLoadRate = 2000
	maxLoadRate     = 20000
	maxDown         = time.Minute

	utilization = 0.5         // of the server's workers, in healthy traffic
	startUpTime = time.Second // for the processes of a trial, before its first call
)

// A scenario is the traffic and the fault of a trial under load.
type scenario struct {
	Seed                   uint64
	Rate                   float64 // calls per second
	WarmUp, Down, CoolDown time.Duration
}

func (s scenario) restartAt() time.Duration { return s.WarmUp + s.Down }
func (s scenario) length() time.Duration    { return s.restartAt() + s.CoolDown }

// workers returns how many requests the server processes at a time.
func (s scenario) workers() int { return int(math.Ceil(s.Rate * serviceTime.Seconds() / utilization)) }

// A loadResult summarizes one trial under load.
type loadResult struct {
	clientReport
	client        string
	cpu           time.Duration // of the client's process, in user and system mode
	before, after []loadSample  // of the server's first and second process
}

// runLoad measures the clients whose names contain only. It runs one trial at a time, because trials
// would compete for the cores.
func runLoad(ctx context.Context, s scenario, only, svg string, stdout, stderr io.Writer) error {
	if !(s.Rate >= 1 && s.Rate <= maxLoadRate) { // This form also rejects NaN.
		return fmt.Errorf("with -load, -rate must be between 1 and %d, not %v", maxLoadRate, s.Rate)
	}
	if s.Down <= 0 || s.Down > maxDown {
		return fmt.Errorf("-down must be positive and at most %v, not %v", maxDown, s.Down)
	}
	var results []loadResult
	for i, c := range loadClients {
		if !strings.Contains(c.name, only) {
			continue
		}
		r, err := runLoadTrial(ctx, s, i)
		if ctx.Err() != nil {
			return errors.New("interrupted")
		} else if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		fmt.Fprintf(stderr, "%s: %d of %d calls failed. %s\n", c.name, r.Failed, r.Calls, r.LastError)
		results = append(results, r)
	}
	if len(results) == 0 {
		return fmt.Errorf("-only: no client's name contains %q", only)
	}
	if _, err := io.WriteString(stdout, loadTable(s, results)); err != nil || svg == "" {
		return err
	}
	return plotLoad(svg, s, results)
}

// runLoadTrial runs the client with an index in loadClients while the server restarts.
func runLoadTrial(ctx context.Context, s scenario, index int) (loadResult, error) {
	r := loadResult{client: loadClients[index].name}
	var port testbed.Server // keeps other programs off the port while the server is down
	if err := port.StartReserved(ctx); err != nil {
		return r, err
	}
	defer port.Close()
	port.Stop()

	serverJob := job{Scenario: s, Addr: port.Addr, Start: time.Now().Add(startUpTime)}
	clientJob := serverJob
	clientJob.Client = &index

	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	served := testbed.Go(func() {
		var err error
		r.before, r.after, err = runRestartingServer(ctx, serverJob)
		cancel(err)
	})
	reports, cpu, err := runProcess[clientReport](ctx, clientJob)
	cancel(err)
	if <-served; len(reports) == 0 {
		return r, context.Cause(ctx)
	}
	r.clientReport, r.cpu = reports[0], cpu
	return r, nil
}

// runRestartingServer runs one server process until the fault, and another from the restart until
// ctx ends.
func runRestartingServer(ctx context.Context, j job) (before, after []loadSample, err error) {
	untilFault, cancel := context.WithDeadline(ctx, j.Start.Add(j.Scenario.WarmUp))
	defer cancel()
	if before, _, err = runProcess[loadSample](untilFault, j); err != nil {
		return nil, nil, err
	}
	if err = testbed.Sleep(ctx, time.Until(j.Start.Add(j.Scenario.restartAt()))); err != nil {
		return nil, nil, err
	}
	after, _, err = runProcess[loadSample](ctx, j)
	return before, after, err
}

func peak(samples []loadSample) (inFlight int) {
	for _, s := range samples {
		inFlight = max(inFlight, s.Peak)
	}
	return inFlight
}

// loadTable renders the results as Markdown.
func loadTable(s scenario, results []loadResult) string {
	var b strings.Builder
	fmt.Fprintf(&b, "| %d calls, down for %g s | failed calls | peak concurrency before | peak concurrency after "+
		"| latency normal after, s | client CPU, s | client memory, MiB | worst lag, ms |\n|---|%s\n",
		results[0].Calls, s.Down.Seconds(), strings.Repeat("--:|", 7))
	for _, r := range results {
		normal := fmt.Sprintf("%.2f", max(r.NormalAt-s.restartAt(), 0).Seconds())
		if r.NormalAt >= s.length() {
			normal = fmt.Sprintf("over %g", s.CoolDown.Seconds())
		}
		fmt.Fprintf(&b, "| %s | %d | %d | %d | %s | %.1f | %d | %d |\n", r.client, r.Failed,
			peak(r.before), peak(r.after), normal, r.cpu.Seconds(), r.PeakBytes>>20, r.MaxLag.Milliseconds())
	}
	return b.String()
}
