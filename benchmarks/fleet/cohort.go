package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/murmuration-go/murmuration/internal/testutil/testbed"
)

// A cohort is one or more trials that run concurrently, and differ only in their faults. If their
// client gossips, they are separate services of one cluster.
type cohort []setup

// cohorts groups the trials. Each is on its own unless -share is set and its client gossips.
func (o options) cohorts() []cohort {
	var all []cohort
	for _, t := range o.trials() {
		i := -1
		if o.share {
			i = slices.IndexFunc(all, func(c cohort) bool { return len(c) < o.parallel && c.admits(t) })
		}
		if i < 0 {
			all = append(all, cohort{t})
		} else {
			all[i] = append(all[i], t)
		}
	}
	return all
}

// admits reports whether t can use the cohort's cluster. The runs of a trial never share one, so
// that an unlucky cluster cannot decide a median.
func (c cohort) admits(t setup) bool {
	if !t.client.gossips {
		return false
	}
	if t.seed != c[0].seed {
		return false
	}
	t.fault = c[0].fault
	return t.name() == c[0].name()
}

// members returns the size of the cohort's cluster, or 0 if it has none.
func (c cohort) members() int {
	if !c[0].client.gossips {
		return 0
	}
	return c[0].replicas
}

// run forms the cluster and runs the trials, of which the first starts after delay. It passes each
// error to fail as soon as it occurs.
func (c cohort) run(ctx context.Context, delay time.Duration, fail func(error)) []row {
	var cluster testbed.Fleet
	defer func() { _ = cluster.Close() }()
	if err := formCluster(ctx, &cluster, c.members()); err != nil {
		fail(fmt.Errorf("%s: %w", c[0].name(), err))
		return nil
	}
	var running sync.WaitGroup
	rows := make([]row, len(c))
	for i, t := range c {
		running.Go(func() {
			if err := testbed.Sleep(ctx, delay+time.Duration(i)*stagger); err != nil {
				fail(err)
				return
			}
			r, err := t.run(ctx, cluster.Members())
			if err != nil {
				fail(fmt.Errorf("%s: %w", t.name(), err))
			}
			rows[i] = row{t, r}
		})
	}
	running.Wait()
	return rows
}
