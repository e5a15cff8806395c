package main

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// membersPerCore limits the gossip members of a batch. A member that calls one service takes about
// 0.5 % of a core, and the other trials of the batch need idle cores to keep their schedule.
const membersPerCore = 50

// stagger separates the starts of the trials in a batch. Otherwise all hangs would end at once, and
// the responses to their held requests would delay the calls of every trial.
const stagger = 250 * time.Millisecond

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

// A batch is the cohorts that run concurrently.
type batch []cohort

// trials returns the number of trials in the batch.
func (b batch) trials() int { return len(slices.Concat(b...)) }

// members returns the number of gossip members in the batch.
func (b batch) members() int {
	n := 0
	for _, c := range b {
		n += c.members()
	}
	return n
}

// batches groups cohorts to run concurrently. It takes the largest clusters first, and puts each
// cohort into the first batch in which it fits. A cluster with more than maxMembers members has a
// batch to itself.
func batches(cohorts []cohort, maxTrials, maxMembers int) []batch {
	cohorts = slices.Clone(cohorts)
	slices.SortStableFunc(cohorts, func(a, b cohort) int { return cmp.Compare(b.members(), a.members()) })
	var all []batch
	for _, c := range cohorts {
		i := slices.IndexFunc(all, func(b batch) bool {
			return b.trials()+len(c) <= maxTrials && b.members()+c.members() <= maxMembers
		})
		if i < 0 {
			all = append(all, batch{c})
		} else {
			all[i] = append(all[i], c)
		}
	}
	return all
}

// run runs the trials concurrently. The first one that cannot be carried out cancels the rest.
func (b batch) run(ctx context.Context) ([]row, error) {
	batchCtx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var running sync.WaitGroup
	rows := make([][]row, len(b))
	for i, c := range b {
		delay := time.Duration(b[:i].trials()) * stagger
		running.Go(func() { rows[i] = c.run(batchCtx, delay, cancel) })
	}
	running.Wait()
	if ctx.Err() != nil {
		return nil, errors.New("interrupted")
	}
	return slices.Concat(rows...), context.Cause(batchCtx)
}
