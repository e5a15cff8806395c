//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/benchmarks/internal/command"
)

// runTrial takes a new application for each client through a fault, all at the same time. It
// returns their results, and the harness's longest scheduling lag.
func runTrial(ctx context.Context, o options, f fault, seed uint64, stores []*store) ([]result, time.Duration, error) {
	var apps []*application
	for i, c := range o.clients {
		a := &application{store: stores[i]}
		defer a.close()
		apps = append(apps, a)
		if o.logs != "" {
			a.logs = filepath.Join(o.logs, fmt.Sprintf("%s-%d", f.name, seed), c.name)
			if err := os.MkdirAll(a.logs, 0o755); err != nil {
				return nil, 0, err
			}
		}
	}
	errs := make([]error, len(apps))
	var starting sync.WaitGroup
	for i, a := range apps {
		starting.Go(func() { errs[i] = a.start(ctx, o.clients[i], f) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, 0, err
	}

	random := rand.New(rand.NewPCG(seed, 0))
	requests := drawRequests(random, o.rate*f.load, f.writeRatio, f.length)
	sendLoad(ctx, apps, drawRequests(random, o.rate, f.writeRatio, o.warmup), o.warmup, f.deadline)
	lag := command.MeasureLag(50 * time.Millisecond)
	results, err := measure(ctx, apps, f, requests)
	return results, lag().Max, err
}

// measure applies a fault until all requests have returned.
func measure(ctx context.Context, apps []*application, f fault, requests []request) ([]result, error) {
	results := make([]result, len(apps))
	for i, a := range apps {
		if f.flush {
			if err := a.store.cache.FlushAll(ctx).Err(); err != nil {
				return nil, err
			}
		}
		results[i].cpu = a.cpuTimes()
	}

	faultCtx, endFault := context.WithCancel(ctx)
	var restricting sync.WaitGroup
	restricting.Go(func() { f.restrict(faultCtx, apps) })
	start := time.Now()
	outcomes := sendLoad(ctx, apps, requests, f.length, f.deadline)
	for i, a := range apps {
		for t, total := range a.cpuTimes() {
			results[i].cpu[t] = total - results[i].cpu[t]
		}
	}
	endFault()
	restricting.Wait()
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	for i, a := range apps {
		bookings, err := a.store.bookings(ctx)
		if err := errors.Join(err, a.checkAlive(), logOutcomes(a.logs, start, outcomes[i])); err != nil {
			return nil, err
		}
		results[i].count(outcomes[i], bookings)
	}
	return results, nil
}
