package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"
)

// demo is the runs of all strategies, which share a clock.
type demo struct {
	settings
	start time.Time
	runs  []*run
}

// newDemo starts the servers and replicas. The caller must close the demo.
func newDemo(ctx context.Context, s settings, all []strategy) (*demo, error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	d := &demo{settings: s, start: time.Now().Add(time.Second + time.Duration(s.members)*50*time.Millisecond)}
	for _, st := range all {
		r := &run{strategy: st}
		d.runs = append(d.runs, r)
		if err := r.prepare(ctx, s, d.start); err != nil {
			d.close()
			return nil, fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return d, nil
}

// compare makes the calls of all runs concurrently and returns their results. It writes the
// progress to w, which must be safe for concurrent use.
func (d *demo) compare(ctx context.Context, w io.Writer) ([]result, error) {
	running, cancel := context.WithDeadline(ctx, d.start.Add(d.duration))
	defer cancel()
	var drivers sync.WaitGroup
	for _, r := range d.runs {
		for _, p := range r.living() {
			drivers.Go(func() { r.drive(running, d.settings, p, 0) })
		}
	}
	drivers.Go(func() { d.applyChaos(running, w) })
	d.showProgress(running, w)
	drivers.Wait()
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	var results []result
	for _, r := range d.runs {
		results = append(results, r.result(d.settings))
	}
	return results, nil
}

func (d *demo) close() {
	for _, r := range d.runs {
		r.close()
	}
}
