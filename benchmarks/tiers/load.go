//go:build linux

package main

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

type request struct {
	at     time.Duration // arrival, from the start of the load
	method string
	key    int64 // unique for a write
}

type outcome struct {
	request
	latency time.Duration // from the scheduled arrival
	err     error
}

// drawRequests returns Poisson arrivals, conditioned on their number in each second. Otherwise the
// seed would decide whether a pod near its capacity is overloaded.
func drawRequests(random *rand.Rand, rate, writeRatio float64, length time.Duration) []request {
	arrivals := make([]time.Duration, int(rate*length.Seconds()))
	for i := range arrivals {
		second := time.Duration(float64(i)/rate) * time.Second
		arrivals[i] = second + time.Duration(random.Int64N(int64(min(time.Second, length-second))))
	}
	slices.Sort(arrivals)
	requests := make([]request, len(arrivals))
	for i, at := range arrivals {
		requests[i] = request{at, readMethod, random.Int64N(keyCount)}
		if random.Float64() < writeRatio {
			requests[i] = request{at, writeMethod, random.Int64()}
		}
	}
	return requests
}

// sendLoad sends each request to every application at its arrival, whether or not earlier requests
// have returned. It returns each application's outcomes when all have, and no sooner than length.
func sendLoad(ctx context.Context, apps []*application, requests []request, length, deadline time.Duration) [][]outcome {
	outcomes := make([][]outcome, len(apps))
	for i := range outcomes {
		outcomes[i] = make([]outcome, len(requests))
	}
	var calls sync.WaitGroup
	start := time.Now()
	for n, r := range requests {
		arrival := start.Add(r.at)
		if !sleep(ctx, time.Until(arrival)) {
			break
		}
		for _, i := range rand.Perm(len(apps)) { // No application is always served first.
			calls.Go(func() {
				ctx, cancel := apps[i].requestContext(ctx, arrival.Add(deadline))
				defer cancel()
				err := remote(apps[i].frontends[n%len(apps[i].frontends)])(ctx, r.method, r.key)
				outcomes[i][n] = outcome{r, time.Since(arrival), err}
			})
		}
	}
	sleep(ctx, length-time.Since(start))
	calls.Wait()
	return outcomes
}

// requestContext returns the context of a request whose client gives up at the given time.
func (a *application) requestContext(ctx context.Context, until time.Time) (context.Context, context.CancelFunc) {
	if !a.hangsUp {
		return context.WithDeadline(ctx, until)
	}
	ctx, cancel := context.WithCancel(ctx)
	time.AfterFunc(time.Until(until), cancel)
	return ctx, cancel
}

// sleep waits for d, and reports false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
