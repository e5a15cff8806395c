//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

// This file takes deployments through the scenarios of -root-cause.

type rootCauseOptions struct {
	enabled   bool
	scenarios []scenario
	parallel  int
}

// A record is what the members have said during one trial of a scenario.
type record struct {
	scenario
	members  []*member
	logs     map[string][]string // by member
	began    time.Time           // when the fault began
	outcomes []outcome           // of the requests during the fault
}

func checkRootCauses(ctx context.Context, o options, tools tools, stdout, stderr io.Writer) error {
	progress := &lockedWriter{w: stderr}
	records := make([]*record, len(o.rootCause.scenarios)*int(o.repetitions))
	trials, ctx := errgroup.WithContext(ctx)
	trials.SetLimit(o.rootCause.parallel)
	for repetition := range int(o.repetitions) {
		for i, s := range o.rootCause.scenarios {
			seed := o.seed + uint64(repetition)
			trials.Go(func() error {
				r, err := runScenario(ctx, o, tools, s, seed, progress)
				if err != nil {
					return fmt.Errorf("%s, seed %d: %w", s.name, seed, err)
				}
				records[i*int(o.repetitions)+repetition] = r
				return nil
			})
		}
	}
	err := trials.Wait()
	// An error or an interrupt does not discard the completed trials.
	printRootCauses(stdout, slices.DeleteFunc(records, func(r *record) bool { return r == nil }))
	return err
}

// runScenario takes a new deployment through the warm-up, the fault and its aftermath.
func runScenario(ctx context.Context, o options, tools tools, s scenario, seed uint64, progress io.Writer) (*record, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	store, err := startStore(ctx, tools)
	if err != nil {
		return nil, err
	}
	defer store.close()
	d := &deployment{application: application{store: store, hangsUp: s.hangsUp}, provider: startProvider()}
	defer d.provider.Close()
	defer d.close()
	if o.logs != "" {
		d.logs = filepath.Join(o.logs, fmt.Sprintf("%s-%d", s.name, seed))
		if err := os.MkdirAll(d.logs, 0o755); err != nil {
			return nil, err
		}
	}
	if err := d.start(ctx, s); err != nil {
		return nil, err
	}
	if s.job == runningJob {
		if _, err := d.startMember(ctx, jobName, d.jobConfig); err != nil {
			return nil, err
		}
	}
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	for _, m := range d.members {
		d.watch(watching, m)
	}

	random := rand.New(rand.NewPCG(seed, 0))
	apps := []*application{&d.application}
	sendUsualLoad := func(length time.Duration) {
		sendLoad(ctx, apps, drawRequests(random, o.rate, s.writeRatio, length), length, s.deadline)
	}
	sendUsualLoad(o.warmup)

	r := &record{scenario: s, began: time.Now()}
	fmt.Fprintf(progress, "%s, seed %d begins at %s; a console is at http://%s%s\n",
		s.name, seed, r.began.Format(time.TimeOnly), d.members[random.IntN(len(d.members))].InternalAddr, consolePath)
	lag := command.MeasureLag(50 * time.Millisecond)
	end, err := d.strike(watching, s)
	if err != nil {
		lag()
		return nil, err
	}
	// The aftermath must not wait for the last requests, or the traffic would have a gap.
	var during sync.WaitGroup
	requests := drawRequests(random, o.rate*s.load, s.writeRatio, s.length)
	during.Go(func() { r.outcomes = sendLoad(ctx, apps, requests, s.length, s.deadline)[0] })
	sleep(ctx, s.length)
	errAlive := d.checkAlive()
	end()
	sendUsualLoad(min(aftermath, s.length))
	during.Wait()
	stopWatching()
	d.asking.Wait()
	fmt.Fprintf(progress, "%s, seed %d is over (lag %d ms)\n", s.name, seed, lag().Max.Milliseconds())
	if err := errors.Join(ctx.Err(), errAlive); err != nil {
		return nil, err
	}

	r.members = d.members
	r.logs = map[string][]string{}
	for _, m := range d.members {
		r.logs[m.name] = m.process.Log()
	}
	return r, errors.Join(logOutcomes(d.logs, r.began, r.outcomes), logViews(d.logs, r))
}

// strike begins the fault, and returns a function that ends it. A new job is watched until ctx ends.
func (d *deployment) strike(ctx context.Context, s scenario) (end func(), err error) {
	if s.flush {
		if err := d.store.cache.FlushAll(ctx).Err(); err != nil {
			return nil, err
		}
	}
	if s.job == newJob {
		job, err := d.startMember(ctx, jobName, d.jobConfig)
		if err != nil {
			return nil, err
		}
		d.watch(ctx, job)
	}
	d.signalJob(floodSignal)
	d.provider.throttling.Store(s.throttles)
	ctx, cancel := context.WithCancel(ctx)
	var restricting sync.WaitGroup
	restricting.Go(func() { s.restrict(ctx, []*application{&d.application}) })
	return func() {
		d.signalJob(syscall.SIGTERM)
		d.provider.throttling.Store(false)
		cancel()
		restricting.Wait()
	}, nil
}

// signalJob does nothing if the deployment has no job.
func (d *deployment) signalJob(sig os.Signal) {
	for _, m := range d.members {
		if m.program == jobName {
			m.process.Signal(sig)
		}
	}
}

// A lockedWriter lets concurrent trials share a writer.
type lockedWriter struct {
	mu sync.Mutex
	w  io.Writer
}

func (l *lockedWriter) Write(text []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.w.Write(text)
}
