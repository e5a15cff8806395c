package main

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"time"

	"go.uber.org/goleak"

	"github.com/murmuration-go/murmuration/breaker"
	"github.com/murmuration-go/murmuration/gossip"
	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

const (
	coordinatedWithin = 45 * time.Second // after the end of all faults
	healthyWithin     = 90 * time.Second // likewise, until no member restricts calls
	maxVerdictAge     = 8 * time.Second  // while healthy; aggregators renew verdicts every 5 s
)

// soak performs a run and returns its summary.
func soak(ctx context.Context, s settings, log io.Writer) (*summary, error) {
	before := goleak.IgnoreCurrent()
	unused := baselineHeap(s.maxGoroutines())
	f, err := newFleet(ctx, s, log)
	if err != nil {
		return nil, err
	}
	f.unused = unused
	f.note("seed %d, %d members in two zones, %v", s.seed, s.members, s.duration)
	watching, stop := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		f.watch(watching)
	}()
	sum := &summary{Seed: s.seed, Members: s.members, For: s.duration.Seconds()}
	if err = f.runFaults(ctx, sum); err != nil {
		err = fmt.Errorf("interrupted: %w", err)
	}
	stop()
	<-done
	if closed := f.close(); closed != nil {
		f.violate("closing: %v", closed)
	}
	if leak := leaked(before); leak != nil {
		f.violate("goroutines are left: %v", leak)
	}
	f.fill(sum)
	return sum, err
}

// leaked looks for leaked goroutines. It retries, because some may be about to exit.
func leaked(before goleak.Option) (err error) {
	for range 10 {
		if err = goleak.Find(before); err == nil {
			break
		}
	}
	return err
}

// runFaults injects batches of faults until the time is up. After two thirds of the batches, it
// waits for the fleet to recover.
func (f *fleet) runFaults(ctx context.Context, sum *summary) error {
	rng := rand.New(rand.NewPCG(f.seed, 3))
	deadline := f.began.Add(f.duration)
	striking, end := context.WithDeadline(ctx, deadline)
	defer end()
	if err := f.recover(ctx, sum); err != nil {
		return err
	}
	for {
		sum.Faults = append(sum.Faults, f.inject(striking, rng)...)
		if rng.IntN(3) == 0 && striking.Err() == nil {
			continue
		}
		if err := f.recover(ctx, sum); err != nil || striking.Err() != nil {
			return err
		}
	}
}

// recover waits until the fleet is healthy, and then takes a memory checkpoint.
func (f *fleet) recover(ctx context.Context, sum *summary) error {
	began := time.Now()
	coordinated := false
	for {
		wrong, restricted := f.problems()
		if !coordinated && wrong == "" {
			coordinated = true
			sum.Coordinated = append(sum.Coordinated, time.Since(began).Seconds())
		}
		if wrong == "" && restricted == "" {
			break
		}
		if at := time.Since(began); !coordinated && at > coordinatedWithin || at > healthyWithin {
			f.violate("not recovered %v after the end of the faults: %s %s", at.Round(time.Second), wrong, restricted)
			break
		}
		if err := testbed.Sleep(ctx, 250*time.Millisecond); err != nil {
			return err
		}
	}
	took := time.Since(began)
	sum.Recovered = append(sum.Recovered, took.Seconds())
	if err := f.awaitCollected(ctx); err != nil {
		return err
	}
	c := f.checkpoint()
	sum.Checkpoints = append(sum.Checkpoints, c)
	f.note("healthy after %.1f s; heap %.2f MB, %d goroutines", took.Seconds(), c.HeapMB, c.Goroutines)
	return nil
}

// problems describes what is wrong with the coordination, and which calls are still restricted.
func (f *fleet) problems() (wrong, restricted string) {
	var w, i []string
	for _, m := range f.running() {
		h := m.cluster.Health()
		switch {
		case h.Mode != gossip.ModeCoordinated:
			w = append(w, fmt.Sprintf("%s is %v: %s.", h.Name, h.Mode, h.Reason))
		case h.Members != f.settings.members:
			w = append(w, fmt.Sprintf("%s knows %d members.", h.Name, h.Members))
		case h.Endpoints < len(services) || h.VerdictAgeP99 > maxVerdictAge || h.Coverage < 1:
			w = append(w, fmt.Sprintf("%s uses %d endpoints and has verdicts of %v ago, coverage %.2f.", h.Name, h.Endpoints, h.VerdictAgeP99, h.Coverage))
		case h.Overrides > 0:
			w = append(w, fmt.Sprintf("%s has %d overrides in force.", h.Name, h.Overrides))
		}
		for _, client := range m.clients {
			g := client.Group
			for _, e := range g.Explain().Endpoints {
				if e.Phi < 1 || e.State != breaker.Closed || e.Retries != breaker.RetryAll {
					i = append(i, fmt.Sprintf("%s lets %.3f of the calls to %s through by %v, retries %v.", h.Name, e.Phi, e.Name, e.Source, e.Retries))
				}
			}
		}
	}
	return strings.Join(w, " "), strings.Join(i, " ")
}

// watch examines every member each second, and prints progress.
func (f *fleet) watch(ctx context.Context) {
	told := time.Now()
	for testbed.Sleep(ctx, time.Second) == nil {
		for _, m := range f.running() {
			f.examine(m)
		}
		if time.Since(told) >= f.every {
			told = time.Now()
			f.progress()
		}
	}
}

// examine checks that a member's health and state are plausible.
func (f *fleet) examine(m *member) {
	h, was := m.cluster.Health(), m.health
	m.health = h
	bad := func(format string, args ...any) { f.violate("%s: %s", h.Name, fmt.Sprintf(format, args...)) }
	if h.Received < was.Received || h.Sent < was.Sent || h.Cast < was.Cast || h.BytesIn < was.BytesIn || h.BytesOut < was.BytesOut ||
		h.PacketsIn < was.PacketsIn || h.PacketsOut < was.PacketsOut || h.LateTicks < was.LateTicks || h.LoanAsks < was.LoanAsks {
		bad("a counter fell: %+v, was %+v", h, was)
	}
	for kind, n := range h.Malformed {
		if n > 0 {
			bad("%d malformed messages: %s", n, kind)
		}
	}
	if h.DecryptFailures > 0 || h.LabelMismatches > 0 {
		bad("%d decrypt failures, %d label mismatches", h.DecryptFailures, h.LabelMismatches)
	}
	if !(h.Coverage >= 0 && h.Coverage <= 1 && h.Trust >= 0 && h.Trust <= 1) || h.Disagree < len(h.Disagreements) ||
		h.VerdictAgeP50 < 0 || h.VerdictAgeP99 < h.VerdictAgeP50 || h.Members < 1 {
		bad("implausible health: %+v", h)
	}
	for _, b := range m.cluster.Budgets() {
		if b.Tokens < -1 || b.Tokens > 2 {
			bad("the budget of %s holds %v", b.Service, b.Tokens)
		}
	}
	for _, e := range m.cluster.Endpoints() {
		if e.DecidedBy == breaker.SourceCluster.String() && (e.Age < 0 || e.Age > oldestAdvice) {
			bad("the advice for %s/%s is %v old", e.Service, e.Name, e.Age)
		}
	}
}
