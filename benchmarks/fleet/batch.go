package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
)

// membersPerCore limits the gossip members of a batch. A member that calls one service takes about
// 0.5 % of a core, and the other trials of the batch need idle cores to keep their schedule.
const membersPerCore = 50

// A row is one run of a trial with its result.
type row struct {
	setup
	result
}

// trials returns every combination of the options once for each run. The runs are far apart in the
// list, so that a disturbance of one batch rarely affects several runs of a trial.
func (o options) trials() []setup {
	var all []setup
	for run := range uint64(o.runs) {
		for _, n := range o.sizes {
			for _, p := range o.protocols {
				for _, f := range o.faults {
					for _, c := range o.clients {
						all = append(all, setup{protocol: p, fault: f, client: c, replicas: n, rate: o.rate, seed: o.seed + run})
					}
				}
			}
		}
	}
	return all
}

// members returns the number of gossip members in the trials.
func members(trials ...setup) int {
	n := 0
	for _, t := range trials {
		if t.client.gossips {
			n += t.replicas
		}
	}
	return n
}

// batches groups trials to run concurrently. It takes the largest clusters first, and puts each
// trial into the first batch in which it fits. A cluster with more than maxMembers members has a
// batch to itself.
func batches(trials []setup, maxTrials, maxMembers int) [][]setup {
	trials = slices.Clone(trials)
	slices.SortStableFunc(trials, func(a, b setup) int { return cmp.Compare(members(b), members(a)) })
	var all [][]setup
	for _, t := range trials {
		i := slices.IndexFunc(all, func(batch []setup) bool {
			return len(batch) < maxTrials && members(batch...)+members(t) <= maxMembers
		})
		if i < 0 {
			all = append(all, []setup{t})
		} else {
			all[i] = append(all[i], t)
		}
	}
	return all
}

// runBatch runs the trials concurrently. The first one that cannot be carried out cancels the rest.
func runBatch(ctx context.Context, batch []setup) ([]row, error) {
	batchCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	rows := make([]row, len(batch))
	for i, t := range batch {
		running.Go(func() {
			r, err := t.run(batchCtx)
			if err != nil {
				cancel(fmt.Errorf("%s: %w", t.name(), err))
			}
			rows[i] = row{t, r}
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	return rows, context.Cause(batchCtx)
}
